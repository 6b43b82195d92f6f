package txn

import (
	"context"
	"time"

	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/server/internal/apierror"
)

// streamPause is the minimum interval between stream messages. Changes within it are coalesced.
const streamPause = 50 * time.Millisecond

// Follow calls each with the current state and after changes, until it is done or fails, ctx ends, or the node shuts down.
func (s *Store) Follow(ctx context.Context, each func(*inventory.State) (done bool, err error)) error {
	return s.FollowUntil(ctx, func(st *inventory.State) (time.Time, bool, error) {
		done, err := each(st)
		return time.Time{}, done, err
	})
}

// FollowUntil is like Follow, but also calls each at the time that it last returned, unless that is zero.
func (s *Store) FollowUntil(ctx context.Context, each func(*inventory.State) (next time.Time, done bool, err error)) error {
	wake, cancel := s.Mirror.Subscribe()
	defer cancel()
	alarm := time.NewTimer(0)
	defer alarm.Stop()
	alarm.Stop()
	for {
		select {
		case <-wake:
		case <-alarm.C:
		case <-ctx.Done():
			return ctx.Err()
		case <-s.Stopping:
			return apierror.ErrShuttingDown
		}
		next, done, err := each(s.Mirror.State())
		if done || err != nil {
			return err
		}
		alarm.Stop()
		if !next.IsZero() {
			alarm.Reset(time.Until(next))
		}
		rest := time.NewTimer(streamPause)
		select {
		case <-rest.C:
		case <-ctx.Done(): // the next round ends
		case <-s.Stopping:
		}
		rest.Stop()
	}
}

// Await waits for the mirror to reach a committed revision. After a timeout it returns the current state and false.
func (s *Store) Await(ctx context.Context, rev inventory.Revision) (st *inventory.State, reached bool) {
	ctx, cancel := context.WithTimeout(ctx, s.CallTimeout)
	defer cancel()
	st, err := s.Mirror.WaitRevision(ctx, rev)
	return st, err == nil
}
