package rollout

import (
	"github.com/doproxy/doproxy/fleet/internal/draft"
	"github.com/doproxy/doproxy/inventory"
)

// Target is what a rollout requires of its pool's size and composition. The zero value requires nothing.
type Target struct {
	Canaries  int // droplets to analyze
	Probes    int // extra droplets of the latest template, while they can replace no old droplet
	MaxLatest int // limit on droplets of the latest template during its trial

	// These are set if the rollout also changes the pool's size.
	ResizeFrom int // the stable generation's desired size
	ResizeSize int // the desired size now
	Updated    int // new droplets that have taken over their share
}

// NewTarget returns a pool's target before any trial. If a rollout also changes the size, as when six small droplets become three large
// ones, each new droplet takes over its share of the old ones, so capacity stays constant.
func NewTarget(p *draft.Pool) Target {
	from, to := p.View.State.StableDesired(p.Record()), p.Record().Desired
	if from == to {
		return Target{}
	}
	old, updated, hashes := 0, 0, p.TemplateHashes()
	for _, m := range p.Droplets() {
		switch {
		case !m.IsStaying():
		case p.Rollout().IsOutdated(m.Droplet, hashes):
			if !m.Protected {
				old++
			}
		case m.Phase == inventory.Serving && !p.View.Nodes.WasDown(m.Droplet) && p.Rollout().Phase != inventory.RolloutCanary:
			// IsAvailable would not do: it is false for a moment after every reload.
			if p.View.Now.Sub(p.View.RecordedTime(m.Served)) >= p.MinHealthyTime(m.Droplet) {
				updated++
			}
		}
	}
	if old == 0 && p.IsRolling() {
		return Target{}
	}
	updated = min(updated, to)
	size := updated + (from*(to-updated)+to-1)/to
	if updated > 0 && p.IsRolling() { // a missing old droplet is not worth a new one that would end up as surplus
		size = min(size, max(to, updated+old))
	}
	return Target{ResizeFrom: from, ResizeSize: size, Updated: updated}
}

// Desired returns how many droplets the pool needs now.
func (t Target) Desired(p *draft.Pool) int {
	if t.ResizeFrom == 0 {
		return p.Record().Desired
	}
	return t.ResizeSize
}
