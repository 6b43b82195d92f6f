package capacity

import (
	"github.com/doproxy/doproxy/fleet/internal/calls"
	"github.com/doproxy/doproxy/fleet/internal/draft"
	"github.com/doproxy/doproxy/fleet/internal/observe"
)

// Limit describes the limit that blocks a pool's creates. The zero value is none.
type Limit struct {
	Reason, Fix string

	claim claim
}

// Grow proposes the droplets and create calls that a pool lacks, and charges them to usage and to the queue's budget.
func (demand Demand) Grow(pool *draft.Pool, removals Removals, usage *Usage, queue *calls.Queue) (Limit, *draft.Proposal) {
	if pool.IsQuarantined() {
		return Limit{}, nil
	}
	p := pool.Propose()
	demand.candidates = p.Refresh(demand.candidates)
	gr := grower{view: p.View, notes: p.Notes, pool: p, calls: queue, demand: demand, usage: usage, isRecreating: removals.IsRecreating}
	demand.reportHealing(p.Pool, removals.IsRecreating)
	gr.addMissing()
	clearScaleInAllowance(p)
	gr.requestCreates()
	gr.reportFailingCreates()
	assignServerIDs(p)
	if claim := gr.claimKept(); claim.n > 0 {
		return Limit{claim: claim}, p
	}
	gr.reportLimits()
	return Limit{Reason: gr.blocked.headroom.why, Fix: gr.blocked.headroom.fix}, p
}

// grower is one run of Grow.
type grower struct {
	view         *observe.View
	notes        *draft.Notes
	calls        *calls.Queue
	pool         *draft.Proposal
	usage        *Usage
	demand       Demand
	isRecreating bool

	assigned map[string]bool // candidates that have a replacement
	blocked  blocked
}

// blocked counts the droplets that cannot be created yet.
type blocked struct {
	byLimit  int
	headroom headroom // of that limit

	byAccount bool // they wait for the slots of kept droplets

	forVariant    int
	noVariant     string // why no variant is available
	isCostLimited bool   // one would be, without the cost limit
}
