package health

import (
	"time"

	"github.com/doproxy/doproxy/fleet/internal/draft"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
)

// A droplet that comes up only briefly does not work. Its downtime therefore accumulates and decays slowly, and it is replaced when the
// total reaches healing.unhealthy_after.

// unhealthyDeadline returns when a droplet that is down becomes due for replacement.
func unhealthyDeadline(p *draft.Pool, d *inventory.Droplet) time.Time {
	within := time.Duration(p.Healing.UnhealthyAfter)
	return p.View.Deadline(d.UnhealthySince, max(0, within-p.View.PriorDowntime(d)))
}

// recordRecovery records that a droplet is up again, and for how long it was down.
func recordRecovery(p *draft.Proposal, m *draft.Droplet) {
	prior := p.View.PriorDowntime(m.Droplet)
	r := &inventory.Recovery{At: p.View.Now, Count: 1}
	if prior > 0 {
		r.Count += m.Recovery.Count
	}
	downtime := prior + p.View.Now.Sub(p.View.RecordedTime(m.UnhealthySince))
	r.Downtime = min(inventory.Duration(downtime), p.Healing.UnhealthyAfter)
	d := p.Edit(m)
	d.UnhealthySince, d.Recovery = time.Time{}, r
}

// isFlappingWithPool reports whether a droplet is spared because most of its pool is flapping, which points to the application.
// Continuous downtime is not spared.
func isFlappingWithPool(p *draft.Pool, status Status, d *inventory.Droplet) bool {
	unbroken := p.View.Deadline(d.UnhealthySince, time.Duration(p.Healing.UnhealthyAfter))
	if !status.isFlapping || !p.View.Now.Before(unbroken) {
		return false
	}
	p.Notes.WakeAt(unbroken)
	return true
}

// reportFlapping reports that most of a pool is flapping.
func reportFlapping(p *draft.Pool) {
	p.Notes.AddPoolCondition("healing "+p.Name(), condition.HealingHeld, p.Name(),
		"most droplets are flapping: the application or its health check is the likely cause, so none is replaced").Fix =
		"see `doproxy droplet list` for health check results"
}
