package disrupt

import (
	"slices"

	"github.com/doproxy/doproxy/fleet/internal/capacity"
	"github.com/doproxy/doproxy/fleet/internal/draft"
	"github.com/doproxy/doproxy/fleet/internal/observe"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
)

// Admit proposes to evict the candidates that pass every safeguard, in their order. It also returns how many wait for
// limits.leave_percent.
func Admit(pool *draft.Pool, candidates []draft.Candidate) (deferred int, p *draft.Proposal) {
	if len(candidates) == 0 {
		return 0, nil
	}
	p = pool.Propose()
	candidates = exemptProtected(p.Pool, p.Refresh(candidates))
	candidates = exemptReleaseRunner(p.Pool, candidates)
	candidates = guardSurplus(p, candidates)
	candidates = limitSurplus(p.Pool, candidates)
	candidates = exemptUnchecked(p.View.Nodes, candidates)
	candidates = keepLastServing(p.Pool, candidates)
	candidates = keepLastReachable(p.Pool, candidates)
	candidates = awaitFirstChecks(p.Pool, candidates)
	admitted := limitRemovals(p.Pool, candidates)
	for _, c := range admitted {
		remove(p, c)
	}
	return len(candidates) - len(admitted), p
}

// remove evicts a candidate and updates the pool's and the rollout's accounting.
func remove(p *draft.Proposal, c draft.Candidate) {
	switch {
	case c.Reason == inventory.ReasonSurplus && p.Record().ScaleInAllowance > 0 && !p.View.IsConfirmed(c.Record()):
		p.EditPool().ScaleInAllowance--
		p.WriteWithPool(c.Droplet)
	case c.Reason == inventory.ReasonRemoved && p.Record().Desired <= 0 && p.TransactionSize() < draft.MaxWrites:
		p.EditPool() // this may be the last droplet, so the write must fail if the pool has grown
		p.WriteWithPool(c.Droplet)
	case c.Reason == inventory.ReasonOutdated:
		p.SetRollout(release.WithProgress(p.Rollout(), p.View.Now))
		if hasJustRestored(p.Pool) && p.TransactionSize() < draft.MaxWrites { // its drain must not be stored without that return
			p.WriteWithPool(c.Droplet)
		}
	}
	evict(p, c.Droplet, c.Reason, c.Text)
	cause := p.Record().Cause
	if draft.IsReplacement(c.Reason) || c.Reason == inventory.ReasonSurplus && hasRecovered(p.Pool) {
		cause = nil
	}
	p.Edit(c.Droplet).Cause = cause
	capacity.CorrectCreateCount(p, c.Droplet)
}

// hasJustRestored reports whether this plan returns a draining droplet to service for the rollout.
func hasJustRestored(p *draft.Pool) bool {
	return slices.ContainsFunc(p.Droplets(), func(m *draft.Droplet) bool {
		isRestored := m.RestoredBy == p.Rollout().Generation && m.Phase == inventory.Serving
		return isRestored && m.Stored() != nil && m.Stored().RestoredBy != m.RestoredBy
	})
}

// evict starts a droplet's removal. It skips the drain only if the droplet cannot have clients.
func evict(p *draft.Proposal, m *draft.Droplet, reason inventory.DropletReason, message string) {
	d := m.Droplet
	switch {
	case m.State() == observe.Queued:
		p.Drop(m, message+" before it was created")
	case p.MayServeUnseen(m):
		p.SetPhase(m, inventory.Draining, reason, message)
	case m.State() == observe.Creating, m.State() == observe.Gone, !observe.HasAddress(d),
		d.Phase == inventory.Booting && !p.MayServe(m) && !p.Record().Worker: // a worker takes jobs before it is healthy
		p.SetPhase(m, inventory.Deleting, reason, message)
	default:
		p.SetPhase(m, inventory.Draining, reason, message)
	}
}
