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

// Failing says how badly the new side of an Unverified change fails.
type Failing int

// The degrees of failure.
const (
	NotFailing Failing = iota // nothing shows that it does
	AsBefore                  // many of its requests fail, but nothing shows that the change is to blame
	Worse                     // it fails clearly more than the old side, and less than the limit
	Down                      // most of its requests fail, which they did not before, or which a rollback was to end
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
