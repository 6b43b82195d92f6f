package capacity

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"github.com/doproxy/doproxy/fleet/internal/draft"
	"github.com/doproxy/doproxy/fleet/internal/health"
	"github.com/doproxy/doproxy/fleet/internal/observe"
	"github.com/doproxy/doproxy/fleet/internal/text"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/scalein"
)

// isVoluntary reports whether a reason replaces a working droplet at an operator's request.
func isVoluntary(reason inventory.DropletReason) bool {
	return reason == inventory.ReasonOutdated || reason == inventory.ReasonMisplaced || reason == inventory.ReasonExpired
}

// surgeLimits returns how far the pool may exceed or fall short of its size during replacements.
func (demand Demand) surgeLimits(p *draft.Pool, status health.Status) (surge, maxUnavailable int) {
	size, policy := demand.target.Desired(p), &p.RolloutPolicy
	if slices.ContainsFunc(demand.candidates, func(c draft.Candidate) bool { return !isVoluntary(c.Reason) }) {
		surge = max(health.MaxConcurrent(size), status.Proofs)
		if p.IsReleaseFailed() && p.Fallback() != nil { // it is repaired as fast as it was rolled out
			surge = max(surge, policy.MaxSurge.Of(size))
		}
	}
	if slices.ContainsFunc(demand.candidates, func(c draft.Candidate) bool { return isVoluntary(c.Reason) }) {
		step := policy.MaxSurge.Of(size)
		if demand.target.ResizeFrom > 0 {
			step = min(step, p.Record().Desired-demand.target.Updated)
		}
		maxUnavailable = size - demand.target.MinAvailable(size, policy.MaxUnavailable)
		if policy.MaxUnavailable.Of(size) == 0 {
			step = max(1, step)
		}
		surge = max(surge, step, restoredSurge(p, size))
	}
	return min(surge, len(demand.candidates)), maxUnavailable
}

// sortCandidates orders the candidates: booting droplets, which serve no traffic, then unhealthy ones, then the rest by their release.
func sortCandidates(p *draft.Pool, candidates []draft.Candidate) {
	rank := func(c draft.Candidate) int {
		switch {
		case c.Phase == inventory.Booting:
			return 0
		case !isVoluntary(c.Reason):
			return 1
		case !c.UnhealthySince.IsZero():
			return 2
		}
		return 3 + p.Worth(c.Droplet)
	}
	slices.SortFunc(candidates, func(a, b draft.Candidate) int {
		return cmp.Or(rank(a)-rank(b), draft.NewestFirst(b.Record(), a.Record()))
	})
}

// surgeHeadroom returns how many droplets the pool may now have above its desired size.
func (demand Demand) surgeHeadroom(p *draft.Pool) int {
	leaving := 0
	for _, m := range p.Droplets() {
		isReplaced := m.Phase.Leaving() && draft.IsReplacement(m.ReasonType) && !m.IsOutOfService()
		// One that this plan removes is counted in demand.surge, even if the rollout began at the same instant.
		if !m.IsBeingReplaced() && release.DrainsForEarlierRollout(p.Record(), p.Rollout(), m.Droplet) {
			continue
		}
		if isReplaced && !m.IsDropped() && m.State() != observe.Gone && !p.View.IsUndeletable(m.Droplet) {
			leaving++
		}
	}
	return max(0, max(demand.surge, demand.target.Canaries, demand.target.Probes)-leaving)
}

// stopsFirst reports whether an old worker must stop before its replacement starts.
func stopsFirst(p *draft.Pool) bool { return scalein.Required(p.Record()) < p.Record().Desired }

// countStopping counts the workers that may still run, and must not overlap with their replacements.
func countStopping(p *draft.Pool) (n int) {
	for _, m := range p.Droplets() {
		if m.Phase.Leaving() && m.IsBilled() && !m.IsOutOfService() && stopsFirst(p) {
			n++
		}
	}
	return n
}

