package lifecycle

import (
	"fmt"
	"slices"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/fleet/internal/draft"
	"github.com/doproxy/doproxy/fleet/internal/event"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
)

// keepForRollback postpones the deletion of a drained droplet, if a rollback of the rollout that replaced it could use it.
func (pr *poolReconciler) keepForRollback(m *draft.Droplet) {
	p, st, r := pr.pool, pr.view.State, pr.pool.Rollout()
	if m.ReasonType != inventory.ReasonOutdated || r == nil || !release.IsWorthKeeping(st, r) {
		return
	}
	stored := m.Stored()
	worked := !m.Served.IsZero() && !stored.IsEjected() && stored.UnhealthySince.IsZero()
	canRestart := !m.IsDiscarded && (!p.Stored().Worker || m.Stopped != "")
	isOfStable := hasStableTemplate(p.Pool, m) && !draft.IsOfTemplate(m.Droplet, p.CurrentVariants())
	keep := st.KeepTime(p.Stored(), m.Droplet)
	if keep == 0 || !worked || !canRestart || !isOfStable {
		return
	}
	p.Edit(m).KeptBy = r.Generation
	p.SetEvent(m, event.DropletKept, fmt.Sprintf("kept for %s, in case of a rollback", keep))
}

// hasStableTemplate reports whether a droplet has the last template that was fully rolled out.
func hasStableTemplate(p *draft.Pool, m *draft.Droplet) bool {
	stable := p.View.State.Generation(p.Name(), p.Rollout().Stable)
	return stable != nil && draft.IsOfTemplate(m.Droplet, p.VariantsOf(stable.Number, &stable.Template))
}

// mayReturn reports whether a rollout in progress could restore a kept droplet, because it has the latest or the stable template.
func mayReturn(p *draft.Pool, m *draft.Droplet) bool {
	r := p.Rollout()
	if r == nil || r.Phase == inventory.RolloutComplete {
		return false
	}
	return !r.IsOutdated(m.Droplet, p.TemplateHashes()) || (p.Fallback() != nil && hasStableTemplate(p, m))
}

// reviewKept discards a kept droplet that no rollback will use. Package capacity restores the others, or discards them at a limit.
func (pr *poolReconciler) reviewKept(m *draft.Droplet) {
	p, r := pr.pool, pr.pool.Rollout()
	expiry := pr.view.RecordedTime(m.Since).Add(pr.view.State.KeepTime(p.Stored(), m.Droplet))
	switch {
	case p.Stored().Desired <= 0: // it is listed again, because the pool is not empty until it is gone
		p.SetPhase(m, inventory.Deleting, m.ReasonType, m.Reason)
		p.SetMessage(m, "no longer kept: its pool was scaled to zero")
	case m.IsDiscarded:
	case !pr.view.Now.Before(expiry):
		p.Discard(m, "rollout.keep_previous has passed")
	case r == nil || (r.Generation != m.KeptBy && !mayReturn(p.Pool, m)):
		p.Discard(m, "another rollout began")
	case r.Generation == m.KeptBy && !release.IsWorthKeeping(pr.view.State, r):
		p.Discard(m, "the rollback has completed")
	default:
		pr.notes.WakeAt(expiry)
		if pr.view.HasList() && !pr.view.IsListed(m.ID) {
			pr.calls.Get(m.ID, pr.view.List.Sent)
		}
	}
}

// discardAdopted deletes a droplet that was kept when its record was lost. Its release is unknown, so no rollback can use it.
func discardAdopted(p *draft.Proposal, m *draft.Droplet, c *cloud.Droplet) {
	if m.Protected || slices.Contains(p.Stored().Import, c.ID) || p.View.Nodes.IsHeld(m.Droplet) ||
		!cloud.WasKept(p.View.State.Meta.UID, c, p.View.List.All) {
		return
	}
	p.SetPhase(m, inventory.Deleting, inventory.ReasonOutdated, "it was only kept for a rollback")
	d := p.Edit(m)
	d.KeptBy, d.IsDiscarded = inventory.CurrentRollout(p.View.State, p.Stored()).Generation, true
}
