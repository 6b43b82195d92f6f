// Package migrate moves the inventory of a cluster from one store to another while its
// HAProxies serve. It owns the order in which both stores learn of the move, so that at no
// time both, or neither, hold the inventory that is in use.
package migrate

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"time"

	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory"
)

// Store is a store that an inventory can be moved from and to.
type Store interface {
	inventory.Store
	inventory.Leaser
}

// Options of a move. All are needed but Quiet, Progress and Lost.
type Options struct {
	From, To         Store
	FromName, ToName string // "etcd", "raft"
	Keys             inventory.Keys
	// Quiet is how long to wait after the source refuses changes, since one that was sent
	// before may still take effect: longer than any call to a store takes. Default
	// DefaultQuiet.
	Quiet    time.Duration
	Progress func(string) // may be nil
	// Lost says that the target is lost: Abort goes on if it does not answer.
	Lost bool
}

// DefaultQuiet is more than the stores' own timeout of a call.
const DefaultQuiet = 5 * time.Second

// Result of a move.
type Result struct {
	Records  int           // that are the same in both stores
	Digest   string        // of these records, the same in both
	LeftOut  int           // reports and the like, which the agents write anew
	Held     time.Duration // how long changes were held up
	Revision inventory.Revision
}

// maxLeasedLife is how long records live on that are bound to a lease.
const maxLeasedLife = 24 * time.Hour

type move struct {
	Options
	marker  string             // key of the target that says who moves there
	meta    inventory.Meta     // the source's, as read last
	run     string             // id of this run
	claimed inventory.Revision // of the marker
	lease   inventory.LeaseID  // of the copies of leased records
}

func newMove(o Options) *move {
	return &move{Options: o, marker: o.Keys.Migration(), run: rand.Text()}
}

// Run moves the inventory. Run again, it continues a move that was interrupted. If it fails
// before the target is complete, the source is put back into use.
func Run(ctx context.Context, o Options) (Result, error) {
	m, done, err := begin(ctx, o)
	if err != nil {
		return Result{}, err
	}
	if done {
		m.reportf("the inventory is already in %s", o.ToName)
		m.markMoved(ctx)
		r, err := m.verify(ctx)
		if errors.Is(err, errDiffer) {
			err = inventory.Refuse("the inventory was already migrated from %s to %s and has been used since: there is nothing to migrate",
				o.FromName, o.ToName)
		}
		return r, err
	}
	m.reportf("copying the records of cluster %s", m.meta.UID)
	if err := m.copy(ctx); err != nil { // most of it while changes are still taken
		if m.meta.Moved != nil {
			err = fmt.Errorf("%w; writes are still blocked by an earlier run: run it again, or with --abort", err)
		}
		return Result{}, err
	}
	result, err := m.finish(ctx)
	if err != nil {
		err = m.rollBack(ctx, err)
	}
	return result, err
}

// finish holds changes up, copies the rest, and puts the target into use.
func (m *move) finish(ctx context.Context) (Result, error) {
	if err := m.freeze(ctx); err != nil {
		return Result{}, err
	}
	frozen := m.meta.Moved.At
	m.reportf("writes are blocked; traffic is not affected")
	if err := timing.Sleep(ctx, time.Until(frozen.Add(m.Quiet))); err != nil {
		return Result{}, err
	}
	var result Result
	for {
		if err := m.copy(ctx); err != nil {
			return Result{}, err
		}
		var err error
		if result, err = m.verify(ctx); err == nil {
			break
		} else if !errors.Is(err, errDiffer) {
			return Result{}, err
		}
	}
	m.reportf("%d records are the same in both stores", result.Records)
	var err error
	if result.Revision, err = m.handOver(ctx); err == nil {
		m.markMoved(ctx)
	}
	result.Held = time.Since(frozen)
	return result, err
}

// begin checks both stores, and claims the target.
func begin(ctx context.Context, o Options) (m *move, done bool, err error) {
	o.Quiet = cmp.Or(o.Quiet, DefaultQuiet)
	m = newMove(o)
	if err := m.readMeta(ctx); err != nil {
		return nil, false, err
	}
	switch {
	case m.meta.Moved != nil && m.meta.Moved.To != o.ToName:
		return nil, false, inventory.Refuse("the inventory was already migrated from %s to %s", o.FromName, m.meta.Moved.To)
	case m.meta.Moved == nil && m.meta.Schema > inventory.Schema:
		return nil, false, inventory.Refuse("the inventory has schema %d and this doproxy supports %d: use a newer doproxy",
			m.meta.Schema, inventory.Schema)
	}
	there, err := m.readTarget(ctx)
	if err != nil {
		return nil, false, err
	}
	meta, known := there.meta, there.known
	switch {
	case known && meta.UID != m.meta.UID:
		return nil, false, inventory.Refuse("%s holds another cluster of this name, with uid %s and not %s", o.ToName, meta.UID, m.meta.UID)
	case known && meta.Moved == nil && m.meta.Moved != nil:
		return m, true, nil
	case known && meta.Moved == nil:
		return nil, false, inventory.Refuse("%s and %s both hold an active copy of this inventory: compare them with `doproxy droplet list` "+
			"before you delete the records of one", o.FromName, o.ToName)
	case known: // the inventory moved away from there before: its records are replaced
	case there.isOf(m):
		m.reportf("continuing an interrupted migration")
	default:
		for _, kv := range there.KVs {
			if kv.Lease == 0 { // a leased record was written by an agent that tried this store, and is no loss
				return nil, false, inventory.Refuse("%s has records below %s that belong to no known inventory, such as %s: delete them first",
					o.ToName, o.Keys.Prefix(), kv.Key)
			}
		}
	}
	return m, false, m.claim(ctx, there.marker.Mod, there.metaKV.Mod)
}

func (m *move) reportf(format string, args ...any) {
	if m.Progress != nil {
		m.Progress(fmt.Sprintf(format, args...))
	}
}
