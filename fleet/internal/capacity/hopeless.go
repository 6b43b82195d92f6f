package capacity

import (
	"math"
	"slices"

	"github.com/doproxy/doproxy/fleet/internal/draft"
	"github.com/doproxy/doproxy/inventory"
)

// Droplets that are down together with their region or most of their pool are kept, because they may return. The rules here keep that
// from blocking a rollout, or from keeping a pool down at a limit.

// proposeHopeless returns the droplets that are down on every node, and not worth waiting for.
func (demand Demand) proposeHopeless(p *draft.Pool, usage *Usage) []draft.Candidate {
	if (len(p.Record().Outages) == 0 && !p.IsRolling()) || !CanReplace(p) || p.Permit().StopsSurge {
		return nil
	}
	stranded, outdated := hopelessDroplets(p)
	if len(stranded)+len(outdated) == 0 {
		return nil
	}

	available := p.CountLatest(p.IsAvailable)
	working := countWorking(p)
	needsRoom := working < demand.target.Desired(p) && demand.isFull(p, usage)
	switch {
	case len(outdated) > 0 && available >= demand.target.Desired(p): // they would be replaced on their return
		return outdated
	case len(outdated) > 0 && needsRoom && (available > 0 || working == 0):
		return outdated[:1]
	case len(stranded) > 0 && needsRoom && working == 0 && countStranded(p) > 0:
		return stranded[:1]
	}
	return nil
}

// hopelessDroplets returns those in a failed region, and those that the rollout would replace. A droplet may be both.
func hopelessDroplets(p *draft.Pool) (stranded, outdated []draft.Candidate) {
	for _, m := range p.Droplets() {
		if !isHopeless(p, m) {
			continue
		}
		if isStranded(p, m) {
			const why = "unreachable, and a limit leaves no other room"
			stranded = append(stranded, draft.Candidate{Droplet: m, Reason: inventory.ReasonDown, Text: why})
		}
		if p.IsRolling() && p.Rollout().IsOutdated(m.Droplet, p.TemplateHashes()) {
			outdated = append(outdated, draft.Candidate{Droplet: m, Reason: inventory.ReasonOutdated, Text: "down, and outdated"})
		}
	}
	return stranded, outdated
}

func isHopeless(p *draft.Pool, m *draft.Droplet) bool {
	if !m.IsEstablished() || m.Protected {
		return false
	}
	isDown := (m.Phase == inventory.Serving && p.View.Nodes.IsDown(m.Droplet)) || (m.Phase == inventory.Booting && isStranded(p, m))
	return isDown && p.View.Nodes.CountHealth(m.Droplet, inventory.Up) == 0
}

// countWorking counts the droplets that serve or soon may.
func countWorking(p *draft.Pool) (n int) {
	for _, m := range p.Droplets() {
		if m.IsStaying() && m.IsBilled() && !isHopeless(p, m) {
			n++
		}
	}
	return n
}

// isFull reports whether the removal of a droplet, and nothing else, would let a pool create one.
func (demand Demand) isFull(p *draft.Pool, usage *Usage) bool {
	freesRoom := func(m *draft.Droplet) bool { return m.Phase.Leaving() && m.IsBilled() }
	if slices.ContainsFunc(p.Droplets(), freesRoom) || !mayCreate(p) {
		return false
	}
	creates := headroom{n: math.MaxInt}
	limitCreates(p.View, usage, &creates)

	isPriced := usage.Unpriced == "" || p.View.Limits().CostHourly <= 0
	return creates.n > 0 && isPriced && demand.dropletHeadroom(p, usage, p.Count()).n+usage.kept <= 0
}
