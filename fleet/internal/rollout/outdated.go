package rollout

import (
	"slices"

	"github.com/doproxy/doproxy/fleet/internal/draft"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
)

// ProposeOutdated returns the droplets that the rollout replaces. A booting droplet is spared if it has the stable template, which is
// known to work, or was adopted and may already have clients. While nothing serves, it is also spared until it fails its health check.
func (t Target) ProposeOutdated(p *draft.Pool) (all []draft.Candidate) {
	// In a pool that grew from zero, only the new template is known to work once it has proved itself.
	isOvertaken := p.IsRolling() && !servesOld(p) && hasProved(p)
	isEmpty := p.Steady() == nil && !slices.ContainsFunc(p.Droplets(), func(m *draft.Droplet) bool { return m.Phase == inventory.Serving })
	for _, m := range p.Droplets() {
		if !p.MayBeReplaced(m) || !t.isOutdated(p, m.Droplet) || isEmpty && !p.Record().Worker && p.MayServe(m) {
			continue
		}
		if m.Phase == inventory.Serving || !m.Adopted && (!isStable(p, m.Droplet) || isOvertaken && p.View.Nodes.IsDown(m.Droplet)) {
			all = append(all, draft.Candidate{Droplet: m, Reason: inventory.ReasonOutdated, Text: "replaced by a droplet with the current template"})
		}
	}
	return all
}

// isOutdated reports whether the rollout replaces a droplet now. During canary analysis, that applies only to the canaries of
// superseded rollouts.
func (t Target) isOutdated(p *draft.Pool, d *inventory.Droplet) bool {
	if t.Canaries > 0 && p.Rollout().Paused == nil && d.TemplateHash != "" && d.Generation != p.Rollout().Generation {
		stable := p.View.State.Generation(p.Name(), p.Rollout().Stable)
		return stable != nil && !draft.IsOfTemplate(d, p.VariantsOf(stable.Number, &stable.Template))
	}
	return p.IsRolling() && p.Rollout().IsOutdated(d, p.TemplateHashes())
}

// SpareOld drops the working old droplets from the candidates for removal, while the release state machine still needs them. It needs no
// more than the pool's size, so a scale-in proceeds.
func SpareOld(p *draft.Pool, candidates []draft.Candidate) (rest []draft.Candidate) {
	if p.Permit().Removal != release.NotYet || p.Record().Desired == 0 {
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
