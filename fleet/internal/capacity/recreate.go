package capacity

import (
	"math"
	"slices"

	"github.com/doproxy/doproxy/fleet/internal/draft"
	"github.com/doproxy/doproxy/fleet/internal/health"
	"github.com/doproxy/doproxy/fleet/internal/observe"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
)

// At a limit there is no room to surge. A droplet that serves no traffic can then be deleted first, while its replacement is queued.

// proposeDead returns the dead droplets to delete before their replacements are created. inProgress of them are already being replaced.
func (demand Demand) proposeDead(p *draft.Pool, inProgress int) (all []draft.Candidate) {
	next := successors(p)
	for _, c := range demand.candidates {
		successor := next[c.Name]
		isWaiting := successor == nil || successor.State() == observe.Queued
		if inProgress+len(all) < health.MaxConcurrent(p.Record().Desired) && isDead(p.View.Nodes, c) && isWaiting {
			all = append(all, c)
		}
	}
	return all
}

// proposeDeadBesideTrial returns a dead droplet to delete first, if a release that has yet to start takes the whole surge.
func (demand Demand) proposeDeadBesideTrial(p *draft.Pool) []draft.Candidate {
	t := demand.target
	switch {
	case t.Probes == 0, t.StopsSurge, release.ServesLatest(p.View.State, p.Rollout()):
		return nil
	case p.Count().Staying < t.Desired(p)+max(demand.surge, t.Probes): // its replacement has room
		return nil
	case countInRotation(p) == 0, createDelay(p) != createNow, isInBackoff(p, t.Fallback.Number): // a stable one might do no better
		return nil
	}
	i := slices.IndexFunc(demand.candidates, func(c draft.Candidate) bool { return isDead(p.View.Nodes, c) })
	if i < 0 {
		return nil
	}
	return []draft.Candidate{demand.candidates[i]}
}

// countDeadReplaced counts the dead droplets that were removed first and have no serving replacement yet.
func countDeadReplaced(p *draft.Pool) (n int) {
	next := successors(p)
	for _, m := range p.Droplets() {
		switch {
		case m.IsDropped() || m.IsKept() || m.State() == observe.Gone || p.View.IsUndeletable(m.Droplet):
		case m.Phase.Leaving():
			if draft.IsReplacement(m.ReasonType) && next[m.Name] == nil {
				n++
			}
		case m.Replaces != "" && m.Phase != inventory.Serving && (m.State() != observe.Queued || !hasStaying(p, m.Replaces)):
			n++
		}
	}
	return n
}

// isDead reports whether a candidate is down on every reporting node.
func isDead(nodes *observe.Nodes, c draft.Candidate) bool {
	return (c.Reason == inventory.ReasonDown || c.Reason == inventory.ReasonOff) && nodes.IsDown(c.Record()) &&
		nodes.CountHealth(c.Record(), inventory.Up) == 0
}

// mayCreate reports whether creates are neither delayed nor failing.
func mayCreate(p *draft.Pool) bool {
	return createDelay(p) == createNow && p.Record().Failures == 0 && p.Record().EarlyDeath == ""
}

// successors returns the replacement droplets by the name of the droplet that each replaces.
func successors(p *draft.Pool) map[string]*draft.Droplet {
	next := map[string]*draft.Droplet{}
	for _, m := range p.Droplets() {
		if m.IsStaying() && m.Replaces != "" {
			next[m.Replaces] = m
		}
	}
	return next
}

func hasStaying(p *draft.Pool, name string) bool {
	for _, m := range p.Droplets() {
		if m.Name == name {
			return m.IsStaying()
		}
	}
	return false
}

// vacated counts the dead droplets that this plan evicts and that have no replacement yet.
func (demand Demand) vacated(p *draft.Pool) (n int) {
	next := successors(p)
	for _, c := range demand.candidates {
		if m := c.Droplet; m.Phase.Leaving() && !isVoluntary(c.Reason) && next[m.Name] == nil {
			n++
		}
	}
	return n
}

// isAtLimit reports whether the droplet or cost limit blocks another droplet, while the hourly create limit does not.
func (demand Demand) isAtLimit(p *draft.Pool, usage *Usage, pools []*draft.Pool) bool {
	creates := headroom{n: math.MaxInt}
	if limitCreates(p.View, usage, &creates); creates.n <= 0 {
		return false
	}
	queued := 0
	for _, other := range pools {
		queued += other.Count().Queued
	}
	room := demand.dropletHeadroom(p, usage, p.Count())
	return room.n+usage.kept <= queued &&
		(room.kind == condition.LimitDroplets || room.kind == condition.LimitCostHourly && usage.Unpriced == "")
}
