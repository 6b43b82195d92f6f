package mirror_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/inventorytest"
	"github.com/doproxy/doproxy/inventory/mirror"
)

// swapped is a store of which a node may get another.
type swapped struct {
	now atomic.Pointer[inventorytest.Memory]
}

func (s *swapped) List(ctx context.Context, prefix string) (inventory.Listing, error) {
	return s.now.Load().List(ctx, prefix)
}

func (s *swapped) Commit(ctx context.Context, txn inventory.Txn) (inventory.Revision, error) {
	return s.now.Load().Commit(ctx, txn)
}

func (s *swapped) Watch(ctx context.Context, prefix string, after inventory.Revision, each func(inventory.Batch) error) error {
	return s.now.Load().Watch(ctx, prefix, after, each)
}

// TestMirrorExpect: the node joins another store, whose revisions are about the
// same: of the same cluster, with another past, and then of another cluster.
func TestMirrorExpect(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var stores []*inventorytest.Memory
		for _, droplet := range []*inventory.Droplet{droplet("web", "web-1", 1), droplet("web", "web-2", 2), droplet("web", "web-3", 3)} {
			mem := inventorytest.NewMemory()
			if _, err := inventory.EnsureMeta(t.Context(), mem, keys); err != nil {
				t.Fatal(err)
			}
			put(t, mem, putDroplet(droplet))
			stores = append(stores, mem)
		}
		meta, err := inventory.Get(t.Context(), stores[0], keys.Meta())
		if err != nil {
			t.Fatal(err)
		}
		put(t, stores[1], raw(keys.Meta(), string(meta.Value)))
		put(t, stores[0], raw(keys.Ordinal("web"), "3"))

		s := new(swapped)
		s.now.Store(stores[0])
		m := mirror.New(s, keys, quiet)
		start(t, m)
		synctest.Wait()
		for i, want := range []string{"web-1", "web-2", "web-3"} {
			if i > 0 {
				s.now.Store(stores[i])
				if i == 1 { // later ones are broken by Expect itself
					stores[i-1].BreakWatches()
					synctest.Wait() // the mirror has noticed, and waits before it tries again
				}
				m.Expect()
				synctest.Wait()
			}
			if st := m.State(); st.Err != nil || names(st.SortedDroplets()) != want {
				t.Errorf("store %d: %v, %s", i+1, st.Err, names(st.SortedDroplets()))
			}
		}
	})
}

// A node that is cut off during a rebuild misses the empty store. The new one has the same UID, and may be past the node's revision.
func TestMirrorListsStoreThatWasRebuiltUnseen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		old := inventorytest.NewMemory()
		meta, err := inventory.EnsureMeta(t.Context(), old, keys)
		if err != nil {
			t.Fatal(err)
		}
		put(t, old, putDroplet(droplet("web", "web-1", 1)))
		s := new(swapped)
		s.now.Store(old)
		m := mirror.New(s, keys, quiet)
		start(t, m)
		time.Sleep(time.Minute)

		rebuilt := inventorytest.NewMemory()
		meta.Rebuilt = time.Now()
		put(t, rebuilt, opOf(inventory.Put(keys, &meta)))
		put(t, rebuilt, putDroplet(droplet("web", "web-2", 2)))
		last := put(t, rebuilt, putDroplet(droplet("web", "web-3", 3)))
		s.now.Store(rebuilt)
		old.BreakWatches()

		if got, want := names(await(t, m, last).SortedDroplets()), "web-2 web-3"; got != want {
			t.Errorf("got the droplets %s, want %s", got, want)
		}
	})
}

// notBegun is a store that a node has no part in yet.
type notBegun struct {
	inventory.Store
	begun atomic.Bool
}

func (s *notBegun) List(ctx context.Context, prefix string) (inventory.Listing, error) {
	if !s.begun.Load() {
		return inventory.Listing{}, inventory.ErrNotMember
	}
	return s.Store.List(ctx, prefix)
}

// A mirror that has waited long for a store is there at once when that begins, and
// one that is in step stays so.
func TestMirrorRetry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := &notBegun{Store: inventorytest.NewMemory()}
		m := mirror.New(store, keys, quiet)
		ctx, cancel := context.WithCancel(t.Context())
		go m.Run(ctx)
		defer synctest.Wait()
		defer cancel()
		time.Sleep(time.Hour)
		store.begun.Store(true)
		began := time.Now()
		for range 2 {
			m.Retry()
			awaitThat(t, m, "in step", func(s *inventory.State) bool { return s.Listed })
			synctest.Wait()
			if err := m.State().Err; err != nil || time.Since(began) > 0 {
				t.Errorf("after %s: %v", time.Since(began), err)
			}
		}
	})
}

// A node joins a store whose inventory cannot be acted upon yet. It takes the cluster that is there once it can.
func TestMirrorExpectWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		known, joined := inventorytest.NewMemory(), inventorytest.NewMemory()
		if _, err := inventory.EnsureMeta(t.Context(), known, keys); err != nil {
			t.Fatal(err)
		}
		meta, err := inventory.EnsureMeta(t.Context(), joined, keys)
		if err != nil {
			t.Fatal(err)
		}
		put(t, joined, opOf(inventory.PutMoved(keys, meta, &inventory.Move{To: "etcd", Pending: true})))

		s := new(swapped)
		s.now.Store(known)
		m := mirror.New(s, keys, quiet)
		start(t, m)
		synctest.Wait()
		s.now.Store(joined)
		m.Expect()
		synctest.Wait()
		if st := m.State(); !errors.Is(st.Err, inventory.ErrMoved) || st.Meta.UID == meta.UID {
			t.Errorf("while it moves: %v, %+v", st.Err, st.Meta)
		}
		rev := put(t, joined, opOf(inventory.PutMoved(keys, meta, nil)))
		if st := await(t, m, rev); st.Err != nil || st.Meta.UID != meta.UID || st.Restored != 1 {
			t.Errorf("after that: %v, %+v, restored %d times", st.Err, st.Meta, st.Restored)
		}
	})
}
