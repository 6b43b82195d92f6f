package capacity

import (
	"cmp"
	"slices"

	"github.com/doproxy/doproxy/fleet/internal/draft"
	"github.com/doproxy/doproxy/fleet/internal/observe"
	"github.com/doproxy/doproxy/inventory"
)

// reuseDraining returns up to lacking draining surplus droplets to service, and reports how many. They are written with the pool, so
// that a concurrent scale-in counts them.
func reuseDraining(p *draft.Proposal, lacking int) int {
	all := reuseOrder(p.Pool, canReuse)
	all = all[:max(0, min(len(all), lacking, draft.MaxWrites-p.TransactionSize()))]
	for _, m := range all {
		p.EditPool()
		p.ReturnToService(m, "its pool needs it again")
		p.WriteWithPool(m)
		reopenRollout(p, m)
	}
	return len(all)
}

// ReuseLast proposes to return a draining droplet to service, whatever its reason, if no other droplet serves. It drains again once
// another one does.
func ReuseLast(p *draft.Pool) *draft.Proposal {
	isInRotation := func(m *draft.Droplet) bool {
		return m.Phase == inventory.Serving && m.State() == observe.Exists && !m.IsEjected()
	}
	isServing := func(m *draft.Droplet) bool {
		v := p.View.Nodes.VotesOn(m.Droplet) // half of the nodes that have checked it suffice
		return isInRotation(m) && v.Down <= v.Up
	}
	if p.Record().Desired <= 0 || p.Steady() != nil || slices.ContainsFunc(p.Droplets(), isServing) {
		return nil
	}
	// A droplet is useful if any node has no other for its clients.
	isUseful := func(p *draft.Pool, m *draft.Droplet) bool {
		return m.IsDraining() && slices.ContainsFunc(p.View.Nodes.Running, func(node *inventory.Node) bool {
			isUp := func(other *draft.Droplet) bool {
				return isInRotation(other) && node.Health(other.Droplet).Health == inventory.Up
			}
			return node.Health(m.Droplet).Health == inventory.Up && !slices.ContainsFunc(p.Droplets(), isUp)
		})
	}
	if !slices.ContainsFunc(p.Droplets(), func(m *draft.Droplet) bool { return isUseful(p, m) }) {
		return nil
	}
	proposal := p.Propose()
	last := reuseOrder(proposal.Pool, isUseful)[0]
	proposal.ReturnToService(last, "no other droplet of its pool is serving")
	reopenRollout(proposal, last)
	return proposal
}

// reopenRollout reopens a completed rollout when an outdated droplet returns to service. Both go in one transaction, because no later
// plan would notice.
func reopenRollout(p *draft.Proposal, m *draft.Droplet) {
	if r := p.Rollout(); r != nil && r.Phase == inventory.RolloutComplete && r.IsOutdated(m.Droplet, p.TemplateHashes()) {
		r = p.EditRollout()
		r.Phase, r.Since = inventory.RolloutProgressing, p.View.Now
		p.WriteWithPool(m)
		p.WriteRolloutWithPool()
	}
}

// reuseOrder returns the eligible droplets, most recently drained first.
func reuseOrder(p *draft.Pool, mayReturn func(*draft.Pool, *draft.Droplet) bool) []*draft.Droplet {
	var all []*draft.Droplet
	for _, m := range p.Droplets() {
		if mayReturn(p, m) {
			all = append(all, m)
		}
	}
	slices.SortFunc(all, func(a, b *draft.Droplet) int {
		return cmp.Or(b.Stored().Since.Compare(a.Stored().Since), draft.NewestFirst(b.Droplet, a.Droplet))
	})
	return all
}

// canReuse reports whether a draining droplet is healthy surplus whose deletion was not requested.
func canReuse(p *draft.Pool, m *draft.Droplet) bool {
	isNamed := p.IsNamedForRemoval(m.Name)
	return !isNamed && m.ReasonType == inventory.ReasonSurplus && m.IsDraining() && p.View.Nodes.HasQuorum(m.Droplet, inventory.Up)
}
