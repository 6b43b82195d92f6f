package haproxy_test

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/haproxy"
)

// newStreamRig serves a pool whose streams are closed within a time of a drain. Its responses never end, and have the type in the query.
func newStreamRig(t *testing.T, within time.Duration) *rig {
	r, ended := newRig(t), make(chan struct{})
	a := newHandlerApp(t, "www-1", false, false, func(w http.ResponseWriter, req *http.Request) {
		switch req.URL.Path {
		case "/echo":
			echo(w)
		case "/endless":
			w.Header().Set("Content-Type", req.URL.RawQuery)
			w.(http.Flusher).Flush()
			<-ended
		}
	})
	t.Cleanup(func() { close(ended) })
	r.cfg.Backends[0].StreamDrain = within
	r.cfg.Backends[0].Servers = []haproxy.Server{a.server(100)}
	r.start()
	r.apply()
	return r
}

// open begins a response that never ends. The channel is closed when its connection is.
func (r *rig) open(method, contentType string) <-chan struct{} {
	request := must(http.NewRequestWithContext(r.t.Context(), method, "http://"+r.front+"/endless?"+contentType, strings.NewReader("")))
	response := must(newClient(true).Transport.RoundTrip(request)) //nolint:bodyclose // the goroutine does
	return whenClosed(response.Body)
}

func whenClosed(body io.ReadCloser) <-chan struct{} {
	closed := make(chan struct{})
	go func() {
		defer close(closed)
		defer body.Close()
		_, _ = io.Copy(io.Discard, body)
	}()
	return closed
}

func countClosed(all ...<-chan struct{}) (n int) {
	for _, closed := range all {
		select {
		case <-closed:
			n++
		default:
		}
	}
	return n
}

func (r *rig) drainFirstServer() {
	b := &r.cfg.Backends[0]
	b.Servers[0].Weight = 0
	b.Servers[0].IsDraining = true
	b.Servers = append(b.Servers, newApp(r.t, "www-2").server(100))
	r.apply()
}

func (r *rig) awaitClosed(want int, all ...<-chan struct{}) {
	r.t.Helper()
	r.eventually("streams are closed", func() error {
		if got := countClosed(all...); got < want {
			return fmt.Errorf("got %d, want %d", got, want)
		}
		return nil
	})
}

func TestDrainClosesOnlyStreams(t *testing.T) {
	t.Parallel()
	r := newStreamRig(t, time.Second)
	var streams, others []<-chan struct{}
	for _, reloads := range []bool{true, false} { // the first ones stay in an old worker
		socket, _ := r.tunnel()
		streams = append(streams, whenClosed(socket), r.open(http.MethodGet, "text/event-stream"))
		others = append(others, r.open(http.MethodPost, "text/event-stream"), r.open(http.MethodGet, "application/zip"))
		if reloads {
			r.reload()
		}
	}

	r.drainFirstServer()
	r.awaitClosed(len(streams), streams...)
	r.sampled("only the other requests remain", func(h haproxy.ServerHealth, _ haproxy.Sample) bool { return h.Sessions == len(others) })
	if got := countClosed(others...); got != 0 {
		t.Errorf("got %d other requests closed, want 0", got)
	}
}

func TestDrainSpreadsTheClosingOfStreams(t *testing.T) {
	t.Parallel()
	r := newStreamRig(t, time.Hour)
	streams := make([]<-chan struct{}, 200)
	for i := range streams {
		socket, _ := r.tunnel()
		streams[i] = whenClosed(socket)
	}

	r.drainFirstServer()
	r.awaitClosed(1, streams...)
	if got := countClosed(streams...); got > len(streams)/4 {
		t.Errorf("got %d of %d streams closed together, want a few", got, len(streams))
	}
}
