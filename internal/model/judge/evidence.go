package judge

import (
	"time"

	"github.com/doproxy/doproxy/internal/model/probing"
	"github.com/doproxy/doproxy/internal/model/verdict"
	"github.com/doproxy/doproxy/inventory"
)

// Evidence is what is known about a change. Clients' requests and probes stay apart, because a home page that works says nothing about
// the paths that clients use.
type Evidence struct {
	// Began is when the new side began to serve, or to be probed if it gets no clients.
	Began    time.Time
	New, Old Side
	Before   Before
	Probes   probing.Evidence
	// IsProbing means that the new side's first probe has no result yet, and will have one.
	IsProbing bool
	// AnalysisFailure is why canary analysis has failed the new side, or "".
	AnalysisFailure string
	// Rollback is what the clients of both releases last got, also before the change. It is nil unless the change is a rollback.
	Rollback *inventory.RolloutErrors
}

// Side is what the clients of one side have got since the change began. It is empty for a side without clients.
type Side struct {
	Clients verdict.Window
	// Neutral is how many of them got a response that shows nothing: a 4xx, one of the health path, or a stale one.
	Neutral int64
	// Stale is how many of those are errors for a page of another release.
	Stale int64
	// Open requests await their response. Abandoned ones never got it, because their clients left.
	Open, Abandoned int64
	// FailingPaths are the paths with the most failures, if any are known.
	FailingPaths []string
	// Departures has all requests that have ended. Its failures are those whose clients gave up after a wait, at AbandonedPaths.
	Departures     verdict.Window
	AbandonedPaths []string
}

// served returns how many responses show that the side serves its clients.
func (s Side) served() int64 {
	all := total(s.Clients)
	return max(0, all.Requests-all.Failures-s.Neutral)
}

// Before is what clients got before the change.
type Before struct {
	Clients verdict.Counts
	Open    int64
	// Abandoned is how many of the Clients gave up after a wait.
	Abandoned int64
}

// Rules are the limits of one change.
type Rules struct {
	// MaxErrorRate is the share of requests that the new side may fail.
	MaxErrorRate float64
	// IsLimitBinding means that MaxErrorRate alone decides for the role Instead, unless a request failed before the change. Otherwise a
	// quiet time before it could never show that the change is to blame. It also applies to bursts, open requests and probes.
	IsLimitBinding bool
	// MaxAbandonRate is a lower limit for a new side whose clients give up clearly more often than those of the old one, or 0.
	MaxAbandonRate float64
	// HasChecks means that the probes are the pool's declared checks. Otherwise they are its default check.
	HasChecks bool
	Role      Role
	// IsRepair means that the change is meant to end failures, as a rollback is. It is then Down even if it fails as before.
	IsRepair bool
	Names    Names

	// The durations count from Evidence.Began.

	// MinTime is how long every result but a failure waits.
	MinTime time.Duration
	// ReadyTime is how long failing probes only postpone the result, because the application may still be starting.
	ReadyTime time.Duration
	// FirstClientTime is how long the result waits for a client of the new side while the old side has some, or for its tabs.
	FirstClientTime time.Duration
	// HangTime is how long requests that hang take to become failures, and so how long a side with mostly open requests postpones
	// the result.
	HangTime time.Duration
	// Patience is how long a sample that is too small postpones the result.
	Patience time.Duration
}

// Names say in a message where requests went, such as "on the new droplets" and "on the old ones".
type Names struct{ New, Old string }

// Role is how the two sides of a change share its clients, and so what a failure is compared with.
type Role int

// The roles.
const (
	// Beside means that both sides get clients.
	Beside Role = iota
	// Instead means that only the new side gets clients, so they are compared with the time before. The old side may still get probes.
	Instead
	// Ahead means that only the old side gets clients, so probes decide.
	Ahead
	// Reported means that the change is never held or undone, as for a rollback.
	Reported
)
