package capacity

import (
	"slices"

	"github.com/doproxy/doproxy/fleet/internal/draft"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/scalein"
)

// nextGeneration returns the generation of the next new droplet, and false if it is in backoff or must await the trial. Missing
// capacity takes precedence over the trial.
func (demand Demand) nextGeneration(p *draft.Pool) (generation int64, isOpen bool) {
	if p.Rollout() == nil {
		return 0, !isReleaseStopped(p)
	}
	latest := p.Rollout().Generation
	if p.Fallback() == nil {
		return latest, !isReleaseStopped(p)
	}
	isTried := p.CountLatest(nil)-countStrandedLatest(p) >= demand.target.MaxLatest
	if isTried && demand.canAwaitTrial(p) {
		return latest, false
	}
	if isTried || demand.lacksStable(p) && canCreateStable(p) {
		return p.Fallback().Number, !isInBackoff(p, p.Fallback().Number)
	}
	return latest, !isInBackoff(p, latest)
}

// canAwaitTrial reports whether max_unavailable covers all that the pool lacks. The rollout would remove a stable droplet that filled the
// gap or the surge.
func (demand Demand) canAwaitTrial(p *draft.Pool) bool {
	return demand.allowedMissing(p) > 0 && !demand.lacksStable(p)
}

// allowedMissing returns how many droplets a rollout may leave unavailable.
func (demand Demand) allowedMissing(p *draft.Pool) int {
	if !p.IsRolling() {
		return 0
	}
	// No candidate may be left, while the droplets that replaced the last ones are still on trial.
	size := demand.target.Desired(p)
	onTrial := p.CountLatest(func(m *draft.Droplet) bool { return m.Phase == inventory.Serving && !p.IsAvailable(m) })
	replaced := min(onTrial, size-demand.target.MinAvailable(size, p.RolloutPolicy.MaxUnavailable))
	return max(demand.maxUnavailable, replaced, p.Record().Desired-scalein.Required(p.Record()))
}

// canCreateStable reports whether the stable generation is out of backoff, and has a region without an outage.
func canCreateStable(p *draft.Pool) bool {
	stable := p.Fallback()
	isUsable := func(region string) bool { return !p.IsRegionDown(region) }
	return !isInBackoff(p, stable.Number) && slices.ContainsFunc(stable.Template.Regions(), isUsable)
}

// lacksStable reports whether the pool is short of droplets, not counting those on trial or being healed.
func (demand Demand) lacksStable(p *draft.Pool) bool {
	proved := countStrandedLatest(p) - countStranded(p)
	for _, m := range p.Droplets() {
		if m.IsStaying() && !p.IsLatest(m) {
			proved++
		}
	}
	for _, c := range demand.candidates {
		if !isVoluntary(c.Reason) && c.IsStaying() && !p.IsLatest(c.Droplet) {
			proved--
		}
	}
	if p.IsRolling() {
		// The rollout would remove a stable droplet that was added in their place.
		proved += p.CountLatest(p.IsAvailable)
	}
	return proved < demand.target.Desired(p)-demand.allowedMissing(p)
}

// isReleaseStopped reports whether droplets of the latest template could neither start, nor run or await a release command.
func isReleaseStopped(p *draft.Pool) bool { return !release.MayCreateLatest(p.View.State, p.Record()) }

// isInBackoff reports whether failures delay the creates of one generation.
func isInBackoff(p *draft.Pool, generation int64) bool {
	pool := p.Record()
	if isReleaseStopped(p) && (p.Fallback() == nil || generation != p.Fallback().Number) {
		return true
	}
	if p.IsAbandoned(generation) && pool.IsFailing(p.Rollout().Generation) { // the pool's backoff is the other generation's
		return true
	}
	return !p.IsBackoffPoolWide() && pool.IsFailing(generation) && (!pool.Stopped.IsZero() || p.View.Now.Before(pool.RetryAt))
}
