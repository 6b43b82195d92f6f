package dosim

import (
	"crypto/subtle"
	"encoding/json"
	"maps"
	"net"
	"net/http"
	"strconv"
	"strings"
	"time"
)

// handle does the work of an API call; it is called with Sim.mu held.
type handle func(r *request) answer

// withResource gives a handler the resource that the path names, and responds with 404 if there is none.
func withResource[T any](find func(*request) *T, h func(*request, *T) answer) handle {
	return func(r *request) answer {
		if resource := find(r); resource != nil {
			return h(r, resource)
		}
		return notFound
	}
}

// endpoint wraps a handle: it counts the call, injects the faults that are set, and checks
// the token and the rate limit.
type endpoint struct {
	sim              *Sim
	method, template string
	handle           handle
}

func (e endpoint) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, err := readBody(r)
	b := e.countCall(r.URL.Path, body)
	if err != nil {
		e.write(w, badRequest(err.Error()), nil)
		return
	}
	e.wait(b.latency)
	if e.dropAnswer(w, r, b, Before) {
		return
	}
	a, limits := e.work(&request{http: r, body: body}, b)
	if e.dropAnswer(w, r, b, After) {
		return
	}
	e.write(w, a, limits)
}

// countCall counts a call and selects the faults for it.
func (e endpoint) countCall(path string, body []byte) injection {
	e.sim.mu.Lock()
	defer e.sim.mu.Unlock()
	e.sim.calls.of(e.method, e.template).Count++
	if len(e.sim.state.Faults) == 0 {
		return injection{}
	}
	b, left := selectFaults(e.sim.state.Faults, e.method, e.template, path, body)
	if len(left) != len(e.sim.state.Faults) || b.fault != nil {
		e.sim.saveSoon()
	}
	e.sim.state.Faults = left
	return b
}

func (e endpoint) countAnswer(status int) {
	e.sim.mu.Lock()
	defer e.sim.mu.Unlock()
	e.sim.calls.of(e.method, e.template).Statuses[strconv.Itoa(status)]++
}

// wait delays a call, whether or not its client is still there.
func (e endpoint) wait(d time.Duration) {
	if d <= 0 {
		return
	}
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
	case <-e.sim.ctx.Done():
	}
}

// dropAnswer hangs or resets a call if its fault says so, and reports whether it did.
func (e endpoint) dropAnswer(w http.ResponseWriter, r *http.Request, b injection, when string) bool {
	switch {
	case b.is(FaultHang, when):
		e.countAnswer(0)
		select {
		case <-r.Context().Done():
		case <-e.sim.ctx.Done():
		}
	case b.is(FaultReset, when):
		e.countAnswer(0)
	default:
		return false
	}
	reset(w)
	return true
}

// reset ends the connection with a TCP reset, or as abruptly as the server can.
func reset(w http.ResponseWriter) {
	conn, _, err := http.NewResponseController(w).Hijack()
	if err != nil {
		panic(http.ErrAbortHandler)
	}
	if tcp, isTCP := conn.(*net.TCPConn); isTCP {
		_ = tcp.SetLinger(0) // a plain close is the next best
	}
	_ = conn.Close()
}

// work does the call and turns the answer's body into JSON while the state
// cannot change.
func (e endpoint) work(r *request, b injection) (answer, http.Header) {
	e.sim.mu.Lock()
	defer e.sim.mu.Unlock()
	e.sim.timeline.catchUp()
	r.now = time.Now()
	scopes, authorized := e.authorize(r.http)
	if !authorized {
		return unauthorized, nil
	}
	allowed, limits := e.limiter().take(r.now)
	if !allowed {
		return tooManyRequests, limits
	}
	if !isPermitted(scopes, e.method, e.template, r) {
		return forbidden, limits
	}
	if a, refused := b.refusal(Before); refused {
		return a, limits
	}
	if b.is(FaultStuck, Before) || b.is(FaultErrored, Before) {
		r.fails = b.fault.Kind
	}
	if e.sim.isPathLagging(r) {
		return notFound, limits
	}
	a := e.handle(r)
	if r.http.Method != http.MethodGet && a.status < 300 {
		e.sim.saveSoon()
	}
	if a, refused := b.refusal(After); refused {
		return a, limits
	}
	if _, isError := a.body.(errorBody); a.body != nil && !isError {
		encoded, err := json.Marshal(a.body)
		if err == nil && b.is(FaultEdit, After) {
			encoded, err = edited(encoded, b.fault.Omit, b.fault.Set)
		}
		if err != nil {
			e.sim.log.Error("cannot encode the response", "path", r.http.URL.Path, "error", err)
			return refuse(http.StatusInternalServerError, "server_error", "Unexpected server-side error"), limits
		}
		a.body = json.RawMessage(encoded)
	}
	return a, limits
}

// authorize returns the scopes of a call's token, nil for every scope.
func (e endpoint) authorize(r *http.Request) (scopes []string, ok bool) {
	token, found := strings.CutPrefix(r.Header.Get("Authorization"), "Bearer ")
	if !found {
		return nil, false
	}
	if subtle.ConstantTimeCompare([]byte(token), []byte(e.sim.options.Token)) == 1 {
		return nil, true
	}
	scopes, ok = e.sim.options.LimitedTokens[token]
	return append([]string{}, scopes...), ok
}

// write sends an answer as DigitalOcean sends it. An answer's body is an
// errorBody, JSON that is ready, a foreignBody, or nothing.
func (e endpoint) write(w http.ResponseWriter, a answer, limits http.Header) {
	e.countAnswer(a.status)
	h := w.Header()
	maps.Copy(h, limits)
	id := newUUID()
	h.Set("x-request-id", id)
	h.Set("content-type", "application/json; charset=utf-8")
	var body []byte
	switch b := a.body.(type) {
	case errorBody:
		b.RequestID = id
		body, _ = json.Marshal(b) // three strings
	case json.RawMessage:
		body = b
	case foreignBody:
		h.Set("content-type", b.contentType)
		body = []byte(b.text)
	default:
		w.WriteHeader(a.status)
		return
	}
	h.Set("content-length", strconv.Itoa(len(body)))
	w.WriteHeader(a.status)
	_, _ = w.Write(body) // a client that left needs no answer
}
