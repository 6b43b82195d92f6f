package rollout

import (
	"slices"

	"github.com/doproxy/doproxy/fleet/internal/draft"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
)

// ProposeOutdated returns the droplets that the rollout replaces.
func (t Target) ProposeOutdated(p *draft.Pool) (all []draft.Candidate) {
	if !release.IsInProgress(p.Rollout()) {
		return nil
	}
	names := release.Outdated(observation(p), t.Target)
	for _, m := range p.Droplets() {
		if _, isOutdated := slices.BinarySearch(names, m.Name); isOutdated && isReplaceable(p, m) {
			all = append(all, draft.Candidate{Droplet: m, Reason: inventory.ReasonOutdated, Text: "replaced by a droplet with the current template"})
		}
	}
	return all
}

// isReplaceable is MayBeReplaced, and also true of a droplet that serves clients again while its region's outage has yet to end.
func isReplaceable(p *draft.Pool, m *draft.Droplet) bool {
	if p.MayBeReplaced(m) {
		return true
	}
	if !m.IsEstablished() || m.Protected {
		return false
	}
	outage := p.OutageOf(m.Region)
	isBack := outage != nil && !outage.BackSince.IsZero()
	return isBack && m.Phase == inventory.Serving && m.UnhealthySince.IsZero()
}

// SpareOld drops the working old droplets from the candidates for removal, while the release state machine still needs them. It needs no
// more than the pool's size, so a scale-in proceeds.
func SpareOld(p *draft.Pool, candidates []draft.Candidate) (rest []draft.Candidate) {
	if !p.Permit().KeepsOld || p.Record().Desired == 0 {
		return candidates
	}
	excess := -max(p.Record().Desired, p.View.State.StableDesired(p.Record()))
	for _, m := range p.Droplets() {
		if m.IsStaying() && isWorkingOld(p, m) {
			excess++
		}
	}

	for _, c := range candidates {
		isForRollout := c.Reason == inventory.ReasonOutdated || c.Reason == inventory.ReasonSurplus
		freesRoom := c.Reason == inventory.ReasonSurplus || p.Permit().StopsSurge // the pool's source may need it
		switch {
		case !isWorkingOld(p, c.Droplet):
			rest = append(rest, c)
		case !isForRollout:
			rest = append(rest, c)
			excess--
		case freesRoom && excess > 0:
			c.Text = "scaled in" // nothing has replaced it
			rest = append(rest, c)
			excess--
		}
	}
	return rest
}

func isWorkingOld(p *draft.Pool, m *draft.Droplet) bool {
	return m.Phase == inventory.Serving && !p.View.Nodes.WasDown(m.Droplet) && !p.IsRejected(m) && !p.IsLatest(m)
}
