package verdict

import (
	"net/http"
	"strings"
	"time"

	"github.com/doproxy/doproxy/internal/model/accesslog"
)

// poolResponses is how many response times of a pool are remembered.
const poolResponses = 200

// ResponseHistory has how long each pool's latest successful responses took, and where its clients have left. The zero value is empty.
type ResponseHistory struct {
	pools map[string]*poolHistory
}

type poolHistory struct {
	latencies []time.Duration
	// leftPaths are the latest different paths at which clients left after an unusually long wait, the oldest first.
	leftPaths []leftPath
	// hungAt is when a request was last found to hang.
	hungAt time.Time
}

// Learn adds the successful responses among some log entries, and forgets the pools that no longer exist.
func (h *ResponseHistory) Learn(entries []accesslog.Entry, exists func(pool string) bool) {
	for i := range entries {
		if e := &entries[i]; isSuccess(e) {
			p := h.of(e.Pool)
			p.latencies = append(p.latencies[max(0, len(p.latencies)+1-poolResponses):], e.Latency)
		}
	}
	for pool := range h.pools {
		if !exists(pool) {
			delete(h.pools, pool)
		}
	}
}

func isSuccess(e *accesslog.Entry) bool {
	hasResponse := e.Server != "" && e.Latency >= 0
	return hasResponse && e.Status < http.StatusBadRequest
}

// of returns the history of a pool, which it adds if necessary.
func (h *ResponseHistory) of(pool string) *poolHistory {
	if h.pools == nil {
		h.pools = map[string]*poolHistory{}
	}
	if h.pools[pool] == nil {
		h.pools[strings.Clone(pool)] = new(poolHistory) // an entry shares memory with the whole log
	}
	return h.pools[pool]
}

// mostlyRespondsWithin reports whether at most one in ten of the responses took as long as a wait.
func (p *poolHistory) mostlyRespondsWithin(wait time.Duration) bool {
	slower := 0
	for _, latency := range p.latencies {
		if latency >= wait {
			slower++
		}
	}
	return 10*slower <= len(p.latencies)
}
