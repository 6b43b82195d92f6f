package capacity

import (
	"slices"

	"github.com/doproxy/doproxy/fleet/internal/draft"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/internal/model/serving"
	"github.com/doproxy/doproxy/internal/model/verdict"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/scalein"
)

// proposeHarmful returns the rejected droplets that clients are better off without, although the pool is then below its size. One that
// fails most of its requests leaves if any other works. One of a release that fails fewer leaves if that at most doubles the others' load.
func (demand Demand) proposeHarmful(p *draft.Pool) (all []draft.Candidate) {
	if !demand.mayRemoveHarmful(p) {
		return nil
	}
	rejected := slices.DeleteFunc(slices.Clone(p.Droplets()), func(m *draft.Droplet) bool { return !isRemovableReject(p, m) })
	if len(rejected) == 0 {
		return nil
	}
	working := countAccepted(p)
	if working == 0 {
		return nil
	}

	inRotation := countInRotation(p)
	canCarryLoad := 2*working >= inRotation
	for _, m := range rejected {
		if scalein.IsBulk(len(all)+1, inRotation) { // the next plan removes the rest
			break
		}
		failsSome := release.FailedItsClients(p.View.State, m.Droplet)
		if failsMostRequests(p, m) || (failsSome && canCarryLoad) {
			all = append(all, draft.Candidate{Droplet: m, Reason: inventory.ReasonOutdated, Text: rejectedText})
		}
	}
	return all
}

// proposeStopped returns the new droplets that are removed to see whether that ends an outage.
func (demand Demand) proposeStopped(p *draft.Pool) (all []draft.Candidate) {
	if !demand.target.StopsNew || !CanReplace(p) {
		return nil
	}
	for _, m := range p.Droplets() {
		if m.IsStaying() && !m.Protected && release.IsNew(p.View.State, p.Rollout(), m.Droplet) {
			all = append(all, draft.Candidate{Droplet: m, Reason: inventory.ReasonOutdated, Text: "removed to see whether the outage ends"})
		}
	}
	return all
}

// mayRemoveHarmful reports whether a web pool would fill the places of rejected droplets with another release.
func (demand Demand) mayRemoveHarmful(p *draft.Pool) bool {
	if p.Record().Worker || !release.IsInProgress(p.Rollout()) {
		return false
	}
	hasFloor := p.Record().RolloutWithDefaults().MaxUnavailable.N > 0
	if demand.target.Unattainable > 0 && hasFloor { // a limit keeps it short already
		return false
	}
	buysRejected := p.IsReleaseFailed() && demand.target.Fallback == nil
	return CanReplace(p) && !buysRejected
}

func isRemovableReject(p *draft.Pool, m *draft.Droplet) bool {
	if !isInRotation(p, m) || !p.IsRejected(m) {
		return false
	}
	return p.MayBeReplaced(m) && !draft.IsOfTemplate(m.Droplet, p.GrowthVariants())
}

// failsMostRequests is serving.IsFailing by the nodes' reports alone. That is also true of any release that was rolled back.
func failsMostRequests(p *draft.Pool, m *draft.Droplet) bool {
	return slices.ContainsFunc(p.View.Nodes.Running, func(n *inventory.Node) bool { return slices.Contains(n.FailingDroplets, m.Name) })
}

// countAccepted counts the droplets that are not rejected, and have served for so long that the nodes would have reported their failures.
func countAccepted(p *draft.Pool) (n int) {
	for _, m := range p.Droplets() {
		if !isInRotation(p, m) || p.IsRejected(m) {
			continue
		}
		reported := p.View.RecordedTime(m.Since).Add(2 * verdict.Gross.Span)
		if !serving.IsFailing(p.View.State, m.Droplet) && !p.Notes.WaitUntil(reported) {
			n++
		}
	}
	return n
}
