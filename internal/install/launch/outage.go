package launch

import (
	"context"
	"errors"
	"time"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/control"
)

const (
	// createAttempts is low, because each failed create is followed by a wait for a droplet that it may have created.
	createAttempts = 3
	// deleteAttempts take about a minute with their backoff.
	deleteAttempts = 7
	// longestBackoff is in poll intervals.
	longestBackoff = 30
)

// attempts follows a call to DigitalOcean that a loop repeats.
type attempts struct {
	in     *invocation
	streak control.Streak
}

// record adds the outcome of an attempt, and shows the first failure. A call that an interrupt has ended says nothing about the API.
func (a *attempts) record(ctx context.Context, err error, sent time.Time) {
	if ctx.Err() != nil {
		return
	}
	a.streak.Record(err, sent, time.Now())
	if cloud.IsFailure(err) && !a.streak.IsLasting() {
		a.in.notify(explain(err) + " (retrying)")
	}
}

// pause waits before the next attempt: for one poll interval, or longer if the call keeps failing.
func (a *attempts) pause(ctx context.Context) error {
	wait := a.in.poll
	if at := a.streak.RetryAt(a.in.poll, longestBackoff*a.in.poll); !at.IsZero() {
		wait = time.Until(at)
	}
	return a.explainInterrupt(sleep(ctx, wait))
}

// explainInterrupt adds DigitalOcean's last failure to the error of an interrupt. It returns other errors as they are.
func (a *attempts) explainInterrupt(err error) error {
	if a.streak.Failures == 0 || !errors.Is(err, context.Canceled) {
		return err
	}
	return interruptedError{a.streak.Err()}
}

// giveUp returns the error that ends the attempts, given that of the last one.
func (a *attempts) giveUp(last error) error {
	if !a.streak.IsLasting() {
		return last
	}
	return exhaustedError{a.streak.Err()}
}

// exhaustedError is the failure of a call that has had all its attempts, so that an enclosing loop does not repeat them.
type exhaustedError struct{ error }

func (e exhaustedError) Unwrap() error { return e.error }

func isExhausted(err error) bool { return errors.As(err, new(exhaustedError)) }

// interruptedError is a context.Canceled that came while a call kept failing.
type interruptedError struct{ last error }

func (e interruptedError) Error() string { return "interrupted while retrying: " + e.last.Error() }

func (interruptedError) Unwrap() error { return context.Canceled }
