package migrate

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/doproxy/doproxy/inventory"
)

func (m *move) readMeta(ctx context.Context) error {
	kv, err := inventory.Get(ctx, m.From, m.Keys.Meta())
	if err != nil {
		return fmt.Errorf("%s: %w", m.FromName, err)
	}
	if kv.Mod == 0 {
		return inventory.Refuse("%s holds no inventory of this cluster", m.FromName)
	}
	meta, err := inventory.Decode[inventory.Meta](m.Keys, kv)
	if err != nil {
		return err
	}
	m.meta = *meta
	return nil
}

// freeze makes every agent stop changing the source, in the name of this run. The same
// transaction deletes the leader key, so that no write of its leader succeeds any more.
func (m *move) freeze(ctx context.Context) error {
	for m.meta.Moved == nil || m.meta.Moved.By != m.run {
		var txn inventory.Txn
		txn.Add(inventory.PutMoved(m.Keys, m.meta, &inventory.Move{From: m.FromName, To: m.ToName, At: time.Now(), By: m.run, Pending: true}))
		txn.Ops = append(txn.Ops, inventory.Op{Key: m.Keys.Leader(), Delete: true})
		if _, err := m.From.Commit(ctx, txn); err != nil && !errors.Is(err, inventory.ErrConflict) {
			return err
		}
		if err := m.readMeta(ctx); err != nil {
			return err
		}
	}
	return nil
}

// markMoved writes to the source that the inventory is in the target. If that fails, the
// source says that the move is under way, until it is run again.
func (m *move) markMoved(ctx context.Context) {
	for range 3 {
		if m.readMeta(ctx) != nil || m.meta.Moved == nil || !m.meta.Moved.Pending {
			return
		}
		moved := *m.meta.Moved
		moved.Pending = false
		var txn inventory.Txn
		txn.Add(inventory.PutMoved(m.Keys, m.meta, &moved))
		_, _ = m.From.Commit(ctx, txn)
	}
}

// rollBack ends what freeze began, unless the target is complete. It claims the target anew
// first: a hand-over whose answer was lost must not take effect afterwards.
func (m *move) rollBack(ctx context.Context, cause error) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 10*time.Second)
	defer cancel()
	there, err := m.readTarget(ctx)
	if err == nil && there.marker.Mod == m.claimed {
		if err = m.claim(ctx, m.claimed, there.metaKV.Mod); errors.Is(err, errTaken) {
			there, err = m.readTarget(ctx)
		}
	}
	switch {
	case err != nil:
	case there.isComplete():
		return fmt.Errorf("the inventory is now in %s despite an error: %w", m.ToName, cause)
	case there.marker.Mod != 0 && there.claim.Run != m.run:
		return cause // another run goes on
	}
	if err == nil {
		err = m.thaw(ctx, m.run)
	}
	if err != nil {
		return fmt.Errorf("%w; writes are still blocked (%w): run it again, or with --abort", cause, err)
	}
	return fmt.Errorf("%w; the inventory is still in %s", cause, m.FromName)
}

// thaw puts the source back into use if it is frozen in the name of that run. A run that
// froze it since continues the move, or puts it back.
func (m *move) thaw(ctx context.Context, run string) error {
	for {
		if err := m.readMeta(ctx); err != nil {
			return err
		}
		if m.meta.Moved == nil || m.meta.Moved.By != run {
			return nil
		}
		var txn inventory.Txn
		txn.Add(inventory.PutMoved(m.Keys, m.meta, nil))
		if _, err := m.From.Commit(ctx, txn); err != nil && !errors.Is(err, inventory.ErrConflict) {
			return err
		}
	}
}

// Abort puts the source back into use and deletes the copy, if the target is not complete.
// If Lost is set and the target does not answer, the caller has to know that it is not in
// use.
func Abort(ctx context.Context, o Options) error {
	m := newMove(o)
	// Read before the claim: the run that froze it until then can hand over no more.
	if err := m.readMeta(ctx); err != nil {
		return err
	}
	run := ""
	if m.meta.Moved != nil {
		run = m.meta.Moved.By
	}
	there, err := m.readTarget(ctx)
	switch {
	case err != nil && m.meta.Moved != nil && !m.meta.Moved.Pending:
		return inventory.Refuse("the migration is complete, but the inventory is in %s, which is not responding: restore that store, or "+
			"see `doproxy help docs/disaster-recovery.md#the-store-is-lost`", m.ToName)
	case err != nil && m.Lost && m.meta.Moved != nil:
		m.reportf("%s is not responding: reactivating %s without it", m.ToName, m.FromName)
		return m.thaw(ctx, run)
	case errors.Is(err, inventory.ErrUnavailable) && m.meta.Moved != nil:
		return fmt.Errorf("%w; if it is permanently lost, use --abort --force to continue without it", err)
	case err != nil:
		return err
	case there.isComplete():
		return inventory.Refuse("%s holds the whole inventory: move it back with --from %s --to %s", o.ToName, o.ToName, o.FromName)
	case there.marker.Mod == 0 && m.meta.Moved == nil:
		return inventory.Refuse("no migration from %s to %s is in progress", o.FromName, o.ToName)
	case there.marker.Mod != 0 && !there.isOf(m):
		return inventory.Refuse("%s holds data from another migration, from %s: abort that one", o.ToName, there.claim.From)
	}
	if there.marker.Mod != 0 {
		if err := m.claim(ctx, there.marker.Mod, there.metaKV.Mod); err != nil {
			return err
		}
	}
	if err := m.thaw(ctx, run); err != nil || there.marker.Mod == 0 {
		return err
	}
	var ops []inventory.Op
	for _, kv := range there.KVs {
		if !there.known && kv.Key != m.marker { // a store that the inventory moved away from before keeps its records
			ops = append(ops, inventory.Op{Key: kv.Key, Delete: true})
		}
	}
	if err := m.write(ctx, ops); err != nil {
		return err
	}
	err = m.write(ctx, []inventory.Op{{Key: m.marker, Delete: true}})
	if errors.Is(err, errTaken) { // or its answer was lost at first
		if there, readErr := m.readTarget(ctx); readErr == nil && there.marker.Mod == 0 {
			err = nil
		}
	}
	return err
}
