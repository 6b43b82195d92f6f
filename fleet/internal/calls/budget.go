package calls

import (
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/fleet/internal/draft"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory"
)

// listPage is the number of droplets per page of a list.
const listPage = 200

// scarceCalls is the remaining budget below which polling slows down, by a factor of up to maxStretch.
const scarceCalls, maxStretch = 100, 10

// callsLeft returns how many more calls of a class this plan may start.
func (q *Queue) callsLeft(c cloud.Class) int {
	if q.budget == nil {
		return math.MaxInt
	}
	return max(0, q.budget[c].N-q.reserved)
}

// Reserve takes up to n calls of a class from the budget and returns how many it got.
func (q *Queue) Reserve(c cloud.Class, n int, what string) int {
	most := q.callsLeft(c)
	if n > most {
		q.reportBudgetUsed(c, what)
		n = most
	}
	q.reserved += n
	return n
}

// reportBudgetUsed reports an exhausted budget. Otherwise the end of a running call triggers the next plan.
func (q *Queue) reportBudgetUsed(c cloud.Class, what string) {
	a := q.budget[c]
	if a.N > 0 {
		return
	}
	until := timing.Later(a.Until, q.view.Now.Add(time.Second))
	q.notes.WakeAt(until)
	q.notes.AddCondition("budget."+c.String(), budgetType(c), "", "", fmt.Sprintf(
		"%s are delayed until %s: the rest of the account's DigitalOcean API rate limit for this minute or hour is reserved for more "+
			"urgent calls", what, until.UTC().Format(time.RFC3339)))
}

// AdmitWrites keeps the deletes, ownership checks, tag calls and power-ons that may start now. A later plan requests the others again.
func (q *Queue) AdmitWrites(pools []*draft.Pool) {
	q.planBatches(pools)
	q.applyShares()
	q.freeSlots = max(0, q.view.Settings.CallParallel-q.view.API.InFlight)
	if len(q.Gets) > 0 && q.view.API.Gets == 0 && q.freeSlots > 0 && q.view.Settings.CallParallel > 1 { // hanging calls must not starve GETs
		q.freeSlots--
		defer func() { q.freeSlots++ }()
	}
	q.Deletes = longestWaiting(q.Deletes, q.freeSlots, itself, q.lastDelete)
	q.Deletes = q.Deletes[:q.Reserve(cloud.Delete, len(q.Deletes), "deletes")]
	q.freeSlots -= len(q.Deletes)
	q.ownershipChecks = longestWaiting(q.ownershipChecks, q.freeSlots, itself, q.lastGet)
	q.ownershipChecks = q.ownershipChecks[:q.Reserve(cloud.Delete, len(q.ownershipChecks), "deletes")]
	q.freeSlots -= len(q.ownershipChecks)
	q.Adopts = longestWaiting(q.Adopts, q.freeSlots, taggedID, q.lastTag)
	q.Adopts = q.Adopts[:q.Reserve(cloud.Delete, len(q.Adopts), "tags")]
	q.freeSlots -= len(q.Adopts)
	q.PowerOns = longestWaiting(q.PowerOns, q.freeSlots, itself, q.view.PoweredOnAt)
	q.PowerOns = q.PowerOns[:q.Reserve(cloud.Create, len(q.PowerOns), "powering on droplets")]
	q.freeSlots -= len(q.PowerOns)
}

// limitReads keeps the lists and GETs that the remaining budget allows.
func (q *Queue) limitReads() {
	// Reads that a pending change waits for may use the budget of creates.
	class := cloud.Poll
	if (q.notes.AwaitsList || len(q.notes.Awaited) > 0) && q.callsLeft(class) == 0 {
		class = cloud.Create
	}
	if q.List {
		q.List = q.callsLeft(class) > 0
		q.Reserve(class, q.listPages(), "lists")
	}
	q.Gets = slices.DeleteFunc(q.Gets, func(id int64) bool {
		return slices.Contains(q.Deletes, id) || slices.Contains(q.ownershipChecks, id)
	})
	q.freeSlots = min(q.freeSlots, q.view.Settings.GetParallel-q.view.API.Gets)
	inShare := q.withinShare(ShareGets, cloud.Poll, len(q.Gets)+len(q.ownershipChecks), 1) - len(q.ownershipChecks)
	q.Gets = longestWaiting(q.Gets, min(q.freeSlots, inShare), itself, q.lastGet)
	q.Gets = q.Gets[:q.Reserve(class, len(q.Gets), "gets")]
	q.Gets = append(q.Gets, q.ownershipChecks...)
	if q.Prices {
		q.Prices = q.Reserve(cloud.Poll, 1, "prices") == 1
	}
	if q.SSHKeys {
		q.SSHKeys = q.Reserve(cloud.Poll, 1, "SSH keys") == 1
	}
}

// stretchInterval lengthens the polling interval when few calls are left.
func (q *Queue) stretchInterval(every time.Duration) time.Duration {
	left := q.callsLeft(cloud.Poll)
	if left >= scarceCalls {
		return every
	}
	return every * time.Duration(min(scarceCalls/max(left, 1), maxStretch))
}

// budgetType returns the type of the condition that says that calls of a class wait.
func budgetType(c cloud.Class) inventory.EventType {
	return inventory.EventType("budget." + c.String())
}
