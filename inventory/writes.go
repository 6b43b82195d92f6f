package inventory

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"
)

const (
	// probeWrites is how long a store goes without a change until it is asked whether
	// it takes one, and probeFailed the same while it took none.
	probeWrites = 15 * time.Second
	probeFailed = 2 * time.Second
	// slowWrites is how long changes must have gone unanswered to count as a failure:
	// longer than the election of a new leader takes.
	slowWrites = 5 * time.Second
)

// WriteMonitor is a store that knows whether it takes changes. That it can be read
// does not tell, nor do watches and renewals: a store that is full, corrupt or
// read-only for its user answers them all. Its methods are safe for concurrent use.
type WriteMonitor struct {
	Store
	Leaser
	keys   Keys
	logger *slog.Logger
	wake   chan struct{} // has room for one

	mu     sync.Mutex
	err    error     // of the last change, if it was not taken
	since  time.Time // that changes are not taken, or that they are
	last   time.Time // that a change was answered
	logged bool      // Run's own
}

// NewWriteMonitor wraps a store. Run keeps what it knows up to date.
func NewWriteMonitor(store Store, leaser Leaser, keys Keys, logger *slog.Logger) *WriteMonitor {
	return &WriteMonitor{Store: store, Leaser: leaser, keys: keys, logger: logger, wake: make(chan struct{}, 1), since: time.Now()}
}

// Commit implements Store.
func (m *WriteMonitor) Commit(ctx context.Context, txn Txn) (Revision, error) {
	rev, err := m.Store.Commit(ctx, txn)
	m.note(ctx, err)
	return rev, err
}

// Grant implements Leaser. Only its failure counts, because etcd grants leases even to a user who may not write.
func (m *WriteMonitor) Grant(ctx context.Context, ttl time.Duration) (LeaseID, error) {
	id, err := m.Leaser.Grant(ctx, ttl)
	if err != nil {
		m.note(ctx, err)
	}
	return id, err
}

// Failure is since when and why, in its own words, the store takes no changes. It is
// nil while the store takes them, and while it is only slow.
func (m *WriteMonitor) Failure() (since time.Time, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.err == nil || !errors.Is(m.err, ErrRejected) && time.Since(m.since) < slowWrites {
		return time.Time{}, nil
	}
	return m.since, m.err
}

// Run asks the store whether it takes changes when there was none for a while,
// until ctx ends; it returns ctx's error.
func (m *WriteMonitor) Run(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(m.rest()):
			if m.rest() <= 0 {
				m.probe(ctx)
			}
		case <-m.wake: // the first failure: the rest is shorter now
		}
		m.log()
	}
}

// rest is how long no probe is needed.
func (m *WriteMonitor) rest() time.Duration {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.err != nil {
		return time.Until(m.last.Add(probeFailed))
	}
	return time.Until(m.last.Add(probeWrites))
}

// probe sends a transaction that changes nothing, since its guard cannot hold: no key
// has that name. A store that takes no changes rejects it all the same.
func (m *WriteMonitor) probe(ctx context.Context) {
	key := m.keys.Prefix() + "probe"
	probeCtx, cancel := context.WithTimeout(ctx, probeFailed)
	defer cancel()
	_, err := m.Store.Commit(probeCtx, Txn{Guards: []Guard{{Key: key, Created: 1}}, Ops: []Op{{Key: key}}})
	if errors.Is(err, context.DeadlineExceeded) {
		err = ErrUnavailable
	}
	m.note(ctx, err)
}

// note learns from the answer to a change. The end of the caller's own ctx says nothing.
func (m *WriteMonitor) note(ctx context.Context, err error) {
	if ctx.Err() != nil {
		return
	}
	if !errors.Is(err, ErrUnavailable) || errors.Is(err, ErrNotMember) {
		err = nil // done, or refused for its content; or there is no store yet
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.last = time.Now()
	if (m.err == nil) != (err == nil) {
		m.since = m.last
		select {
		case m.wake <- struct{}{}:
		default:
		}
	}
	m.err = err
}

func (m *WriteMonitor) log() {
	since, err := m.Failure()
	switch {
	case err != nil && !m.logged:
		m.logger.Error("the store is not accepting writes", "error", err, "since", since)
	case err == nil && m.logged:
		m.logger.Info("the store accepts writes again")
	}
	m.logged = err != nil
}
