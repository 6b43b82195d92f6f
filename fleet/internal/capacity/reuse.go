package capacity

import (
	"cmp"
	"slices"

	"github.com/doproxy/doproxy/fleet/internal/draft"
	"github.com/doproxy/doproxy/fleet/internal/observe"
	"github.com/doproxy/doproxy/internal/model/release"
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

// ReuseLast proposes to return a draining droplet to service, whatever its reason, if a node has no other for its clients. One node's word
// is enough, because the other reports may be stale. The droplet drains again once another one serves there.
func ReuseLast(pool *draft.Pool) *draft.Proposal {
	if pool.Record().Desired <= 0 || pool.Steady() != nil {
		return nil
	}
	starved := starvedNodes(pool)
	if len(starved) == 0 {
		return nil
	}
	p := pool.Propose()
	useful := reuseOrder(p.Pool, func(_ *draft.Pool, m *draft.Droplet) bool {
		return m.IsDraining() && slices.ContainsFunc(starved, func(n *inventory.Node) bool { return n.Health(m.Droplet).Health == inventory.Up })
	})
	if len(useful) > 0 {
		accepted := slices.IndexFunc(useful, func(m *draft.Droplet) bool { return !p.IsRejected(m) })
		best := useful[max(0, accepted)]
		p.ReturnToService(best, "a load balancer has no other healthy droplet of its pool")
		reopenRollout(p, best)
	} else if p.View.IsPaused(p.Name()) && !p.Record().Worker {
		checkUndeleted(p)
	}
	return p
}

// checkUndeleted puts the droplets whose deletion a pause holds back into HAProxy at weight 0, so that one can return if it is healthy.
// A paused pool has no other way to get a droplet.
func checkUndeleted(p *draft.Proposal) {
	for _, m := range p.Droplets() {
		switch {
		case m.Phase != inventory.Deleting || m.IsDropped() || m.State() != observe.Exists || !observe.HasAddress(m.Droplet):
		case m.IsDraining():
			p.Postpone(m)
		case m.IsKept(), !m.StopRequested.IsZero(): // it has a previous release, or its container is exiting
		case p.View.DeletionDeadline(m.ID).IsZero():
			p.SetPhase(m, inventory.Draining, m.ReasonType, m.Reason)
			p.SetMessage(m, "checking its health, because its pool is paused and has no healthy droplet")
		}
	}
}

// starvedNodes returns the nodes that have no healthy droplet in rotation. An unchecked one suffices, unless the whole pool is down.
func starvedNodes(p *draft.Pool) (starved []*inventory.Node) {
	isPoolUp := slices.ContainsFunc(p.Droplets(), func(m *draft.Droplet) bool {
		votes := p.View.Nodes.VotesOn(m.Droplet)
		return m.IsInRotation() && votes.Down <= votes.Up
	})
	for _, node := range p.View.Nodes.Running {
		isUp := func(m *draft.Droplet) bool { return m.IsInRotation() && node.Health(m.Droplet).Health == inventory.Up }
		if draft.IsDownOn(node, p.Droplets()) || !isPoolUp && !slices.ContainsFunc(p.Droplets(), isUp) {
			starved = append(starved, node)
		}
	}
	return starved
}

// reopenRollout reopens a completed rollout when an outdated droplet returns to service. Both go in one transaction, because no later
// plan would notice.
func reopenRollout(p *draft.Proposal, m *draft.Droplet) {
	if r := p.Rollout(); r != nil && !release.IsInProgress(r) && r.IsOutdated(m.Droplet, p.TemplateHashes()) {
		p.SetRollout(release.Reopen(r, p.View.Now))
		p.WriteWithPool(m)
		p.WriteRolloutWithPool()
	}
}

// reuseOrder returns the eligible droplets, most recently drained first.
func reuseOrder(p *draft.Pool, mayReturn func(*draft.Pool, *draft.Droplet) bool) []*draft.Droplet {
	if p.Record().Worker { // it may have received SIGTERM
		return nil
	}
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

// canReuse reports whether a draining droplet is healthy surplus whose deletion was not requested, and whose release may serve.
func canReuse(p *draft.Pool, m *draft.Droplet) bool {
	if !m.IsDraining() || p.IsRejected(m) || isUnjudged(p, m) {
		return false
	}
	isNamed := p.IsNamedForRemoval(m.Name)
	return !isNamed && m.ReasonType == inventory.ReasonSurplus && p.View.Nodes.HasQuorum(m.Droplet, inventory.Up)
}

// isUnjudged reports whether a droplet is left from a rollout that did not finish, while the stable release works.
func isUnjudged(p *draft.Pool, m *draft.Droplet) bool {
	r := p.Rollout()
	if !release.IsInProgress(r) || r.IsStableBroken {
		return false
	}
	isSuperseded := r.Stable < m.Generation && m.Generation < r.Generation
	return isSuperseded && p.Rank(m) == release.RankSuperseded
}
