package rollout

import (
	"slices"

	"github.com/doproxy/doproxy/fleet/internal/draft"
	"github.com/doproxy/doproxy/fleet/internal/observe"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
)

// Target is what package release requires of a pool's size and composition. The zero value requires nothing.
type Target struct{ release.Target }

// Desired returns how many droplets the pool needs now.
func (t Target) Desired(p *draft.Pool) int { return t.Size(p.Record()) }

// Size is Target.Desired for the stages before Evaluate.
func Size(p *draft.Pool) int {
	if !release.IsInProgress(p.Rollout()) {
		return p.Record().Desired
	}
	return release.TargetOf(observation(p)).Size(p.Record())
}

// NeedsAllDroplets reports whether a pool's rollout has yet to replace or judge droplets, or may be reopened.
func NeedsAllDroplets(st *inventory.State, p *inventory.Pool) bool {
	return !release.IsRolledOut(st.Rollouts.Get(p.Name)) || release.HasCollapsed(st, p)
}

// NextGeneration returns the generation of new droplets that are not on trial.
func NextGeneration(p *draft.Pool) int64 {
	if p.Rollout() == nil {
		return 0
	}
	if stable := release.TargetOf(observation(p)).Fallback; stable != nil {
		return stable.Number
	}
	return p.Rollout().Generation
}

// assignQueued gives the droplets that have only a name the generations that the target asks for.
func (t Target) assignQueued(p *draft.Proposal, stable int64) {
	latest := p.Rollout().Generation
	queued := slices.DeleteFunc(slices.Clone(p.Droplets()), func(m *draft.Droplet) bool {
		return !m.IsStaying() || m.State() != observe.Queued
	})
	for _, m := range queued {
		if isSuperseded := m.Generation > stable && m.Generation != latest; isSuperseded {
			p.Edit(m).Generation = latest
		}
	}
	if t.Fallback == nil {
		return
	}

	excess := p.CountLatest(nil) - t.MaxLatest
	if t.PrefersLatest { // the names would otherwise hold the surge that the trial needs
		others := slices.DeleteFunc(slices.Clone(queued), p.IsLatest)
		setGeneration(p, others, -excess, latest)
	}
	onTrial := slices.DeleteFunc(queued, func(m *draft.Droplet) bool { return !p.IsLatest(m) })
	slices.Reverse(onTrial)
	setGeneration(p, onTrial, excess, stable)
}

// setGeneration changes the first n droplets, or none if n is negative.
func setGeneration(p *draft.Proposal, droplets []*draft.Droplet, n int, generation int64) {
	for _, m := range droplets[:max(0, min(n, len(droplets)))] {
		p.Edit(m).Generation = generation
	}
}
