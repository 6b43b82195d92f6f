package control

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/inventory"
)

// Streak is the consecutive failures of one kind of call. A single unknown outcome is normal, but a repeated one is a known failure. The
// zero value has none.
type Streak struct {
	Failures int
	Last     error     // with DigitalOcean's status and message, if it responded
	Ended    time.Time // when that call ended
}

// Record adds the outcome of a call. Concurrent calls count as one attempt. Any definite response ends the streak, except
// the rate limit, which says nothing about the call.
func (s *Streak) Record(err error, sent, ended time.Time) {
	if errors.Is(err, cloud.ErrThrottled) || errors.Is(err, ErrNotSent) {
		return
	}
	if !cloud.IsFailure(err) {
		*s = Streak{}
		return
	}

	if isRetry := sent.After(s.Ended); isRetry {
		s.Failures++
	}
	s.Last = err
	s.Ended = ended
}

// IsLasting reports whether a retry has failed too, so that the operator must be told.
func (s Streak) IsLasting() bool { return s.Failures >= 2 }

// RetryAt returns when to call again, or zero if nothing has failed.
func (s Streak) RetryAt(shortest, longest time.Duration) time.Time {
	if s.Failures == 0 {
		return time.Time{}
	}
	return s.Ended.Add(Backoff(s.Failures, shortest, longest))
}

// Err returns the last error with the number of attempts, or nil if nothing has failed.
func (s Streak) Err() error {
	if !s.IsLasting() {
		return s.Last
	}
	return fmt.Errorf("%d attempts failed, most recently: %w", s.Failures, s.Last)
}

// Condition describes a lasting streak of a kind of call, such as "create droplets".
func (s Streak) Condition(t inventory.EventType, kind string) inventory.Condition {
	return inventory.Condition{
		Key: string(t) + " " + kind, Type: t,
		Message: "calls to DigitalOcean fail, and are retried: " + strings.TrimSuffix(s.Err().Error(), "."),
		Fix:     cloud.StatusPageFix,
	}
}
