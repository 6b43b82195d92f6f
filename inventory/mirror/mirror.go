// Package mirror keeps a node's own copy of the inventory in step with the store.
package mirror

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/doproxy/doproxy/inventory"
)

// errRelist means that the records must be listed again.
var errRelist = errors.New("the records must be listed again")

// Mirror is a node's own copy of the cluster's records, kept in step by a watch.
// Its methods are safe for concurrent use.
type Mirror struct {
	store  inventory.Store
	keys   inventory.Keys
	logger *slog.Logger

	state atomic.Pointer[inventory.State]

	mu          sync.Mutex
	subscribers map[chan struct{}]interest

	newCluster atomic.Bool
	kicked     chan struct{} // has room for one

	// Run's own.
	relist  bool
	fresh   bool               // listed, and no batch came since
	read    inventory.Revision // as of which the records were read last, whether taken or not
	backoff inventory.Backoff
}

// New returns a mirror that knows nothing until Run has listed the store.
func New(store inventory.Store, keys inventory.Keys, logger *slog.Logger) *Mirror {
	m := &Mirror{
		store:       store,
		keys:        keys,
		logger:      logger,
		subscribers: map[chan struct{}]interest{},
		kicked:      make(chan struct{}, 1),
		relist:      true,
		backoff:     inventory.Backoff{Min: 50 * time.Millisecond, Max: 5 * time.Second},
	}
	s := inventory.NewState()
	s.Since = time.Now()
	m.state.Store(s)
	return m
}

// Preset gives the mirror what LoadState read, to show until the store can be
// listed, and to know the cluster by. Call it before Run.
func (m *Mirror) Preset(s *inventory.State) {
	preset := *s
	preset.Listed, preset.Err, preset.Since = false, inventory.ErrNotRead, time.Now()
	m.publish(&preset, inRecords)
}

// Expect has the mirror take whatever cluster the store holds, though it knew
// another: for a node that an operator had join that store. It looks at once.
func (m *Mirror) Expect() {
	m.newCluster.Store(true)
	m.Retry()
}

// Retry has a mirror that is out of touch with the store try again at once: there is
// a reason to think that the store answers now.
func (m *Mirror) Retry() {
	select {
	case m.kicked <- struct{}{}:
	default:
	}
}

// State is what the mirror knows now. It is never nil.
func (m *Mirror) State() *inventory.State { return m.state.Load() }

// interest is what a subscriber is woken for.
type interest bool

const (
	inRecords   interest = false // all but records of kinds that change frequently
	inRevisions interest = true  // every revision
)

// Subscribe returns a channel that gets a value when the state has changed since
// the last value was taken; it starts with one. Take the value first, then read
// State. The channel is never closed; cancel ends the subscription. Records of
// kinds that change frequently (Kind.IsFrequent) bring no value by themselves.
func (m *Mirror) Subscribe() (wake <-chan struct{}, cancel func()) { return m.subscribe(inRecords) }

func (m *Mirror) subscribe(to interest) (wake <-chan struct{}, cancel func()) {
	c := make(chan struct{}, 1)
	c <- struct{}{}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.subscribers[c] = to
	return c, func() {
		m.mu.Lock()
		defer m.mu.Unlock()
		delete(m.subscribers, c)
	}
}

// WaitRevision waits until the state has come to a revision that Commit
// returned, and returns that state. Its only error is ctx's.
func (m *Mirror) WaitRevision(ctx context.Context, rev inventory.Revision) (*inventory.State, error) {
	wake, cancel := m.subscribe(inRevisions)
	defer cancel()
	for {
		if s := m.State(); s.Listed && s.Revision >= rev {
			return s, nil
		}
		select {
		case <-wake:
		case <-ctx.Done():
			return m.State(), ctx.Err()
		}
	}
}

// Run keeps the mirror in step until ctx ends, and returns ctx's error. It
// survives whatever happens to the store: a lost stream is watched again from
// where it stopped; compaction, or a store that was restored from an older copy,
// makes it list again.
func (m *Mirror) Run(ctx context.Context) error {
	for {
		err := m.follow(ctx)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if errors.Is(err, inventory.ErrCompacted) || inventory.Untrusted(err) || errors.Is(err, errRelist) {
			m.relist = true
		}
		// A new listing fixes these at once; if it was just made, it did not.
		if !m.fresh && (errors.Is(err, inventory.ErrCompacted) || errors.Is(err, errRelist)) {
			continue
		}
		m.lost(err)
		if inventory.Untrusted(err) && m.awaitMeta(ctx) {
			continue
		}
		if err := m.backoff.WaitOr(ctx, m.kicked); err != nil {
			return err
		}
	}
}

// awaitMeta waits for the meta record to change, so that a node is back at once
// when an untrusted store was fixed; not for long, since the next listing tells
// too. It is false if the store cannot be watched.
func (m *Mirror) awaitMeta(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, m.backoff.Max)
	defer cancel()
	err := m.store.Watch(ctx, m.keys.Meta(), m.read, func(b inventory.Batch) error {
		if len(b.Changes) > 0 {
			return errRelist
		}
		return nil
	})
	return errors.Is(err, errRelist) || ctx.Err() != nil
}

