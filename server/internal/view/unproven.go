package view

import (
	"maps"
	"sync"
	"time"
)

// unprovenLife is how long an outage may be blamed on a backend change.
const unprovenLife = time.Hour

// unprovenBackend is a backend change of a working site that no trial, rollout guard or watch of requests has passed.
type unprovenBackend struct {
	since     time.Time
	isWatched bool // its operation watches the requests
	isRepair  bool // it replaces an unproven backend whose requests may have failed
	// isAccepted ends the blame. The entry stays, so that every watcher of its operation gets the same result.
	isAccepted bool
}

// unprovenBackends has the changes that this node has taken, by pool. Without an entry, a repeated call only warns of an outage.
type unprovenBackends struct {
	mu    sync.Mutex
	pools map[string]unprovenBackend
}

func (u *unprovenBackends) put(pool string, backend unprovenBackend) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.pools == nil {
		u.pools = map[string]unprovenBackend{}
	}
	maps.DeleteFunc(u.pools, func(_ string, b unprovenBackend) bool { return time.Since(b.since) >= unprovenLife })
	u.pools[pool] = backend
}

func (u *unprovenBackends) get(pool string) (unprovenBackend, bool) {
	u.mu.Lock()
	defer u.mu.Unlock()
	b, ok := u.pools[pool]
	return b, ok && !b.isAccepted && time.Since(b.since) < unprovenLife
}

// AcceptBackend records that later outages are not blamed on the changes of a pool's backend up to a time.
func (b *Builder) AcceptBackend(pool string, until time.Time) {
	b.unproven.mu.Lock()
	defer b.unproven.mu.Unlock()
	if backend, ok := b.unproven.pools[pool]; ok && !backend.since.After(until) {
		backend.isAccepted = true
		b.unproven.pools[pool] = backend
	}
}
