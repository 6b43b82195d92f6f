package disrupt

import (
	"fmt"
	"math"
	"slices"

	"github.com/doproxy/doproxy/fleet/internal/draft"
	"github.com/doproxy/doproxy/fleet/internal/observe"
	"github.com/doproxy/doproxy/fleet/internal/text"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
)

// limitRemovals applies limits.leave_percent. Droplets that do not exist are exempt.
func limitRemovals(p *draft.Pool, candidates []draft.Candidate) (admitted []draft.Candidate) {
	budget, _, _ := removalBudget(p)
	for _, c := range candidates {
		if c.IsBilled() {
			if budget == 0 {
				continue
			}
			budget--
		}
		admitted = append(admitted, c)
	}
	return admitted
}

// removalBudget returns how many more removals limits.leave_percent allows, how many are in progress, and the pool's size. A droplet
// that a GET did not find does not enlarge the budget, even while the list is suspect.
func removalBudget(p *draft.Pool) (n, leaving, all int) {
	all = p.Steady().Len()
	for _, m := range p.Droplets() {
		switch {
		case !m.IsBilled(), m.IsOutOfService():
		case m.Phase.Leaving():
			leaving++
			all++
		case p.View.Lookup(m.ID).Result != observe.NotFound:
			all++
		}
	}
	percent := p.View.Limits().LeavePercent
	if percent <= 0 {
		return math.MaxInt, leaving, all
	}
	return max(0, max(1, all*percent/100)-leaving), leaving, all
}

// ReportDeferred reports that limits.leave_percent defers n removals.
func ReportDeferred(p *draft.Pool, n int) {
	if n == 0 {
		return
	}
	_, leaving, all := removalBudget(p)
	p.Notes.AddPoolCondition("limit.leave_percent "+p.Name(), condition.LimitLeavePercent, p.Name(), fmt.Sprintf(
		"%d %s for removal: limits.leave_percent is %d%% and %d of %d %s being removed; the next starts when one is deleted",
		n, text.Plural(n, "droplet is waiting", "droplets are waiting"),
		p.View.Limits().LeavePercent, leaving, all, text.Plural(leaving, "is", "are"))).Fix = text.RaiseLimit
}

// hasRecovered reports whether an outage has ended since the pool's size was set, and so explains its surplus.
func hasRecovered(p *draft.Pool) bool {
	pool := p.Record()
	return slices.ContainsFunc(pool.Outages, func(o inventory.RegionOutage) bool { return pool.DesiredAt.Before(o.EndedAt) })
}

// limitSurplus limits the scale-in after an outage to half of the pool at a time.
func limitSurplus(p *draft.Pool, candidates []draft.Candidate) []draft.Candidate {
	if !hasRecovered(p) {
		return candidates
	}
	staying, leaving := 0, 0
	for _, m := range p.Droplets() {
		switch {
		case m.IsDropped(), m.IsKept():
		case m.Phase.Leaving():
			leaving++
		default:
			staying++
		}
	}
	room := max(1, (staying+leaving)/2) - leaving
	return slices.DeleteFunc(candidates, func(c draft.Candidate) bool {
		if c.Reason != inventory.ReasonSurplus {
			return false
		}
		room--
		return room < 0
	})
}
