package rollout

import (
	"time"

	"github.com/doproxy/doproxy/fleet/internal/draft"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory"
)

// Progress is the result of Advance.
type Progress struct {
	isStalled bool
	outdated  int // droplets left to replace
}

// checkProgress checks the deadline of a rollout.
func checkProgress(p *draft.Proposal) (progress Progress) {
	if !p.IsRolling() {
		return progress
	}
	start, isSuspended := release.DeadlineStart(p.View.State, p.Record(), p.Rollout())
	progressed := timing.Later(start, p.Rollout().Progressed)
	for _, m := range p.Droplets() {
		switch {
		case m.IsDropped(), m.Phase.Leaving():
		case m.Stored() != nil && m.IsStaying() && !m.Protected && p.Rollout().IsOutdated(m.Droplet, p.TemplateHashes()):
			progress.outdated++
		default:
			progressed = timing.Later(m.Served, progressed)
		}
	}

	within := time.Duration(p.RolloutPolicy.HealthyDeadline)
	deadline := timing.Later(p.View.Deadline(progressed, within), trackDrains(p).Add(within))
	progress.isStalled = !isSuspended && !p.Notes.WaitUntil(deadline)
	return progress
}

// Awaits reports whether a droplet is leaving and a rollout may have to wait for that. hashes are those of the pool's template.
// New droplets that failed do not count: they would postpone the stall of a bad release indefinitely.
func Awaits(r *inventory.Rollout, d *inventory.Droplet, hashes []string) bool {
	return d.Phase.Leaving() &&
		(d.ReasonType == inventory.ReasonOutdated || d.ReasonType == inventory.ReasonSurplus || r.IsOutdated(d, hashes))
}

// trackDrains records finished drains as progress. It returns when the last drain ends at the latest, or zero if there is none.
func trackDrains(p *draft.Proposal) (end time.Time) {
	for _, m := range p.Droplets() {
		switch {
		case !m.Phase.Leaving() || !Awaits(p.Rollout(), m.Droplet, p.TemplateHashes()):
		case m.Phase == inventory.Draining && !m.IsDropped():
			end = timing.Later(end, p.View.DrainDeadline(m.Since, time.Duration(p.Policy.DrainDeadline)))
		case m.Stored() != nil && m.Stored().Phase == inventory.Draining:
			p.SetRollout(release.WithProgress(p.Rollout(), p.View.Now))
			end = timing.Later(end, p.View.Now)
		case release.IsStopping(m.Droplet):
			end = timing.Later(end, p.View.DrainDeadline(m.StopRequested, release.StopGrace(p.View.State, m.Droplet)))
		}
	}
	return end
}
