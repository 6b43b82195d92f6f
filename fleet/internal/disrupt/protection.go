package disrupt

import (
	"fmt"
	"slices"

	"github.com/doproxy/doproxy/fleet/internal/draft"
	"github.com/doproxy/doproxy/fleet/internal/observe"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/prose"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/scalein"
)

// reportProtectedSurplus reports that deletion protection keeps a pool above its desired size.
func reportProtectedSurplus(p *draft.Pool, n int) {
	var protected []string
	for _, m := range p.Droplets() {
		if m.Protected && m.IsStaying() && m.Stored() != nil {
			protected = append(protected, m.Name)
		}
	}
	slices.Sort(protected)
	shown := prose.List(protected, 5)
	message := fmt.Sprintf("pool %s is %d above its desired size of %d because these droplets are protected: %s",
		p.Name(), n, p.Record().Desired, shown)
	command := "doproxy droplet unprotect NAME"
	if len(p.View.State.OpenDroplets(p.Record())) > 0 {
		message += "; " + inventory.StrandsText
		command = inventory.CloseCommand(p.Name())
	}
	p.Notes.AddCondition("protected "+p.Name(), condition.FleetHeld, p.Name(), "", message).Fix = fmt.Sprintf(
		"allow deletion with `%s`, or change the desired size with `doproxy scale %s=N`", command, p.Name())
}

// exemptProtected drops the candidates that have deletion protection.
func exemptProtected(p *draft.Pool, candidates []draft.Candidate) []draft.Candidate {
	surplus := 0
	candidates = slices.DeleteFunc(candidates, func(c draft.Candidate) bool {
		switch {
		case !c.Protected:
			return false
		case c.Reason == inventory.ReasonSurplus:
			surplus++
		default:
			p.Notes.ReportProtected(c.Record(), "its deletion was requested")
		}
		return true
	})
	if surplus > 0 {
		reportProtectedSurplus(p, surplus)
	}
	return candidates
}

// exemptReleaseRunner drops the droplet that runs a release command, unless a request names it.
func exemptReleaseRunner(p *draft.Pool, candidates []draft.Candidate) []draft.Candidate {
	runner := p.Record().RunningRelease().Runner
	return slices.DeleteFunc(candidates, func(c draft.Candidate) bool { return c.Name == runner && c.Reason != inventory.ReasonRemoved })
}

// exemptUnchecked drops candidates that were down but whose health is now unknown. It also drops those that a node holds while their
// restored record has no address, since their sessions cannot be reported.
func exemptUnchecked(nodes *observe.Nodes, candidates []draft.Candidate) []draft.Candidate {
	return slices.DeleteFunc(candidates, func(c draft.Candidate) bool {
		d := c.Record()
		return c.Reason == inventory.ReasonDown && nodes.Health(d) == inventory.Unchecked || !observe.HasAddress(d) && nodes.IsHeld(d)
	})
}

// keepLastServing keeps one serving droplet until another is known to be up, unless the pool is scaled to zero or its workers stop
// first. It prefers a healthy one.
func keepLastServing(p *draft.Pool, candidates []draft.Candidate) []draft.Candidate {
	mayServe := func(m *draft.Droplet) bool {
		switch {
		case m.State() != observe.Exists || m.IsDropped():
			return false
		case m.Phase == inventory.Booting: // a restored record, whose server a node may hold
			return p.View.Nodes.IsHeld(m.Droplet)
		}
		mayBeUp := !p.View.Nodes.IsDown(m.Droplet) || p.View.Nodes.CountHealth(m.Droplet, inventory.Up) > 0
		return m.Phase == inventory.Serving && !m.IsEjected() && mayBeUp
	}
	isUp := func(m *draft.Droplet) bool { return mayServe(m) && p.View.Nodes.Health(m.Droplet) == inventory.Up }
	last := -1
	for i, c := range candidates {
		if isUp(c.Droplet) || mayServe(c.Droplet) && (last < 0 || !isUp(candidates[last].Droplet)) {
			last = i
		}
	}
	if last < 0 || scalein.Required(p.Record()) <= 0 || p.Steady() != nil {
		return candidates
	}
	leaves := map[string]bool{}
	for _, c := range candidates {
		leaves[c.Name] = true
	}
	for _, m := range p.Droplets() {
		if !leaves[m.Name] && isUp(m) {
			return candidates
		}
	}
	name := candidates[last].Droplet.Name
	p.Notes.AddCondition("last "+p.Name(), condition.FleetHeld, p.Name(), name, fmt.Sprintf(
		"%s is kept until another droplet of pool %s is serving", name, p.Name())).Fix = lastServingFix(p, candidates[last])
	return slices.Delete(slices.Clone(candidates), last, last+1)
}

func lastServingFix(p *draft.Pool, kept draft.Candidate) string {
	if kept.Reason != inventory.ReasonRemoved && release.CannotDeploy(p.Record(), p.Record().Desired) {
		return release.SurgeAdvice
	}
	return fmt.Sprintf("to remove all droplets, run `doproxy scale %s=0`", p.Name())
}

// keepLastReachable keeps a droplet for each node on which all the remaining ones are down. See capacity.ReuseLast.
func keepLastReachable(p *draft.Pool, candidates []draft.Candidate) []draft.Candidate {
	if p.Record().Desired <= 0 || p.Steady() != nil {
		return candidates
	}
	isCandidate := map[*draft.Droplet]bool{}
	for _, c := range candidates {
		isCandidate[c.Droplet] = true
	}
	remaining := slices.DeleteFunc(slices.Clone(p.Droplets()), func(m *draft.Droplet) bool { return isCandidate[m] })
	for _, node := range p.View.Nodes.Running {
		if !draft.IsDownOn(node, remaining) {
			continue
		}
		for i, c := range slices.Backward(candidates) {
			if c.IsInRotation() && node.Health(c.Record()).Health != inventory.Down {
				message := fmt.Sprintf("%s is kept because the remaining droplets of pool %s are down on %s", c.Name, p.Name(), node.Name)
				fix := "see `doproxy droplet list` for health check results"
				p.Notes.AddCondition("last "+p.Name(), condition.FleetHeld, p.Name(), c.Name, message).Fix = fix
				remaining, candidates = append(remaining, c.Droplet), slices.Delete(candidates, i, i+1)
				break
			}
		}
	}
	return candidates
}

// awaitFirstChecks keeps a droplet for each node that has yet to check the remaining ones. That takes one check interval at most, so it
// raises no condition. The node would otherwise hold the droplet itself, and raise its scale-in guard.
func awaitFirstChecks(p *draft.Pool, candidates []draft.Candidate) []draft.Candidate {
	if scalein.Required(p.Record()) <= 0 || p.Steady() != nil {
		return candidates
	}
	isLeaving := map[*draft.Droplet]bool{}
	for _, c := range candidates {
		isLeaving[c.Droplet] = true
	}
	for _, node := range p.View.Nodes.Running {
		isUp := func(m *draft.Droplet) bool { return m.IsInRotation() && node.Health(m.Droplet).Health == inventory.Up }
		hasOther := slices.ContainsFunc(p.Droplets(), func(m *draft.Droplet) bool { return !isLeaving[m] && isUp(m) })
		if hasOther || node.Error != "" { // a node that rejects changes may never check them
			continue
		}
		if i := slices.IndexFunc(candidates, func(c draft.Candidate) bool { return isUp(c.Droplet) }); i >= 0 {
			isLeaving[candidates[i].Droplet] = false
			candidates = slices.Delete(slices.Clone(candidates), i, i+1)
		}
	}
	return candidates
}
