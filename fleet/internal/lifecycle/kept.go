package lifecycle

import (
	"fmt"
	"slices"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/fleet/internal/draft"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
)

// keepForRollback postpones the deletion of a drained droplet, if a rollback of the rollout that replaced it could use it.
func (pr *poolReconciler) keepForRollback(m *draft.Droplet) {
	p, st, r := pr.pool, pr.view.State, pr.pool.Rollout()
	if !release.Keeps(st, p.Record(), r, m.Droplet) {
		return
	}
	stored := m.Stored()
	worked := !stored.IsEjected() && stored.UnhealthySince.IsZero()
	canRestart := !m.IsDiscarded && (!p.Stored().Worker || m.Stopped != "")
	keep := st.KeepTime(p.Stored(), m.Droplet)
	if keep == 0 || !worked || !canRestart {
		return
	}
	p.Edit(m).KeptBy = r.Generation
	p.SetEvent(m, condition.DropletKept, fmt.Sprintf("kept for %s, in case of a rollback", keep))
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
	case r == nil || (r.Generation != m.KeptBy && !release.MayRestore(pr.view.State, p.Stored(), r, m.Droplet)):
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
	d.KeptBy, d.IsDiscarded = release.CurrentRollout(p.View.State, p.Stored()).Generation, true
}
