package rollout

import (
	"maps"
	"slices"

	"github.com/doproxy/doproxy/fleet/internal/draft"
	"github.com/doproxy/doproxy/fleet/internal/observe"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
)

// planTrial decides how many droplets of the latest template the pool may have, and drops the fallback once that template has proved
// itself.
func (t Target) planTrial(p *draft.Proposal) Target {
	if p.Fallback() == nil {
		return t
	}
	inheritQueued(p)
	size, policy := t.Desired(p.Pool), p.RolloutPolicy
	switch r := p.Rollout(); {
	case release.BootsEarly(p.View.State, p.Record()):
		t.Probes = t.firstRound(p.Pool)
		t.MaxLatest = t.Probes
	case r.Paused != nil, p.Record().IsAwaiting():
		t.MaxLatest = p.CountLatest(isRequested)
	case r.Phase == inventory.RolloutCanary:
		t.MaxLatest = t.Canaries
	case hasProved(p.Pool):
		p.DropFallback()
		return t
	default: // after a failure in the middle of a rollout, the droplets that work are no longer on trial
		t.MaxLatest = p.CountLatest(p.IsAvailable) + max(1, policy.MaxSurge.Of(size), policy.MaxUnavailable.Of(size))
		if p.IsRolling() && !servesOld(p.Pool) {
			t.Probes = min(1, size, policy.MaxSurge.Of(size))
		}
	}
	t.limitTrial(p)
	t.fillTrial(p)
	return t
}

// firstRound returns how many droplets a rollout creates before any old one is removed.
func (t Target) firstRound(p *draft.Pool) int {
	size, policy := min(t.Desired(p), p.Record().Desired), p.RolloutPolicy
	if policy.Canary != nil && p.Rollout().Phase == inventory.RolloutCanary {
		return policy.Canary.Size(size)
	}
	return min(size, policy.MaxSurge.Of(size))
}

// canarySize returns how many canaries the pool needs. A paused rollout gets no more than it has.
func (t Target) canarySize(p *draft.Pool) int {
	policy := p.RolloutPolicy.Canary
	if policy == nil || p.Rollout().Phase != inventory.RolloutCanary || p.Record().IsAwaiting() {
		return 0
	}
	n := policy.Size(min(t.Desired(p), p.Record().Desired))
	if p.Rollout().Paused != nil {
		return min(n, p.CountLatest(isRequested))
	}
	return n
}

func isRequested(m *draft.Droplet) bool { return m.State() != observe.Queued }

// fillTrial gives the trial the names that wait for a rejected stable template. They would otherwise hold the surge that it needs.
func (t Target) fillTrial(p *draft.Proposal) {
	if !p.Rollout().IsStableRejected {
		return
	}
	missing := t.MaxLatest - p.CountLatest(nil)
	for _, m := range p.Droplets() {
		if missing > 0 && m.IsStaying() && m.State() == observe.Queued && !p.IsLatest(m) {
			p.Edit(m).Generation = p.Rollout().Generation
			missing--
		}
	}
}

// servesOld reports whether a droplet of an earlier generation serves.
func servesOld(p *draft.Pool) bool {
	return slices.ContainsFunc(p.Droplets(), func(m *draft.Droplet) bool {
		return m.Phase == inventory.Serving && m.Generation != p.Rollout().Generation
	})
}

// inheritQueued moves the queued droplets of a superseded rollout to the current one.
func inheritQueued(p *draft.Proposal) {
	for _, m := range p.Droplets() {
		if m.IsStaying() && m.State() == observe.Queued && m.Generation > p.Fallback().Number && !p.IsLatest(m) {
			p.Edit(m).Generation = p.Rollout().Generation
		}
	}
}

// hasProved reports whether new droplets may use the latest template. A reload or a short outage does not undo its proof, and a failed
// create, a failed boot or a crash does, until another of its droplets is available.
func hasProved(p *draft.Pool) bool {
	r := p.Rollout()
	if p.Record().IsFailing(r.Generation) {
		return false
	}
	hasCrashed := slices.ContainsFunc(slices.Collect(maps.Values(r.Crashes)), func(c inventory.Crash) bool { return c.IsFatal })
	return (!r.Proven.IsZero() && !hasCrashed) || p.CountLatest(p.IsAvailable) > 0
}

// limitTrial moves queued droplets that exceed the trial to the stable generation.
func (t Target) limitTrial(p *draft.Proposal) {
	surplus := p.CountLatest(nil) - t.MaxLatest
	for i := len(p.Droplets()) - 1; i >= 0 && surplus > 0; i-- {
		if m := p.Droplets()[i]; p.IsLatest(m) && m.State() == observe.Queued {
			p.Edit(m).Generation = p.Fallback().Number
			surplus--
		}
	}
}

// isStable reports whether a droplet has the last template that was fully rolled out.
func isStable(p *draft.Pool, d *inventory.Droplet) bool {
	if p.Rollout() == nil {
		return true
	}
	g := p.View.State.Generation(p.Name(), p.Rollout().Stable)
	return g != nil && draft.IsOfTemplate(d, p.VariantsOf(g.Number, &g.Template))
}
