package calls

import (
	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/control"
	"github.com/doproxy/doproxy/fleet/internal/draft"
	"github.com/doproxy/doproxy/fleet/internal/observe"
)

// Queue collects the calls that stages request. The budget is spent in order of urgency: AdmitWrites, then Reserve for creates, then
// AdmitReads. After that the exported fields hold the calls to start; see fleet.Decision.
type Queue struct {
	Gets, Deletes, PowerOns []int64
	Adopts                  []cloud.AdoptRequest
	BatchSteps              []BatchStep
	List, Prices, SSHKeys   bool
	// Groups are the transactions of delete batches.
	Groups []draft.Group

	view   *observe.View
	notes  *draft.Notes
	budget *cloud.Allowances
	shares *control.Shares

	ownershipChecks []int64 // GETs that deletes wait for
	reserved        int     // calls taken from the budget
	freeSlots       int     // of Settings.CallParallel
}

// NewQueue returns an empty queue. A nil budget or nil shares impose no limit.
func NewQueue(view *observe.View, notes *draft.Notes, budget *cloud.Allowances, shares *control.Shares) *Queue {
	return &Queue{view: view, notes: notes, budget: budget, shares: shares}
}

// PowerOn requests that droplets be powered on.
func (q *Queue) PowerOn(ids []int64) { q.PowerOns = append(q.PowerOns, ids...) }

// AdmitReads adds the polls that are due, and keeps the reads that the remaining budget allows.
func (q *Queue) AdmitReads(pools []*draft.Pool) {
	q.pollAwaited()
	q.scheduleList()
	q.schedulePrices(pools)
	q.scheduleSSHKeys(pools)
	q.limitReads()
}
