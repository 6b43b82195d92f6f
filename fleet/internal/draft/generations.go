package draft

import (
	"sync"
	"time"

	"github.com/doproxy/doproxy/fleet/internal/observe"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
)

// Rollout returns the pool's rollout, or nil if its template never changed.
func (p *Pool) Rollout() *inventory.Rollout { return p.rollout }

// Fallback returns the stable generation, which new droplets use while the latest template is on trial. It is nil if there is no trial.
func (p *Pool) Fallback() *inventory.Generation { return p.fallback }

// IsRolledBack reports whether this plan starts a rollback.
func (p *Pool) IsRolledBack() bool { return p.rolloutWrites.isRolledBack }

// IsRestoring reports whether the last rollout is a rollback to a template that needs no trial.
func (p *Pool) IsRestoring() bool {
	return p.IsRolledBack() || release.IsRestoring(p.View.State, p.rollout, p.fallback)
}

// Permit returns what the release state machine allows in this plan.
func (p *Pool) Permit() release.Permit { return p.permit }

// IsRejected reports whether a droplet runs a release that failed or was rolled back.
func (p *Pool) IsRejected(m *Droplet) bool { return p.rejections().Has(m.Droplet) }

func (p *Pool) resetRejections() {
	st, record, rollout := p.View.State, p.record, p.rollout
	p.rejections = sync.OnceValue(func() release.Rejections { return release.RejectionsOf(st, record, rollout) })
}

// IsOnTrial reports whether a droplet is a replacement for max_age or rebalancing that has yet to prove itself.
func (p *Pool) IsOnTrial(m *Droplet) bool {
	return m.IsOnTrial && (p.rollout == nil || p.rollout.Phase == inventory.RolloutComplete)
}

// IsCanary reports whether a droplet is subject to canary analysis.
func (p *Pool) IsCanary(d *inventory.Droplet) bool {
	r := p.rollout
	return r != nil && r.Phase == inventory.RolloutCanary && r.Paused == nil && d.Generation == r.Generation
}

// IsReleaseFailed reports whether the rollout is paused because its droplets crashed.
func (p *Pool) IsReleaseFailed() bool {
	return p.rollout != nil && p.rollout.Paused != nil && p.rollout.Paused.Reason == inventory.PausedFailed
}

// IsAbandoned reports whether a generation's failures say nothing about the droplets that the pool can still create: its rollout was
// superseded, or the cloud rejects its template.
func (p *Pool) IsAbandoned(generation int64) bool {
	r := p.rollout
	return r != nil && generation != 0 && generation != r.Generation && (generation != r.Stable || r.IsStableRejected)
}

// IsBackoffPoolWide reports whether the failure streak applies to all creates rather than to one generation.
func (p *Pool) IsBackoffPoolWide() bool {
	failed, r := p.Record().FailedGeneration, p.rollout
	return failed == 0 || r == nil || r.Phase == inventory.RolloutComplete || p.fallback == nil && failed == r.Generation
}

// IsLatest reports whether a staying droplet has the rollout's generation.
func (p *Pool) IsLatest(m *Droplet) bool {
	return p.rollout != nil && m.IsStaying() && m.Generation == p.rollout.Generation
}

// CountLatest counts the staying droplets of the rollout's generation. A non-nil isCounted filters them.
func (p *Pool) CountLatest(isCounted func(*Droplet) bool) (n int) {
	for _, m := range p.droplets {
		if p.IsLatest(m) && (isCounted == nil || isCounted(m)) {
			n++
		}
	}
	return n
}

// GenerationOf returns the generation and template from which a queued droplet will be created.
func (p *Pool) GenerationOf(d *inventory.Droplet) (int64, inventory.Template) {
	switch {
	case p.rollout == nil:
		return 0, p.Record().Template
	case p.fallback != nil && d.Generation != p.rollout.Generation:
		return p.fallback.Number, p.fallback.Template
	}
	return p.rollout.Generation, p.Record().Template
}

// IsAvailable reports whether a droplet is dependable capacity. Replacements and droplets of a rollout must have served for
// MinHealthyTime.
func (p *Pool) IsAvailable(m *Droplet) bool {
	d := m.Droplet
	if m.state != observe.Exists || !release.IsUp(d, p.View.Nodes.Health(d)) || p.IsOnTrial(m) {
		return false
	}
	if d.Replaces == "" && d.Generation == 0 {
		return true
	}
	since, isHealthy := release.HealthySince(p.rollout, d)
	return isHealthy && !p.Notes.WaitUntil(p.View.RecordedTime(since).Add(p.MinHealthyTime(d)))
}

// MinHealthyTime returns how long a droplet must serve to count.
func (p *Pool) MinHealthyTime(d *inventory.Droplet) time.Duration {
	needsNoProof := p.IsRestoring() || p.permit.Removal == release.WhenHealthy
	if p.IsRolling() && needsNoProof && !p.rollout.IsOutdated(d, p.TemplateHashes()) {
		return 0
	}
	return time.Duration(p.RolloutPolicy.MinHealthyTime)
}

// IsRolling reports whether the pool's outdated droplets are being replaced.
func (p *Pool) IsRolling() bool {
	return p.rollout != nil && p.rollout.Phase == inventory.RolloutProgressing && p.rollout.Paused == nil && !p.record.IsAwaiting()
}

// BootsEarly reports whether a droplet is a replacement that boots while its pool awaits another.
func (p *Pool) BootsEarly(d *inventory.Droplet) bool {
	return p.record.IsAwaiting() && p.fallback != nil && d.Generation == p.rollout.Generation
}