// proposeReplaced returns the candidates that the pool can spare now.
func (demand Demand) proposeReplaced(p *draft.Pool) (all []draft.Candidate) {
	if len(demand.candidates) == 0 {
		return nil
	}
	available, unavailable, unknown := 0, 0, 0 // unavailable counts only candidates, and includes unknown
	isAvailable := make(map[*draft.Droplet]bool, len(p.Droplets()))
	serving := 0
	for _, m := range p.Droplets() {
		if !m.IsStaying() {
			continue
		}
		if m.Phase == inventory.Serving {
			serving++
		}
		if isAvailable[m] = p.IsAvailable(m); isAvailable[m] {
			available++
		}
	}
	for _, c := range demand.candidates {
		if !isAvailable[c.Droplet] && c.Phase == inventory.Serving {
			unavailable++
			if p.View.Nodes.MayBeUp(c.Record()) {
				unknown++
			}
		}
	}
	desired := demand.target.Desired(p)
	lowestStaying := math.MaxInt
	for _, c := range demand.candidates {
		others := available + unavailable - 1
		if p.View.Nodes.Health(c.Record()) == inventory.Up && isVoluntary(c.Reason) {
			others -= unknown // they may turn out to be down
		}
		switch {
		case c.Phase == inventory.Booting && p.View.Nodes.IsHeld(c.Record()): // it serves despite its restored record
			continue
		case c.Phase == inventory.Booting:
		case len(all) > 0 && 2*(len(all)+1) > serving: // at most half, like the scale-in guard
			return all
		case c.Reason == inventory.ReasonOutdated && isInRotation(p, c.Droplet) && p.Worth(c.Droplet) > lowestStaying:
			continue
		case isAvailable[c.Droplet]:
			if available-1 < desired-demand.maxUnavailable {
				lowestStaying = min(lowestStaying, p.Worth(c.Droplet))
				continue
			}
			available--
		case available < desired-demand.maxUnavailable && (others < desired || p.View.Nodes.MayBeUp(c.Record())):
			continue
		default:
			unavailable--
		}
		all = append(all, c)
	}
	return all
}

// nextReplaced assigns the next candidate without a replacement, or returns nil. A droplet of the stable generation never replaces an
// outdated one.
func (gr *grower) nextReplaced(isStable bool) *draft.Candidate {
	if gr.assigned == nil {
		gr.assigned = map[string]bool{}
		for _, m := range gr.pool.Droplets() {
			if m.IsStaying() {
				gr.assigned[m.Replaces] = true
			}
		}
	}
	var next *draft.Candidate
	for i := range gr.demand.candidates {
		c := &gr.demand.candidates[i]
		if gr.assigned[c.Name] || isStable && c.Reason == inventory.ReasonOutdated {
			continue
		}
		if next == nil || c.Phase.Leaving() && !next.Phase.Leaving() {
			next = c
		}
	}
	if next != nil {
		gr.assigned[next.Name] = true
	}
	return next
}

// linkReplacement records which candidate a new droplet replaces, and why.
func linkReplacement(p *draft.Pool, d *inventory.Droplet, c *draft.Candidate) {
	old := c.Record()
	d.Replaces, d.Replacements = old.Name, slices.Clone(health.RecentReplacements(p.View, old))
	d.IsOnTrial = c.Reason == inventory.ReasonMisplaced || c.Reason == inventory.ReasonExpired
	switch {
	case c.Reason == inventory.ReasonMisplaced:
		d.Cause = p.Record().Rebalance.Cause
	case c.Reason == inventory.ReasonExpired:
		d.Cause = &inventory.Cause{Identity: inventory.CauseMaxAge}
	case !isVoluntary(c.Reason):
		d.Replacements = append(d.Replacements, p.View.Now)
		d.Cause = &inventory.Cause{Identity: inventory.CauseHealing}
	}
}

// reportHealing reports the unhealthy droplets that are being replaced.
func (demand Demand) reportHealing(p *draft.Pool, isRecreating bool) {
	var names []string
	for _, c := range demand.candidates {
		if !isVoluntary(c.Reason) {
			names = append(names, c.Name+p.View.Nodes.DescribeCheck(c.Record()))
		}
	}
	if len(names) == 0 {
		return
	}
	slices.Sort(names)
	how := "the old droplet is removed once the new one is serving"
	if isRecreating {
		how = "a limit prevents an extra droplet, so the old one, which serves no traffic, is removed first"
	}
	p.Notes.AddPoolCondition("replaced "+p.Name(), condition.HealingReplacing, p.Name(), fmt.Sprintf("%s %s replaced: %s",
		text.FirstNames(names), text.Plural(len(names), "is being", "are being"), how))
}
