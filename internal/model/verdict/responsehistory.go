package verdict

import (
	"net/http"
	"regexp"
	"strings"
	"time"

	"github.com/doproxy/doproxy/internal/model/accesslog"
)

const (
	// poolResponses and endpointResponses are how many response times are remembered, and maxEndpoints for how many endpoints of a pool.
	poolResponses     = 200
	endpointResponses = 20
	maxEndpoints      = 200
	maxEndpointLength = 100
)

// ResponseHistory has how long each pool's latest successful responses took. The zero value is empty.
type ResponseHistory struct {
	pools     map[string]*poolHistory
	responses int64 // orders the endpoints by their last response
}

type poolHistory struct {
	all       responseTimes
	endpoints map[string]*responseTimes

	// strangers are the latest different endpoints that were late without ever having responded, the oldest first.
	strangers []stranger
	// hungAt is when a request was last found to hang.
	hungAt time.Time
}

type responseTimes struct {
	latest []time.Duration
	last   int64 // of ResponseHistory.responses
	// wereLate says of an endpoint's latest requests outside rollouts and shifts whether their clients gave up.
	wereLate []bool
}

// Learn adds the successful responses among some log entries, and forgets the pools that no longer exist.
func (h *ResponseHistory) Learn(entries []accesslog.Entry, exists func(pool string) bool) {
	for i := range entries {
		if e := &entries[i]; isSuccess(e) {
			h.add(e)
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
		h.pools[strings.Clone(pool)] = &poolHistory{endpoints: map[string]*responseTimes{}} // an entry shares memory with the whole log
	}
	return h.pools[pool]
}

func (h *ResponseHistory) add(e *accesslog.Entry) {
	p, endpoint := h.of(e.Pool), endpointOf(e)
	if p.endpoints[endpoint] == nil {
		p.makeRoom()
		p.endpoints[endpoint] = new(responseTimes)
	}

	h.responses++
	p.all.add(e.Latency, poolResponses)
	p.endpoints[endpoint].add(e.Latency, endpointResponses)
	p.endpoints[endpoint].last = h.responses
}

// makeRoom forgets the endpoint that has had no response for longest, if there are too many.
func (p *poolHistory) makeRoom() {
	if len(p.endpoints) < maxEndpoints {
		return
	}
	oldest := ""
	for endpoint, times := range p.endpoints {
		if oldest == "" || times.last < p.endpoints[oldest].last {
			oldest = endpoint
		}
	}
	delete(p.endpoints, oldest)
}

func (t *responseTimes) add(latency time.Duration, most int) {
	t.latest = append(t.latest[max(0, len(t.latest)+1-most):], latency)
}

// areMostlyBelow reports whether nine in ten of the responses took less than a time.
func (t *responseTimes) areMostlyBelow(wait time.Duration) bool {
	slower := 0
	for _, latency := range t.latest {
		if latency >= wait {
			slower++
		}
	}
	return 10*slower <= len(t.latest)
}

var (
	identifier = regexp.MustCompile(`/[^/?]*[0-9][^/?]*`)
	queryValue = regexp.MustCompile(`=[^&]*`)
)

// endpointOf returns a request's method and URL, without the segments that look like IDs and without the values of its query.
func endpointOf(e *accesslog.Entry) string {
	path, query, _ := strings.Cut(e.Path[:min(len(e.Path), maxEndpointLength)], "?")
	return e.Method + " " + identifier.ReplaceAllString(path, "/*") + "?" + queryValue.ReplaceAllString(query, "")
}
