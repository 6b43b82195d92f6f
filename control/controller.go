package control

import (
	"errors"
	"time"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/inventory"
)

// Controller is a planner, and how it is run. It serves one term of leadership.
type Controller struct {
	// Name is shown in logs and metrics.
	Name string
	// Plan decides what to do next. It is called by one goroutine, which also gives it
	// the outcomes of its calls, between two plans.
	Plan func(View) Plan
	// IsUnused says that a state has nothing for the controller, as when its feature is off. Once a plan has reported on such a state,
	// others like it bring no pass. Nil is that every change brings one.
	IsUnused func(*inventory.State) bool
	// CallTimeout bounds a call that has no Timeout of its own.
	CallTimeout time.Duration
	// MinInterval is the least time between two passes; the first change of a pool or droplet after a quiet
	// time is acted on at once.
	MinInterval time.Duration
	// RetryMin and RetryMax bound the pause after a write that failed: RetryMin after the
	// first, doubled with each more in a row.
	RetryMin, RetryMax time.Duration
	// ConditionMemory is how long a condition may be missing from the plans and count as
	// the same when it is back. A controller needs it whose plans do not know of a failure
	// while the call that failed is repeated.
	ConditionMemory time.Duration
	// Verifies says that the controller compares the inventory with the cloud. An
	// inventory.Verify is done when each such controller has reported its answer.
	Verifies bool
}

func (c Controller) validate() error {
	switch {
	case c.Name == "" || c.Plan == nil:
		return errors.New("control: a controller needs a name and a plan function")
	case c.CallTimeout <= 0 || c.MinInterval <= 0 || c.RetryMin <= 0 || c.RetryMax < c.RetryMin:
		return errors.New("control: controller " + c.Name + " needs a call timeout, a minimum interval and a backoff")
	}
	return nil
}

// View is what a controller plans from, beside what it learned from its calls.
type View struct {
	// Began is when the term began, and Now the present, both by the term's Clock.
	Began, Now time.Time
	// WallAhead is how far the wall clock is ahead of Now, if it was set in the term.
	WallAhead time.Duration
	// State has all that this term has written. It is not to be changed.
	State *inventory.State
	// Budget is what the account lets each class of calls do now; nil is no bound.
	Budget *cloud.Allowances
	// Shares says what each Call.Share has left of that.
	Shares *Shares
}

// Plan is what to do next. All of it is safe to do in part.
type Plan struct {
	// Calls depend on no write of this plan.
	Calls []Call
	// Groups are committed one after the other.
	Groups []Group
	// Next is when to plan again though nothing has happened; zero is never.
	Next time.Time
	// Report is what people are to know. Without it the last one stands.
	Report *Report
}

// Group is one transaction, and what follows once it is committed.
type Group struct {
	Writes inventory.Txn
	Events []inventory.Event // their time is filled in
	Calls  []Call
}

// Report is a controller's part of the leader's report; see inventory.Report.
type Report struct {
	// Conditions are all that stand now.
	Conditions []inventory.Condition
	// Waits are those of the rollouts and shifts in progress.
	Waits []inventory.Wait
	// CloudError is why the controller cannot see what the cloud has; empty when it can.
	CloudError string
	// Incomplete says that conditions may be missing, since the cloud was not listed yet
	// in this term. The leader's first report waits for that, though not for long.
	Incomplete bool
	// Usage of the limits, without that of the API, and what is known of sizes. Nil is unknown:
	// what was reported before stands.
	Usage *inventory.Usage
	Sizes *inventory.Sizes
	// Unrecorded are the droplets of Usage that have no record.
	Unrecorded []inventory.UnrecordedDroplet
	// Verified is the id of an inventory.Verify that this plan answers, and Differences
	// are what it found.
	Verified    string
	Differences []inventory.Difference
}
