package balancers

import (
	"slices"
	"time"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/internal/model/readiness"
	"github.com/doproxy/doproxy/internal/remote/provision"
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
	return readiness.IsRunning(s.Nodes.Get(name))
}

// countActive counts the machines that are neither being added nor removed.
func (p *planner) countActive() (serving, down int) {
	for _, m := range p.record.ByName {
		switch {
		case m.Phase != inventory.MachineActive:
		case isServing(p.state, m.Name):
			serving++
		default:
			down++
		}
	}
	return serving, down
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

// lostNames returns the machines that need a replacement. During a change, a deleted droplet shows only by its absence from the list.
func (p *planner) lostNames() (names []string) {
	for _, m := range p.record.All() {
		isUnlisted := !p.isTagged(m.Droplet) && !isServing(p.state, m.Name)
		if m.Phase == inventory.MachineActive && (isUnlisted || p.lossOf(m) != "") {
			names = append(names, m.Name)
		}
	}
	return names
}

// peer returns the newest tagged droplet of a live node, preferably in a region. New machines are modeled on it. It is zero if there is
// none.
func (p *planner) peer(region string) (newest cloud.Droplet) {
	var local cloud.Droplet
	for n := range p.state.Nodes.Values() {
		if !p.isTagged(n.Droplet) {
			continue
		}
		d := p.seen.droplets[n.Droplet]
		if d.ID > newest.ID {
			newest = d
		}
		if d.ID > local.ID && d.Region == region {
			local = d
		}
	}
	if local.ID != 0 {
		return local
	}
	return newest
}

// storeMember returns a machine's member of the store, which is zero if it has none, and the number of voters.
func (p *planner) storeMember(m inventory.Machine) (member inventory.StoreMember, voters int) {
	for _, one := range p.seen.store.Members {
		isUnstarted := one.Node == "" && m.Bootstrap != nil // etcd learns a member's name when it starts
		if one.Node == m.Name || isUnstarted && member.Node == "" {
			member = one
			member.Node = m.Name
		}
		if one.Voter {
			voters++
		}
	}
	return member, voters
}

// unready says why a machine cannot take another one's place, or returns "".
func (p *planner) unready(m inventory.Machine) string {
	gaps := readiness.Gaps(p.state, m.Name, p.now)
	switch member, voters := p.storeMember(m); {
	case len(gaps) > 0:
		return gaps[0]
	case !member.Healthy:
		return "its copy of the store has not caught up yet"
	case !member.Voter && voters < maxVoters:
		return "it is not a voter yet"
	}
	return ""
}
