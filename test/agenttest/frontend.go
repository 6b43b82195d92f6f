package agenttest

import (
	"cmp"
	"context"
	"errors"
	"io"
	"net/http"
	"sync"
	"syscall"
	"time"

	"github.com/doproxy/doproxy/internal/model/routing"
	"github.com/doproxy/doproxy/internal/model/treatment"
	"github.com/doproxy/doproxy/inventory"
)

var (
	errAbandoned     = errors.New("the client left before the response")
	errServerTimeout = errors.New("the droplet did not respond within the pool's timeout")
	errNoServer      = errors.New("the pool has no healthy server")
)

// Frontend is where clients enter a node's HAProxy. It implements http.RoundTripper, and is closer to the real one than HAProxy.Get: it
// follows routes, splits, weights and slow start, enforces the pool's timeout, logs abandoned requests, and holds a server's session
// until the response's body is closed. It enforces no limits or access rules, and of the cookies it knows only that of stale tabs.
type Frontend struct {
	node *Node

	mu      sync.Mutex
	state   *inventory.State // from which site was made
	site    *treatment.Site
	credits map[string]int // of each pool in the round robin of a split
}

// Frontend returns a new entrance to the node's HAProxy.
func (n *Node) Frontend() *Frontend { return &Frontend{node: n, credits: map[string]int{}} }

// RoundTrip returns what a client gets for a request without a body. It returns an error only if the client leaves or HAProxy is down.
func (f *Frontend) RoundTrip(r *http.Request) (*http.Response, error) {
	if !f.node.HAProxy.IsRunning() {
		return nil, errStopped
	}
	outcome := f.chooseOutcome(r)
	if outcome.Response != nil {
		return ownResponse(r, outcome.Response.Status), nil
	}
	return f.node.HAProxy.proxy(outcome.Pool.Name, f.withBackendHost(outcome.Pool.Name, r))
}

// withBackendHost returns a request with the Host header that the node's backend of a pool sets, if it sets one.
func (f *Frontend) withBackendHost(pool string, r *http.Request) *http.Request {
	p := f.node.cluster.LastState().PoolsOf(f.node.Name).Get(pool)
	if p == nil || p.Backend.RequestHeaders["Host"] == "" {
		return r
	}
	changed := r.Clone(r.Context())
	changed.Host = p.Backend.RequestHeaders["Host"]
	return changed
}

// Pools returns the pools that get some of the requests for a host and path.
func (f *Frontend) Pools(host, path string) (pools []string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, o := range f.outcomes(host, path) {
		if o.Pool != nil && o.Percent > 0 {
			pools = append(pools, o.Pool.Name)
		}
	}
	return pools
}

// outcomes returns what may happen to a request. f.mu is held.
func (f *Frontend) outcomes(host, path string) []treatment.Outcome {
	if state := f.node.cluster.LastState(); state != f.state {
		f.state = state
		f.site = treatment.NewSite(state)
	}
	return f.site.Treat(treatment.Request{Request: routing.Request{Host: host, Path: path, Method: http.MethodGet}}).Outcomes
}

func (f *Frontend) chooseOutcome(r *http.Request) treatment.Outcome {
	f.mu.Lock()
	defer f.mu.Unlock()
	outcomes := f.outcomes(cmp.Or(r.Host, r.URL.Host), r.URL.Path)
	if len(outcomes) == 1 {
		return outcomes[0]
	}

	var chosen treatment.Outcome
	for _, o := range outcomes {
		if o.Percent == 0 {
			continue
		}
		f.credits[o.Pool.Name] += o.Percent
		if chosen.Pool == nil || f.credits[o.Pool.Name] > f.credits[chosen.Pool.Name] {
			chosen = o
		}
	}
	f.credits[chosen.Pool.Name] -= 100
	return chosen
}

// ownResponse returns a response that HAProxy generates.
func ownResponse(r *http.Request, status int) *http.Response {
	return &http.Response{StatusCode: status, Status: http.StatusText(status), Header: http.Header{}, Body: http.NoBody, Request: r}
}

