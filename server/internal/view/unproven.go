package view

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/doproxy/doproxy/internal/model/judge"
	"github.com/doproxy/doproxy/internal/model/verdict"
	"github.com/doproxy/doproxy/inventory"
)

const (
	// TrafficPeriod is how often a node counts its requests.
	TrafficPeriod = 5 * time.Second
	// MinBackendWatch is how long it takes until a node has counted some periods that follow a change.
	MinBackendWatch = 3 * TrafficPeriod
	// MaxBackendWatch bounds the wait for more requests, after too few have failed for a verdict.
	MaxBackendWatch = time.Minute

	// unprovenLife is how long an outage may be blamed on a backend change.
	unprovenLife = time.Hour
)

// unprovenBackend is a backend change of a working site that no trial, rollout guard or watch of requests has passed.
type unprovenBackend struct {
	since     time.Time
	isWatched bool // its operation watches the requests
	// before is what clients got before the change.
	before verdict.Counts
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

// JudgeBackend compares what a pool's clients have got since a watch began with the time before its backend changed.
func (b *Builder) JudgeBackend(st *inventory.State, p *inventory.Pool, start, now time.Time) judge.Result {
	backend, isUnproven := b.unproven.get(p.Name)
	all := b.recentClients(st, p.Name, now)
	since := func(t time.Time) verdict.Window { // a period that ends sooner began before t
		return slices.DeleteFunc(slices.Clone(all), func(i verdict.Interval) bool { return i.Time.Before(t.Add(TrafficPeriod)) })
	}

	clients := since(start)
	// A repeated call is judged by the failures before it too, unless a request has succeeded since.
	if sum := clients.Since(time.Time{}); isUnproven && sum.Failures == sum.Requests {
		clients = since(backend.since)
	}
	if now.Sub(start) < MinBackendWatch {
		clients = nil
	}

	latest := judge.Side{Clients: clients, FailingPaths: verdict.ReportedPaths(st, p.Name)}
	evidence := judge.Evidence{Began: start, New: latest, Before: judge.Before{Clients: backend.before}}
	return judge.Change(evidence, judge.Rules{
		MaxErrorRate: p.MaxErrorRate(), Role: judge.Instead, Names: judge.Names{New: "with this backend"},
		MinTime: MinBackendWatch, Patience: MaxBackendWatch,
	}, now)
}

// recentClients returns what became of the latest requests to a pool. With several nodes, this one's may not be typical, so it returns the
// sum of their reports, as the two periods that those cover at least.
func (b *Builder) recentClients(st *inventory.State, pool string, now time.Time) verdict.Window {
	if b.Outcomes != nil && st.Nodes.Len() <= 1 {
		return b.Outcomes(pool)
	}
	sum := verdict.ReportOf(st, pool).Counts()
	half := verdict.Counts{Requests: sum.Requests / 2, Failures: sum.Failures / 2}
	return verdict.Window{}.Add(now.Add(-TrafficPeriod), half).Add(now, sum.Since(half))
}
