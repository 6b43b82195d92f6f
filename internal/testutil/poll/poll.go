// Package poll lets a test wait for a condition that has no event to wait on.
package poll

import (
	"errors"
	"testing"
	"time"
)

// Pace says how a package's tests poll. They usually keep one of its methods in a variable named eventually.
type Pace struct {
	// Interval is the pause between two checks.
	Interval time.Duration
	// Timeout ends the wait. A check that starts after it is the last.
	Timeout time.Duration
	// IsCostly is for checks that start programs. It extends a pause to nine times the check's duration, up to a second.
	IsCostly bool
}

// Eventually waits until check returns nil. After the timeout, it ends the test with the last error.
func (p Pace) Eventually(tb testing.TB, what string, check func() error) {
	tb.Helper()
	deadline := time.Now().Add(p.Timeout)
	for {
		began := time.Now()
		err := check()
		if err == nil {
			return
		}
		if began.After(deadline) {
			tb.Fatalf("%s: %v", what, err)
		}
		time.Sleep(p.pauseAfter(time.Since(began)))
	}
}

// Until is Eventually for a condition that gives no reason.
func (p Pace) Until(tb testing.TB, what string, holds func() bool) {
	tb.Helper()
	p.Eventually(tb, what, func() error {
		if holds() {
			return nil
		}
		return errors.New("timed out")
	})
}

func (p Pace) pauseAfter(check time.Duration) time.Duration {
	if !p.IsCostly {
		return p.Interval
	}
	return max(p.Interval, min(9*check, time.Second))
}
