package draft

import (
	"sync"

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

// Rank returns how much the release of an old droplet is worth.
func (p *Pool) Rank(m *Droplet) release.Rank { return p.rejections().Rank(m.Droplet) }

// Worth orders the droplets that a rollout replaces, from the first to leave.
func (p *Pool) Worth(m *Droplet) int { return p.rejections().Worth(p.View.State, m.Droplet) }

// IsSurge reports whether unfinished rollouts account for a surplus droplet.
func (p *Pool) IsSurge(m *Droplet) bool {
	return release.IsSurge(p.record, p.rollout, m.Droplet, p.Rank(m))
}

func (p *Pool) resetRejections(st *inventory.State) {
	record := p.record
	rollout := p.rollout
	p.rejections = sync.OnceValue(func() release.Rejections { return release.RejectionsOf(st, record, rollout) })
}

// IsOnTrial reports whether a droplet is a replacement for max_age or rebalancing that has yet to prove itself.
func (p *Pool) IsOnTrial(m *Droplet) bool { return release.IsOnTrial(p.rollout, m.Droplet) }

// IsCanary reports whether a droplet is subject to canary analysis.
func (p *Pool) IsCanary(d *inventory.Droplet) bool {
	return release.IsAnalyzed(p.rollout) && d.Generation == p.rollout.Generation
}

// IsReleaseFailed reports whether the rollout is paused because its droplets crashed.
func (p *Pool) IsReleaseFailed() bool {
	return p.rollout != nil && release.StateWith(p.View.State, p.record, p.rollout) == release.Failed
}

// IsAbandoned is release.IsAbandoned for the pool's rollout.
func (p *Pool) IsAbandoned(generation int64) bool { return release.IsAbandoned(p.rollout, generation) }

// IsBackoffPoolWide reports whether the failure streak applies to all creates rather than to one generation.
func (p *Pool) IsBackoffPoolWide() bool {
	failed, r := p.Record().FailedGeneration, p.rollout
	if failed == 0 || !release.IsInProgress(r) {
		return true
	}
	return p.fallback == nil && failed == r.Generation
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

// IsAvailable reports whether a droplet is dependable capacity. If it only needs more time, the pool is planned again then.
func (p *Pool) IsAvailable(m *Droplet) bool {
	if m.state != observe.Exists {
		return false
	}
	d := release.Droplet{Droplet: m.Droplet, Health: p.View.Nodes.Health(m.Droplet)}
	d.IsOutdated = p.IsRolling() && p.rollout.IsOutdated(m.Droplet, p.TemplateHashes())
	at, isDue := p.permit.AvailableAt(p.View, p.rollout, &p.RolloutPolicy, d)
	return isDue && !p.Notes.WaitUntil(at)
}

// IsRolling reports whether the pool's outdated droplets are being replaced.
func (p *Pool) IsRolling() bool { return release.IsReplacing(p.record, p.rollout) }

// BootsEarly reports whether a droplet is a replacement that boots while its pool awaits another.
func (p *Pool) BootsEarly(d *inventory.Droplet) bool {
	return p.record.IsAwaiting() && p.fallback != nil && d.Generation == p.rollout.Generation
}
