package raft

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"time"

	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/raft/machine"
	storev1 "github.com/doproxy/doproxy/proto/doproxy/store/v1"
)

// retry calls do until it succeeds or the time is up. Then it returns the error of the
// last try: ctx's own if that has ended, otherwise an inventory.ErrUnavailable. An error
// that is neither ErrUnavailable nor of the context is final.
func (n *Node) retry(ctx context.Context, op string, do func(context.Context, *replica) error) error {
	return n.retryFor(ctx, n.opts.Timeout, op, do)
}

// retryFor is retry for an operation that takes longer than one call of the store.
func (n *Node) retryFor(ctx context.Context, limit time.Duration, op string, do func(context.Context, *replica) error) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	callCtx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	var last error
	backoff := inventory.Backoff{Min: 2 * time.Millisecond, Max: 50 * time.Millisecond}
	for {
		r, err := n.currentReplica()
		if err != nil {
			return fmt.Errorf("%s: %w", op, err) // waiting does not help
		}
		changed := n.changed.next()
		err = do(callCtx, r)
		switch {
		case err == nil:
			return nil
		case ctx.Err() != nil:
			return fmt.Errorf("%s: %w", op, ctx.Err())
		case callCtx.Err() != nil:
			if last == nil || errors.Is(last, context.DeadlineExceeded) {
				last = fmt.Errorf("%w: no response within %s", inventory.ErrUnavailable, limit)
			}
			return fmt.Errorf("%s: %w", op, last)
		case !errors.Is(err, inventory.ErrUnavailable), errors.Is(err, errUnknownOutcome):
			return fmt.Errorf("%s: %w", op, err)
		}
		last = err
		_ = backoff.WaitOr(callCtx, changed) // if callCtx has ended, do fails with it
	}
}

// List implements inventory.Store.
func (n *Node) List(ctx context.Context, prefix string) (inventory.Listing, error) {
	var l inventory.Listing
	err := n.retry(ctx, "listing "+prefix, func(ctx context.Context, r *replica) error {
		if ctx.Value(staleKey{}) == nil {
			if err := r.catchUp(ctx); err != nil {
				return err
			}
		}
		l = r.machine.List(prefix)
		return nil
	})
	return l, err
}

type staleKey struct{}

// Stale returns a context with which List returns what this member has, without asking
// the others: it is of one revision, but others may have seen a later one.
func Stale(ctx context.Context) context.Context { return context.WithValue(ctx, staleKey{}, true) }

// Watch implements inventory.Store.
func (n *Node) Watch(ctx context.Context, prefix string, after inventory.Revision, each func(inventory.Batch) error) error {
	r, err := n.currentReplica()
	if err != nil {
		return err
	}
	led := r.contact.WhileLed()
	if led.Err() != nil {
		return context.Cause(led)
	}
	if after > r.machine.Revision() {
		if err := n.retry(ctx, "watching "+prefix, func(ctx context.Context, r *replica) error { return r.catchUp(ctx) }); err != nil {
			return err
		}
	}
	watchCtx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(led, cancel)()
	err = r.machine.Watch(watchCtx, prefix, after, each)
	if led.Err() != nil && ctx.Err() == nil && errors.Is(err, context.Canceled) {
		return context.Cause(led)
	}
	return err
}

// Commit implements inventory.Store.
func (n *Node) Commit(ctx context.Context, txn inventory.Txn) (inventory.Revision, error) {
	if err := checkTxn(txn); err != nil {
		return 0, err
	}
	c := &storev1.Txn{Guards: make([]*storev1.Guard, len(txn.Guards)), Ops: make([]*storev1.Op, len(txn.Ops))}
	for i, g := range txn.Guards {
		c.Guards[i] = &storev1.Guard{Key: g.Key, Mod: int64(g.Mod), Created: int64(g.Created)}
	}
	for i, op := range txn.Ops {
		c.Ops[i] = &storev1.Op{Key: op.Key, Value: op.Value, Lease: int64(op.Lease), Delete: op.Delete}
	}
	a, err := n.submitOnce(ctx, "committing", &storev1.Command{Kind: &storev1.Command_Txn{Txn: c}})
	return inventory.Revision(a.GetRevision()), err
}

func checkTxn(txn inventory.Txn) error {
	if len(txn.Ops) > inventory.MaxOps || len(txn.Guards) > inventory.MaxOps {
		return fmt.Errorf("a transaction of %d operations and %d guards: at most %d of each", len(txn.Ops), len(txn.Guards), inventory.MaxOps)
	}
	seen := make(map[string]bool, len(txn.Ops))
	size := 0
	for _, op := range txn.Ops {
		if op.Key == "" || seen[op.Key] {
			return fmt.Errorf("a transaction names the key %q twice, or it is empty", op.Key)
		}
		seen[op.Key] = true
		size += len(op.Key) + len(op.Value)
	}
	if size > machine.MaxTxn {
		return fmt.Errorf("a transaction of %d bytes: at most %d", size, machine.MaxTxn)
	}
	return nil
}

// Grant implements inventory.Leaser.
func (n *Node) Grant(ctx context.Context, ttl time.Duration) (inventory.LeaseID, error) {
	ttl = max(minTTL, (ttl + time.Second - 1).Truncate(time.Second))
	id := 1 + rand.Int64N(math.MaxInt64)
	grant := &storev1.Grant{TtlMs: ttl.Milliseconds(), Id: id}
	_, err := n.submitOnce(ctx, "granting a lease", &storev1.Command{Kind: &storev1.Command_Grant{Grant: grant}})
	return inventory.LeaseID(id), err
}

// Renew implements inventory.Leaser. Renewals are entries of the log, so that a
// new leader knows since when a holder has been silent.
func (n *Node) Renew(ctx context.Context, id inventory.LeaseID) error {
	return n.retry(ctx, "renewing a lease", func(ctx context.Context, r *replica) error {
		lost, err := r.renewLease(ctx, id)
		if err == nil && lost {
			return inventory.ErrLeaseLost
		}
		return err
	})
}

// Revoke implements inventory.Leaser.
func (n *Node) Revoke(ctx context.Context, id inventory.LeaseID) error {
	_, err := n.submitOnce(ctx, "revoking a lease", &storev1.Command{Kind: &storev1.Command_Revoke{Revoke: &storev1.Revoke{Lease: int64(id)}}})
	return err
}
