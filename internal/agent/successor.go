package agent

import (
	"context"
	"errors"
	"log/slog"
	"sync"

	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/mirror"
)

// watchSuccessor mirrors the other store while the inventory has moved there, because revocations no longer reach this node's store.
func (a *agent) watchSuccessor(ctx context.Context) error {
	hasMoved := func(st *inventory.State) bool { return errors.Is(st.Err, inventory.ErrMoved) }
	for name, store := range a.o.Stores {
		if name == a.cfg.Store {
			continue
		}
		for a.waitForState(ctx, hasMoved) {
			a.followSuccessor(ctx, store)
		}
	}
	return nil
}

// followSuccessor mirrors a store until the inventory is back in this node's store.
func (a *agent) followSuccessor(ctx context.Context, store inventory.Store) {
	var running sync.WaitGroup
	defer running.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	successor := mirror.New(store, a.keys, slog.New(slog.DiscardHandler))
	running.Go(func() { _ = successor.Run(ctx) }) // it returns only ctx's error
	running.Go(func() { a.saveSuccessorRevocations(ctx, successor) })
	a.successor.Store(successor)

	if a.waitForState(ctx, func(st *inventory.State) bool { return st.Err == nil }) {
		a.successor.Store(nil)
	}
}

// saveSuccessorRevocations lists the credentials that are revoked in the other store, because this node's saved inventory still has them.
func (a *agent) saveSuccessorRevocations(ctx context.Context, successor *mirror.Mirror) {
	wake, cancel := successor.Subscribe()
	defer cancel()
	before := successor.State()
	for {
		select {
		case <-ctx.Done():
			return
		case <-wake:
		}
		st := successor.State()
		// An abort deletes the records of an incomplete copy, which revokes nothing.
		if isCompleteCopy(before, a.mirror.State()) && !hasSameCredentials(before, st) {
			a.revoked.add(revokedBetween(before, st, a.o.Now()))
		}
		before = st
	}
}

// isCompleteCopy reports whether a migration has written the meta record of own's cluster, which it does last.
func isCompleteCopy(moved, own *inventory.State) bool {
	return moved.Meta != nil && own.Meta != nil && moved.Meta.UID == own.Meta.UID
}

// waitForState waits until this node's inventory matches. It returns false if ctx ends first.
func (a *agent) waitForState(ctx context.Context, matches func(*inventory.State) bool) bool {
	wake, cancel := a.mirror.Subscribe()
	defer cancel()
	for ctx.Err() == nil {
		if matches(a.mirror.State()) {
			return true
		}
		select {
		case <-wake:
		case <-ctx.Done():
		}
	}
	return false
}

// credentialState returns this node's inventory, without the credentials that were revoked after it moved to another store.
func (a *agent) credentialState() *inventory.State {
	own := a.mirror.State()
	if !own.Listed || own.Err != nil { // otherwise revokeAgain deletes them
		own = a.revoked.filter(own, a.o.Now())
	}

	successor := a.successor.Load()
	if successor == nil {
		return own
	}
	moved := successor.State()
	if !isCompleteCopy(moved, own) {
		return own
	}

	st := *own
	st.Tokens = sharedRecords(own.Tokens, moved.Tokens, func(a, b *inventory.Token) bool {
		return a.Hash == b.Hash && a.InvitationHash == b.InvitationHash
	})
	st.Certificates = sharedRecords(own.Certificates, moved.Certificates, func(a, b *inventory.Certificate) bool { return a.Hash == b.Hash })
	return &st
}

// sharedRecords returns the records of own that other has too.
func sharedRecords[T any](own, other inventory.Map[string, *T], isSame func(a, b *T) bool) inventory.Map[string, *T] {
	shared := map[string]*T{}
	for key, record := range own.All() {
		if counterpart := other.Get(key); counterpart != nil && isSame(record, counterpart) {
			shared[key] = record
		}
	}
	return inventory.MapOf(shared)
}
