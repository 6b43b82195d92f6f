package agenttest

import (
	"time"

	"github.com/doproxy/doproxy/haproxy"
)

// load is what one HAProxy has counted for one pool.
type load struct {
	counts haproxy.PoolCounts // of requests that were sent

	// What SetLoad added.
	requests  float64 // until since
	perSecond float64
	since     time.Time
	inFlight  int
}

// SetLoad has a pool's clients send so many requests a second from now on, in equal parts to
// each HAProxy, of which so many are in flight at a time. They are counted and not sent, so that a test
// can have any number of them. Those of Clients are counted beside them.
func (c *Cluster) SetLoad(pool string, requestsPerSecond float64, inFlight int) {
	nodes := c.CurrentNodes()
	for i, n := range nodes {
		share := (inFlight + i) / len(nodes)
		n.HAProxy.setLoad(pool, requestsPerSecond/float64(len(nodes)), share)
	}
}

func (h *HAProxy) setLoad(pool string, perSecond float64, inFlight int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	l := h.load(pool)
	now := time.Now()
	l.requests, l.since = l.total(now), now
	l.perSecond, l.inFlight = perSecond, inFlight
}

// load returns the load of a pool. h.mu is held.
func (h *HAProxy) load(pool string) *load {
	if h.loads[pool] == nil {
		h.loads[pool] = &load{since: time.Now()}
	}
	return h.loads[pool]
}

// total returns how many requests SetLoad has added by now.
func (l *load) total(now time.Time) float64 {
	return l.requests + l.perSecond*now.Sub(l.since).Seconds()
}

// countRequest counts a request that a client sends, until done is called with what came of it.
func (h *HAProxy) countRequest(pool string) (done func(error)) {
	h.mu.Lock()
	defer h.mu.Unlock()
	began, counts := time.Now(), &h.load(pool).counts
	counts.Requests++
	counts.InFlight++
	counts.Clients++
	return func(err error) {
		h.mu.Lock()
		defer h.mu.Unlock()
		counts.InFlight--
		counts.Clients--
		counts.ResponseTime = time.Since(began)
		if status, _ := statusOf(err); status/100 == 4 {
			counts.ClientErrors++
		} else if err != nil {
			counts.ServerErrors++
		}
	}
}

// poolCounts returns what HAProxy has counted since it began, by pool. h.mu is held.
func (h *HAProxy) poolCounts() map[string]haproxy.PoolCounts {
	now, all := time.Now(), make(map[string]haproxy.PoolCounts, len(h.loads))
	for pool, l := range h.loads {
		counts := l.counts
		counts.Requests += int64(l.total(now))
		counts.InFlight += l.inFlight
		counts.Clients += l.inFlight
		all[pool] = counts
	}
	return all
}
