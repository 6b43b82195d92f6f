package balancers

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/internal/provision"
	"github.com/doproxy/doproxy/inventory"
)

const (
	// maxVoters is the integrated store's limit. A further member gets its vote only when a voter is removed.
	maxVoters = 5
	// reportGrace is the time that nodes get to report to a new leader.
	reportGrace = 10 * time.Second
)

// isServing reports whether a node's agent reports a running HAProxy.
func isServing(s *inventory.State, name string) bool {
	n := s.Nodes.Get(name)
	return n != nil && n.HAProxy == "running"
}

// isRouted reports whether a reserved IP or DNS record of the cluster routes to a node.
func isRouted(s *inventory.State, name string) bool {
	node := s.Identity(name)
	for records := range s.DNS.Values() {
		if slices.ContainsFunc(records.Records, node.IsNamedBy) {
			return true
		}
	}
	return slices.ContainsFunc(slices.Collect(s.Assignments.Values()), node.IsReachedBy)
}

// mayGetClients reports whether a machine is routed to, or clients may still have its address cached.
func (p *planner) mayGetClients(m inventory.Machine) bool {
	since, isUnrouted := p.unrouted[m.Name]
	return !isUnrouted || p.now.Sub(since) < p.state.Settings.Ingress.LongestTTL()
}

func (p *planner) isDrained(m inventory.Machine) bool {
	member := p.state.Members.Get(m.Name)
	return member != nil && !member.Drained.IsZero()
}

// isDeleted reports whether a machine's droplet is gone. A report from its agent outweighs DigitalOcean's 404.
func (p *planner) isDeleted(m inventory.Machine) bool {
	return p.seen.deleted[m.Droplet] && p.state.Nodes.Get(m.Name) == nil
}

func (p *planner) isTagged(droplet int64) bool {
	return slices.Contains(p.seen.droplets[droplet].Tags, provision.Tag(p.record.Cluster))
}

// lossOf says why a machine needs a replacement, or returns "". A drained node that is down is taken to be under maintenance.
func (p *planner) lossOf(m inventory.Machine) string {
	since, isDown := p.down[m.Name]
	switch {
	case p.isDeleted(m):
		return m.Name + " was deleted"
	case isDown && !p.isDrained(m) && p.now.Sub(since) >= time.Duration(p.settings.ReplaceAfter) && p.now.Sub(p.resumed) >= reportGrace:
		return m.Name + " is down"
	}
	return ""
}

// peer returns the newest tagged droplet of a live node, which new machines are modeled on. It is zero if there is none.
func (p *planner) peer() (newest cloud.Droplet) {
	for n := range p.state.Nodes.Values() {
		if p.isTagged(n.Droplet) && n.Droplet > newest.ID {
			newest = p.seen.droplets[n.Droplet]
		}
	}
	return newest
}

// storeMember returns a machine's member of the store, which is zero if it has none, and the number of voters.
func (p *planner) storeMember(m inventory.Machine) (member inventory.StoreMember, voters int) {
	for _, one := range p.seen.store.Members {
		if one.Node == m.Name {
			member = one
		}
		if one.Voter {
			voters++
		}
	}
	return member, voters
}

// unready says why a machine cannot take another one's place, or returns "". It is compared with the leader, so that a broken
// application does not count against it.
func (p *planner) unready(m inventory.Machine) string {
	n := p.state.Nodes.Get(m.Name)
	leader := cmp.Or(p.state.Nodes.Get(p.state.Leader.Name), n)
	switch member, voters := p.storeMember(m); {
	case n == nil:
		return "its agent is unresponsive"
	case n.Error != "":
		return "its HAProxy failed to load the configuration: " + n.Error
	case n.HAProxy != "running":
		return "its HAProxy is " + n.HAProxy
	case n.Applied == 0 || n.RoutesDue && !leader.RoutesDue:
		return "its HAProxy has not loaded the pools yet"
	case n.SiteCertificates < leader.SiteCertificates:
		return "it has not loaded the TLS certificates yet"
	case !member.Healthy:
		return "its copy of the store has not caught up yet"
	case !member.Voter && voters < maxVoters:
		return "it is not a voter yet"
	}
	for _, name := range slices.Sorted(maps.Keys(n.Servers)) { // reports list a serving droplet only while it is not up
		_, isDownForLeader := leader.Servers[name]
		if d := p.state.WithUpstreams().Droplets.Get(name); d != nil && d.Phase == inventory.Serving && !isDownForLeader {
			return "it cannot reach droplet " + name
		}
	}
	return ""
}
