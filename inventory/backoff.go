package inventory

import (
	"context"
	"math/rand/v2"
	"time"
)

// Backoff spaces retries: the wait doubles from Min to Max, and half of it is
// chance, so that many clients of one store do not come back together.
type Backoff struct {
	Min, Max time.Duration
	next     time.Duration
}

// Reset says that it worked: the next wait is about Min again.
func (b *Backoff) Reset() { b.next = 0 }

// Wait waits, at most until ctx ends; it then returns ctx's error.
func (b *Backoff) Wait(ctx context.Context) error { return b.WaitOr(ctx, nil) }

// WaitOr is Wait that a value from wake ends early: there is a reason to try now,
// and the next wait is about Min again.
func (b *Backoff) WaitOr(ctx context.Context, wake <-chan struct{}) error {
	b.next = min(max(b.next*2, b.Min), b.Max)
	// The clock's nanoseconds keep nodes apart, and are the same in each run of a test in simulated time.
	jitter := rand.New(rand.NewPCG(uint64(time.Now().UnixNano()), 0)).Int64N(int64(b.next/2 + 1))
	timer := time.NewTimer(b.next/2 + time.Duration(jitter))
	defer timer.Stop()
	select {
	case <-timer.C:
		return nil
	case <-wake:
		b.Reset()
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