func (m *Mirror) follow(ctx context.Context) error {
	if m.newCluster.Load() {
		m.relist = true // a revision of the former store says nothing of this one
	}
	isResumed := !m.relist
	if m.relist {
		l, err := m.store.List(ctx, m.keys.Prefix())
		if err != nil {
			return err
		}
		m.read = l.Revision
		if err := m.takeListing(l); err != nil {
			return err
		}
		m.relist, m.fresh = false, true
	}
	watchCtx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		select {
		case <-m.kicked:
			cancel()
		case <-watchCtx.Done():
		}
	}()
	take := m.takeBatch
	if isResumed {
		take = m.takeResumed(watchCtx)
	}
	err := m.store.Watch(watchCtx, m.keys.Prefix(), m.State().Revision, take)
	if ctx.Err() == nil && watchCtx.Err() != nil { // kicked
		return errRelist
	}
	return err
}

// takeResumed returns takeBatch for a watch that continues a lost one. If the store was rebuilt in between, its revisions are those of
// another history. That is checked at the first batch, when the store is known to respond.
func (m *Mirror) takeResumed(ctx context.Context) func(inventory.Batch) error {
	isRebuilt := sync.OnceValue(func() bool { return m.isStoreRebuilt(ctx) })
	return func(b inventory.Batch) error {
		if isRebuilt() {
			return errRelist
		}
		return m.takeBatch(b)
	}
}

// isStoreRebuilt reports whether the store no longer has the meta record that was read. It is false if the store does not say, so that a
// node that receives changes but cannot send requests keeps following them.
func (m *Mirror) isStoreRebuilt(ctx context.Context) bool {
	known := m.State().Meta
	if known == nil {
		return false
	}
	kv, err := inventory.Get(ctx, m.store, m.keys.Meta())
	if err != nil {
		return false
	}
	stored, err := inventory.Decode[inventory.Meta](m.keys, kv)
	return err != nil || stored.UID != known.UID || !stored.Rebuilt.Equal(known.Rebuilt)
}

func (m *Mirror) takeListing(l inventory.Listing) error {
	old := m.State()
	next, err := old.AfterListing(m.keys, l)
	if m.newCluster.Load() && errors.Is(err, inventory.ErrWiped) {
		if next, err = old.WithoutCluster().AfterListing(m.keys, l); err == nil && next.State.Meta == nil {
			err = inventory.ErrWiped // it is to come
		}
	}
	if err != nil {
		return err
	}
	m.newCluster.Store(false)
	switch s := next.State; {
	case old.Meta != nil && old.Meta.UID != s.Meta.UID:
		m.logger.Warn("the cluster in the store was replaced by request: switching to the new cluster", "uid", s.Meta.UID,
			"former", old.Meta.UID)
	case old.Listed && s.Revision < old.Revision:
		m.logger.Warn("the store's revision decreased: it was restored from an older copy", "revision", s.Revision, "before", old.Revision)
	}
	m.accept(next, inRecords)
	return nil
}

func (m *Mirror) takeBatch(b inventory.Batch) error {
	m.backoff.Reset() // the stream stands
	m.fresh = false
	m.read = b.Revision
	old := m.State()
	if len(b.Changes) == 0 && b.Revision == old.Revision && old.Err == nil {
		return nil
	}
	next, err := old.AfterBatch(m.keys, b)
	if errors.Is(err, inventory.ErrReplaced) {
		return errRelist
	} else if err != nil {
		return err
	}
	m.accept(next, interest(next.IsFrequent && old.Err == nil))
	if next.NeedsListing {
		return errRelist
	}
	return nil
}

// accept publishes a State that was read from the store just now.
func (m *Mirror) accept(next inventory.Update, of interest) {
	s := next.State
	if s.Err != nil {
		m.logger.Info("in sync with the store", "revision", s.Revision, "after", time.Since(s.Since))
		s.Err, s.Since = nil, time.Now()
	}
	for key, reason := range next.SetAside {
		m.logger.Warn("a record was quarantined", "key", key, "reason", reason)
	}
	m.publish(s, of)
}

// lost notes why the mirror is out of touch.
func (m *Mirror) lost(err error) {
	old := m.State()
	s := *old
	s.Err = err
	if old.Err != nil && old.Err.Error() == err.Error() {
		return
	}
	m.logger.Warn("lost contact with the store", "error", err)
	if old.Err == nil {
		s.Since = time.Now()
	}
	m.publish(&s, inRecords)
}

// publish wakes who is interested in a change: all if it is inRecords.
func (m *Mirror) publish(s *inventory.State, of interest) {
	m.state.Store(s)
	m.mu.Lock()
	defer m.mu.Unlock()
	for c, to := range m.subscribers {
		if of == inRevisions && to == inRecords {
			continue
		}
		select {
		case c <- struct{}{}:
		default: // it has a value that it did not take yet
		}
	}
}
