package dosim

import (
	"bytes"
	"cmp"
	"context"
	"io"
	"net/http"
	"net/netip"
	"slices"
	"strconv"
	"syscall"
)

// Transport sends requests to a simulator in the same process, and to its droplets' applications, without connections: tests in simulated
// time then take a fraction of the work. It implements http.RoundTripper.
type Transport struct {
	Sim *Sim
	// Host is the host and port at which clients expect the simulator.
	Host string
	// Others takes the requests to all other hosts.
	Others http.RoundTripper
}

// RoundTrip has the simulator answer r.
func (t *Transport) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.URL.Host == t.Host {
		return t.callAPI(r)
	}
	a, link, closed := t.Sim.appAt(r.URL.Host)
	if a == nil {
		return t.Others.RoundTrip(r)
	}
	if r.Body != nil {
		defer r.Body.Close()
	}
	if o := link.outage.Load(); o != nil {
		select {
		case <-o.ended:
		case <-r.Context().Done():
			return nil, context.Cause(r.Context())
		}
	}
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	defer context.AfterFunc(closed, cancel)()
	response, err := answerOf(ctx, http.HandlerFunc(a.serve), r)
	switch {
	case closed.Err() != nil:
		return nil, syscall.ECONNRESET
	case r.Context().Err() != nil:
		return nil, context.Cause(r.Context())
	}
	return response, err
}

// callAPI returns when the client leaves, and lets the simulator do the work all the same.
func (t *Transport) callAPI(r *http.Request) (*http.Response, error) {
	type outcome struct {
		response *http.Response
		err      error
	}
	outcomes := make(chan outcome, 1)
	go func() {
		response, err := answerOf(r.Context(), t.Sim.handler, r) //nolint:bodyclose // the client closes it
		if r.Body != nil {
			_ = r.Body.Close()
		}
		outcomes <- outcome{response, err}
	}()
	select {
	case <-r.Context().Done():
		return nil, context.Cause(r.Context())
	case o := <-outcomes:
		return o.response, o.err
	}
}

// ServeIfWell counts a GET of / or /health and returns true, if the application at an address and port would respond with 200 immediately.
// Otherwise the caller must send the request. This is much cheaper for callers that need no body.
func (s *Sim) ServeIfWell(host, path string) bool {
	if path != "/" && path != healthPath {
		return false
	}
	a, link, _ := s.appAt(host)
	if a == nil || link.outage.Load() != nil || a.latency.Load() != 0 || a.responses.Load().behaviour != (Behaviour{}) {
		return false
	}
	if a.handler.Load() != nil {
		return false
	}
	a.requests.Add(1)
	return true
}

// appAt returns the application that serves HTTP at an address and port, the link of that address, and a context that ends when the
// application closes; nil if there is none.
func (s *Sim) appAt(host string) (*app, *link, context.Context) {
	at, err := netip.ParseAddrPort(host)
	if err != nil {
		return nil, nil, nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	serves := func(a *app) bool {
		return a != nil && a.isOpen() && a.port == int(at.Port()) && slices.Contains(a.addresses, at.Addr())
	}
	if a := s.lastApps[at]; serves(a) {
		return a, a.linkTo(at.Addr()), a.opened
	}
	for _, d := range s.state.Droplets {
		if serves(d.app) {
			s.lastApps[at] = d.app
			return d.app, d.app.linkTo(at.Addr()), d.app.opened
		}
	}
	return nil, nil, nil
}

// answerOf returns what a handler answers to a client's request.
func answerOf(ctx context.Context, h http.Handler, r *http.Request) (response *http.Response, err error) {
	served := r.WithContext(ctx)
	served.Host, served.RequestURI = cmp.Or(r.Host, r.URL.Host), r.URL.RequestURI()
	if served.Body == nil {
		served.Body = http.NoBody
	}
	w := &recorder{header: http.Header{}}
	defer func() {
		if problem := recover(); problem == http.ErrAbortHandler { //nolint:errorlint // as net/http compares it
			response, err = nil, syscall.ECONNRESET
		} else if problem != nil {
			panic(problem)
		}
	}()
	h.ServeHTTP(w, served)
	w.WriteHeader(http.StatusOK) // unless it has another one
	return &http.Response{
		Status: strconv.Itoa(w.status) + " " + http.StatusText(w.status), StatusCode: w.status, Proto: "HTTP/1.1", ProtoMajor: 1, ProtoMinor: 1,
		Header: w.header, Body: io.NopCloser(&w.body), ContentLength: int64(w.body.Len()), Request: r,
	}, nil
}

// recorder keeps what a handler answers.
type recorder struct {
	header http.Header
	status int // 0 until there is one
	body   bytes.Buffer
}

func (w *recorder) Header() http.Header { return w.header }

func (w *recorder) WriteHeader(status int) {
	if w.status == 0 {
		w.status = status
	}
}

func (w *recorder) Write(b []byte) (int, error) {
	w.WriteHeader(http.StatusOK)
	return w.body.Write(b)
}
