package lifecycle

import (
	"fmt"
	"strings"
	"time"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/fleet/internal/capacity"
	"github.com/doproxy/doproxy/fleet/internal/draft"
	"github.com/doproxy/doproxy/fleet/internal/observe"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory"
)

// resolveCreate records the outcome of a droplet's create call, or polls for it.
func (pr *poolReconciler) resolveCreate(m *draft.Droplet, observed observe.Droplet) {
	d := m.Stored()
	switch {
	case observed.Found != nil:
		if d.Asked.IsZero() && pr.view.MayBeRestored(d) {
			capacity.RecoverVariant(pr.pool.Pool, pr.pool.Edit(m), observed.Found)
		}
		pr.recordID(m, observed.Found)
		if observed.Result != nil {
			setStableRejected(pr.pool, d, false)
		}
	case observed.Result != nil:
		pr.requeue(m, observed.Result)
	case observed.State == observe.Creating:
		pr.notes.AwaitList(d.Asked)
		if !pr.view.IsCreating(d) {
			pr.notes.WakeAt(pr.view.CreateVisibleAt(d.Asked))
		}
	}
}

// requeue records a create call that definitely had no effect.
func (pr *poolReconciler) requeue(m *draft.Droplet, result *observe.CreateResult) {
	p, d := pr.pool, pr.pool.Edit(m)
	d.Asked = time.Time{}
	switch {
	case result.IsUnsent:
	case result.Rejection == "":
		p.WriteWithPool(m)
		pr.streak.throttledUntil = timing.Later(pr.streak.throttledUntil, result.ThrottledUntil.Round(0).UTC())
	case d.TemplateHash != "" && !draft.IsOfTemplate(d, p.CurrentVariants()) && !draft.IsOfTemplate(d, p.GrowthVariants()):
		// The rejected template is no longer in use.
	default:
		d.ReasonType, d.Reason = inventory.ReasonRefused, result.Rejection
		p.WriteWithPool(m)
		if capacity.CanMakeRoom(pr.view, m) || capacity.RejectVariant(p, d, result, pr.rejectedVariants) {
			return
		}
		if strings.HasPrefix(result.Field, "template.") && !result.IsSoldOut {
			setStableRejected(p, d, true)
		}
		pr.addFailure(result.Rejection, condition.PoolRefused, d)
		if pr.streak.failure.Droplet == d.Name {
			pr.streak.rejectedField = p.TemplateField(d.TemplateHash, result.Field)
		}
	}
}

// recordID stores the ID of a created droplet. It does not cancel a removal.
func (pr *poolReconciler) recordID(m *draft.Droplet, c *cloud.Droplet) {
	p := pr.pool
	d := p.Edit(m)
	d.ID, d.Asked = c.ID, time.Time{}
	if d.Phase == inventory.Requested {
		p.SetPhase(m, inventory.Booting, "", "")
		p.SetMessage(m, fmt.Sprintf("created with id %d", c.ID))
	}
	fillGaps(p, m, c)
	if d.Phase == inventory.Deleting && pr.view.MayBeRestored(m.Stored()) && observe.HasAddress(d) { // it may have served since the backup
		p.SetPhase(m, inventory.Draining, d.ReasonType, d.Reason)
	}
	pr.streak.isCreated = pr.streak.isCreated || endsStreak(p.Pool, d)
}