// proxy forwards a request to a pool, and counts and logs it.
func (h *HAProxy) proxy(pool string, r *http.Request) (*http.Response, error) {
	const tries = 4 // the template has "retries 3"
	finish := h.countRequest(pool)
	began := time.Now()

	var response *http.Response
	name, err := "<NOSRV>", errNoServer
	for range tries {
		s, timeout := h.chooseServer(pool)
		if s == nil {
			break
		}
		name = s.name
		response, err = h.tryServer(s, r, timeout)
		if !errors.Is(err, syscall.ECONNREFUSED) && !errors.Is(err, syscall.ECONNRESET) {
			break
		}
	}

	finish(err)
	h.logRequest(pool, name, r.URL.RequestURI(), time.Since(began), err)
	if errors.Is(err, errAbandoned) {
		return nil, context.Cause(r.Context())
	}
	if response == nil {
		status, _ := statusOf(err)
		return ownResponse(r, status), nil
	}
	return response, nil
}

// share is a server's part in the weighted round robin. It is guarded by HAProxy.mu.
type share struct {
	since  time.Time // when the server got its weight
	ramp   time.Duration
	credit int
}

// percent returns how much of its weight the server has. During a ramp that grows from 10 in steps of 10.
func (s share) percent() int {
	elapsed := time.Since(s.since)
	if elapsed >= s.ramp {
		return 100
	}
	return 10 + 10*int(9*elapsed/s.ramp)
}

// chooseServer returns the server whose turn it is, or nil, and how long it may take to respond.
func (h *HAProxy) chooseServer(pool string) (chosen *server, timeout time.Duration) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.turn++
	total := 0
	for _, s := range h.serving(pool) {
		weight := s.health.Weight * s.share.percent()
		total += weight
		s.share.credit += weight
		if chosen == nil || s.share.credit > chosen.share.credit {
			chosen = s
		}
	}
	if chosen == nil {
		return nil, 0
	}

	chosen.share.credit -= total
	if timeout := h.findBackend(pool).TimeoutServer; timeout > 0 {
		return chosen, timeout
	}
	return chosen, h.config.Timeouts.WithDefaults().Server
}

// tryServer sends a request to one server. A status of 400 or above yields both the response and a *statusError.
func (h *HAProxy) tryServer(s *server, r *http.Request, timeout time.Duration) (*http.Response, error) {
	ctx, cancel := context.WithTimeoutCause(r.Context(), timeout, errServerTimeout)
	defer cancel()
	forwarded := r.Clone(ctx)
	forwarded.Host = cmp.Or(r.Host, r.URL.Host)
	forwarded.URL.Host = s.address

	began := time.Now()
	endSession := h.beginSession(s)
	response, err := h.client.RoundTrip(forwarded)
	if err != nil {
		endSession()
		if r.Context().Err() != nil {
			return nil, errAbandoned // HAProxy counts neither a response nor an error
		}
	} else {
		response.Request = r
		response.Body = sessionBody{response.Body, endSession}
		if response.StatusCode >= http.StatusBadRequest {
			err = &statusError{code: response.StatusCode}
		}
	}

	h.mu.Lock()
	defer h.mu.Unlock()
	s.countAnswer(time.Since(began), err)
	if response != nil {
		h.followTab(s, r, response)
	}
	return response, err
}

// beginSession counts a request of a server, which has a session until end is called.
func (h *HAProxy) beginSession(s *server) (end func()) {
	h.mu.Lock()
	defer h.mu.Unlock()
	s.counts.Requests++
	s.counts.Unanswered++
	s.health.Sessions++
	return sync.OnceFunc(func() {
		h.mu.Lock()
		defer h.mu.Unlock()
		s.health.Sessions--
	})
}

// sessionBody is the body of a response whose session ends when it is closed.
type sessionBody struct {
	io.ReadCloser
	endSession func()
}

// Close closes the body and ends the session.
func (b sessionBody) Close() error {
	b.endSession()
	return b.ReadCloser.Close()
}
