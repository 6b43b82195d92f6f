package balancers

import (
	"net/netip"
	"slices"
	"time"

	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/remote/provision"
	"github.com/doproxy/doproxy/inventory"
)

// drainReason tells this controller's drains from an operator's.
const drainReason = "the load balancer is being removed"

// reasonToKeep says why a lost machine's droplet must not be deleted, or returns "".
func (p *planner) reasonToKeep(m inventory.Machine) string {
	switch {
	case p.isDeleted(m):
	case !p.isTagged(m.Droplet):
		return "its droplet lacks the tag " + provision.Tag(p.record.Cluster)
	case p.seen.droplets[m.Droplet].Status == "off":
	case p.seen.listening[m.Name]:
		return "it still accepts client connections"
	case p.mayGetClients(m) || p.unmanagedAddress(m).IsValid():
		return "a reserved IP or DNS record still routes to it"
	}
	return ""
}

// unmanagedAddress returns a reserved IP that a machine holds and that the leader does not move, if there is one.
func (p *planner) unmanagedAddress(m inventory.Machine) netip.Addr {
	for _, ip := range p.seen.reserved {
		if ip.Droplet == m.Droplet && !slices.Contains(p.state.Settings.Ingress.ReservedIPs, ip.Address) {
			return ip.Address
		}
	}
	return netip.Addr{}
}

// remove begins a machine's removal. Even a lost node is marked as drained, so that it gets no clients if it returns.
func (p *planner) remove(m inventory.Machine, reason string, phase inventory.MachinePhase) {
	m.Reason = reason
	p.enter(m, phase)
	if member := p.state.Members.Get(m.Name); member != nil && member.Drained.IsZero() {
		p.out.member = new(*member)
		p.out.member.Drained, p.out.member.Reason = p.now, drainReason
	}
}

// drain waits until a machine has no clients. It returns the machine to service if the cluster needs it again.
func (p *planner) drain(m inventory.Machine) {
	n, wasActive := p.state.Nodes.Get(m.Name), m.Bootstrap == nil
	others, _ := p.countActive()
	isNeeded := others < p.settings.Count
	deadline := p.unrouted[m.Name].Add(p.state.Settings.Ingress.LongestTTL() + time.Duration(p.settings.DrainTimeout))
	switch {
	case p.isDeleted(m), !wasActive && p.state.Members.Get(m.Name) == nil: // the latter never had clients
		p.enter(m, inventory.MachineDeleting)
	case wasActive && (isNeeded || n == nil) && p.now.Sub(p.resumed) < reportGrace:
		p.progress(m, "waiting for the nodes to report")
	case wasActive && (isNeeded || n == nil || !p.isDrained(m) || !p.settings.IsEnabled()):
		p.restore(m)
	case p.mayGetClients(m):
		p.progress(m, "waiting for its reserved IPs and DNS records to move")
	case n != nil && (!n.Drained || n.Sessions > 0) && p.now.Before(deadline):
		p.progress(m, "waiting for its connections to close, until "+deadline.UTC().Format(time.TimeOnly)+" UTC")
	default:
		p.enter(m, inventory.MachineDeleting)
	}
}

// restore cancels a machine's removal.
func (p *planner) restore(m inventory.Machine) {
	m.Reason = ""
	p.enter(m, inventory.MachineActive)
	if member := p.state.Members.Get(m.Name); member != nil && member.Reason == drainReason {
		p.out.member = new(*member)
		p.out.member.Undrain()
	}
}

// delete takes a machine out of the store, deletes its droplet, and forgets it.
func (p *planner) delete(m inventory.Machine) {
	member, _ := p.storeMember(m)
	switch isGone := p.seen.deleted[m.Droplet]; {
	case !isGone && !p.isTagged(m.Droplet):
		p.reportStuck(m, "its droplet lacks the tag "+provision.Tag(p.record.Cluster))
	case m.Name == p.state.Leader.Name:
		p.progress(m, "transferring its leadership")
		p.start(stepTransfer, m)
	case member.Node != "":
		p.progress(m, "removing it from the store")
		p.start(stepExpel, m)
	case p.isDeleted(m) && (p.hasSucceeded(stepDelete, m) || m.IsStuck):
		p.drop(m)
		p.out.forget = p.state.Members.Get(m.Name)
		p.event(condition.LoadBalancerRemoved, m, "was removed because "+m.Reason)
	case !p.hasSucceeded(stepDelete, m) || !isGone && p.now.Sub(p.last[m.Name].ended) >= listLag:
		p.progress(m, "deleting its droplet")
		p.start(stepDelete, m)
	default:
		p.progress(m, "deleting its droplet")
	}
}
