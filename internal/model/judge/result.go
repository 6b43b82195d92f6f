package judge

import (
	"time"

	"github.com/doproxy/doproxy/inventory"
)

// Verdict is the answer about a change.
type Verdict int

// The verdicts.
const (
	Unverified Verdict = iota // waiting would not tell more
	Pending                   // evidence that may decide is on its way
	Verified                  // the new side works
	Bad                       // it fails, and the old side does not
	Outage                    // both sides have begun to fail
)

// String returns the verdict in lower case.
func (v Verdict) String() string {
	return [...]string{"unverified", "pending", "verified", "bad", "outage"}[v]
}

// Failing says how the new side of an Unverified change is known to fail.
type Failing int

// The degrees of failure.
const (
	NotFailing Failing = iota // nothing shows that it does, or it fails under half of its requests and no more than before
	Worse                     // it fails enough requests to page, and more than before
	StillDown                 // most of its requests or probes fail, as they did before
	Down                      // they did not fail before, or a rollback was to end that
	Regressed                 // it is a rollback, and fails clearly more than the release that it replaced
)

// Result is a verdict with its reason. Programs decide by its other members, never by Message.
type Result struct {
	Verdict Verdict
	// Basis is the evidence that has decided, or "" if there is none.
	Basis inventory.Basis
	// Message has the counts and the failing paths. For Pending, it says what the wait is for, and continues "waiting for ...".
	Message string
	// Until is when a Pending result ends at the latest. It is zero while only a probe's own timeout bounds the wait.
	Until   time.Time
	Failing Failing
	// IsOldBroken means that the old side fails nearly every request.
	IsOldBroken bool
}
