package verdict

import (
	"slices"
	"time"

	"github.com/doproxy/doproxy/internal/model/accesslog"
)

// HAProxy ends a request when its client leaves, so an application that hangs produces no 504 if clients are less patient than the
// pool's timeout. HAProxy cannot tell such a request from a long poll, so it is a failure only with further evidence.

const (
	// MinAbandonedWait is how long a client must have waited before its leaving says anything about the application.
	MinAbandonedWait = 3 * time.Second
	// severalPaths is how many different paths cannot all be long polls, if clients leave them within severalPathsSpan.
	severalPaths     = 3
	severalPathsSpan = 2 * time.Minute
	// A pool that has hung within hangSpan still does while it has fewer than hangingRatio successes for each abandoned request. Otherwise
	// an outage beside some static files would come and go.
	hangSpan     = 30 * time.Second
	hangingRatio = 3
)

// Period is what FindAbandoned needs to know of the time that some log entries cover.
type Period struct {
	// Successes returns how many requests a server of a pool has responded to, or with an empty name all of them. The log has only a
	// sample of those.
	Successes func(pool, server string) int64
	// MayBeSlow reports whether the operator has allowed a request more time than the pool's others.
	MayBeSlow func(*accesslog.Entry) bool
	// IsCompared reports whether a pool is in a change, whose judge compares the abandoned requests of its two sides.
	IsCompared func(pool string) bool
	// DoesProbeHang reports whether the leader's last probe of a pool got no response either.
	DoesProbeHang func(pool string) bool
}

// leftPath is a masked path, and when a client last left it.
type leftPath struct {
	path string
	at   time.Time
}

// FindAbandoned returns the requests whose clients left after MinAbandonedWait, and remembers what later periods need.
//
// Such a request has hung if few others succeed on its server, and either a probe of its pool hangs too or, outside a change, clients
// leave several of the pool's paths after an unusually long wait. The others are unexplained, and no failures.
func (h *ResponseHistory) FindAbandoned(entries []accesslog.Entry, p Period) (hung, unexplained []accesslog.Entry) {
	type server struct{ pool, name string }
	var abandoned []*accesslog.Entry
	counts := map[server]int64{}
	for i := range entries {
		e := &entries[i]
		if !e.WasAbandoned() || e.Duration < MinAbandonedWait || p.MayBeSlow(e) {
			continue
		}
		abandoned = append(abandoned, e)
		counts[server{e.Pool, e.Server}]++
		if pool := h.of(e.Pool); pool.mostlyRespondsWithin(e.Duration) {
			pool.addLeftPath(e)
		}
	}

	for _, e := range abandoned {
		pool := h.of(e.Pool)
		isConfirmed := p.DoesProbeHang(e.Pool) || (pool.hasSeveralLeftPaths(e.Time) && !p.IsCompared(e.Pool))
		fewSucceed := p.Successes(e.Pool, e.Server) < pool.toleratedRatio(e.Time)*counts[server{e.Pool, e.Server}]
		if isConfirmed && fewSucceed {
			hung = append(hung, *e)
		} else {
			unexplained = append(unexplained, *e)
		}
	}
	for i := range hung {
		h.of(hung[i].Pool).hungAt = hung[i].Time
	}
	return hung, unexplained
}

func (p *poolHistory) addLeftPath(e *accesslog.Entry) {
	path := maskPath(e.Path)
	others := slices.DeleteFunc(p.leftPaths, func(l leftPath) bool { return l.path == path })
	p.leftPaths = slices.Concat(others[max(0, len(others)+1-severalPaths):], []leftPath{{path, e.Time}})
}

func (p *poolHistory) hasSeveralLeftPaths(now time.Time) bool {
	return len(p.leftPaths) == severalPaths && now.Sub(p.leftPaths[0].at) < severalPathsSpan
}

// toleratedRatio is the number of successes for each abandoned request from which a server is not hanging.
func (p *poolHistory) toleratedRatio(now time.Time) int64 {
	if !p.hungAt.IsZero() && now.Sub(p.hungAt) < hangSpan {
		return hangingRatio
	}
	return 1
}
