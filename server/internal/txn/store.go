package txn

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/server/internal/apierror"
)

// Store reads the inventory from the mirror and writes it to the backend. It is safe for concurrent use.
type Store struct {
	Node        string // this node's name
	Keys        inventory.Keys
	Backend     inventory.Store
	Leaser      inventory.Leaser
	Mirror      Mirror
	Journal     Journal
	Logger      *slog.Logger
	CallTimeout time.Duration   // bounds each call to Backend
	Stopping    <-chan struct{} // closed when streams must end
	// ConcludeEarlier stores the results of earlier changes of some pools, before they change again. It may be nil.
	ConcludeEarlier func(ctx context.Context, st *inventory.State, pools []string)
}

// Mirror is the node's watched copy of the inventory, such as *mirror.Mirror.
type Mirror interface {
	State() *inventory.State
	Subscribe() (wake <-chan struct{}, cancel func())
	WaitRevision(ctx context.Context, rev inventory.Revision) (*inventory.State, error)
}

// Journal records events. Record must not block, and reports its own failures. It fills in ID and Time.
type Journal interface {
	Record(e inventory.Event)
}

// State returns the mirror's state, or an error if the node has never had one.
func (s *Store) State() (*inventory.State, error) {
	st := s.Mirror.State()
	if !st.Listed && st.Revision == 0 {
		return nil, apierror.ErrNotReady
	}
	return st, nil
}

// AwaitVisible briefly waits for the mirror to reach a revision, so that callers read their own writes. A timeout is ignored.
func (s *Store) AwaitVisible(ctx context.Context, rev inventory.Revision) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	_, _ = s.Mirror.WaitRevision(ctx, rev)
}

// CatchUp returns a state that is no older than this call.
func (s *Store) CatchUp(ctx context.Context) (*inventory.State, error) {
	before := s.Mirror.State()
	var meta inventory.KV
	var now inventory.Revision
	err := s.Call(ctx, func(ctx context.Context) error {
		l, err := s.Backend.List(ctx, s.Keys.Meta())
		if now = l.Revision; err == nil && len(l.KVs) > 0 && l.KVs[0].Key == s.Keys.Meta() {
			meta = l.KVs[0]
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	waitCtx, cancel := context.WithTimeout(ctx, s.CallTimeout)
	defer cancel()
	if inventory.Untrusted(before.Err) {
		if err := s.awaitTrusted(waitCtx, before, meta); err != nil {
			return nil, err
		}
	}
	st, err := s.Mirror.WaitRevision(waitCtx, now)
	if err != nil && ctx.Err() == nil {
		return nil, apierror.NodeBehind(err)
	}
	return st, err
}

// awaitTrusted waits for the mirror to trust the store again, if the meta record shows that it was just repaired.
func (s *Store) awaitTrusted(ctx context.Context, before *inventory.State, kv inventory.KV) error {
	var meta *inventory.Meta
	if kv.Mod != 0 {
		meta, _ = inventory.Decode[inventory.Meta](s.Keys, kv)
	}
	if inventory.Foreign(before.Meta, meta) != nil {
		return apierror.Untrusted(before.Err)
	}
	wake, cancel := s.Mirror.Subscribe()
	defer cancel()
	for inventory.Untrusted(s.Mirror.State().Err) {
		select {
		case <-wake:
		case <-ctx.Done():
			return apierror.Untrusted(before.Err)
		}
	}
	return nil
}

// Commit commits once, without Run's retries, checks or audit.
func (s *Store) Commit(ctx context.Context, tx inventory.Txn) (rev inventory.Revision, err error) {
	err = s.Call(ctx, func(ctx context.Context) (err error) {
		rev, err = s.Backend.Commit(ctx, tx)
		return err
	})
	return rev, err
}

// Get reads a key from the backend. Mod is zero if it does not exist.
func (s *Store) Get(ctx context.Context, key string) (kv inventory.KV, err error) {
	err = s.Call(ctx, func(ctx context.Context) (err error) {
		kv, err = inventory.Get(ctx, s.Backend, key)
		return err
	})
	return kv, err
}

// Call runs a store call with CallTimeout. Exceeding it returns ErrUnavailable, unlike the end of ctx.
func (s *Store) Call(ctx context.Context, do func(context.Context) error) error {
	callCtx, cancel := context.WithTimeout(ctx, s.CallTimeout)
	defer cancel()
	err := do(callCtx)
	if err != nil && ctx.Err() == nil && callCtx.Err() != nil {
		return fmt.Errorf("%w: %w", inventory.ErrUnavailable, err)
	}
	return err
}
