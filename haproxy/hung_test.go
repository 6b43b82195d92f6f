package haproxy_test

import (
	"fmt"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/internal/testutil/rerun"
	"github.com/doproxy/doproxy/inventory"
)

// TestOverloadedAppKeepsItsRequests: an application that misses its health checks while it works off a backlog is not hung.
//
//test:tier full (slow)
func TestOverloadedAppKeepsItsRequests(t *testing.T) {
	t.Parallel()
	const backlog = 100
	var arrived atomic.Int32
	var worker sync.Mutex
	isFull := make(chan struct{})
	a := newHandlerApp(t, "www-1", false, false, func(_ http.ResponseWriter, req *http.Request) {
		if req.Method != http.MethodPost {
			if arrived.Load() == backlog {
				<-req.Context().Done()
			}
			return
		}
		if arrived.Add(1) == backlog {
			close(isFull)
		}
		select {
		case <-isFull:
		case <-t.Context().Done():
		}
		worker.Lock()
		defer worker.Unlock()
		time.Sleep(80 * time.Millisecond)
	})
	r := newWatchfulRig(t)
	r.cfg.Timeouts.Check = time.Second
	web := &r.cfg.Backends[0]
	web.CheckInter, web.Servers = 500*time.Millisecond, []haproxy.Server{a.server(100)}
	r.start()
	r.apply()
	r.answers("")
	var clients sync.WaitGroup
	var failed atomic.Int32
	for range backlog {
		clients.Go(func() {
			res, err := newClient(true).Post("http://"+r.front, "text/plain", strings.NewReader("x"))
			if err != nil || res.Body.Close() != nil || res.StatusCode != http.StatusOK {
				failed.Add(1)
			}
		})
	}
	r.eventually("the backlog", func() error {
		if n := arrived.Load(); n < backlog {
			return fmt.Errorf("%d requests", n)
		}
		return nil
	})
	web.Servers = append(web.Servers, newApp(t, "www-2").server(100))
	r.apply()
	r.awaitCheck("www-1", "L7TOUT")
	if clients.Wait(); failed.Load() > 0 {
		rerun.Forbid(t, rerun.FailedRequest)
		t.Errorf("%d of %d requests failed", failed.Load(), backlog)
	}
}

// TestSlowRequestGetsItsTimeout: a request that occupies the only thread fails the checks, and is still within the pool's timeout.
//
//test:tier full (slow)
func TestSlowRequestGetsItsTimeout(t *testing.T) {
	t.Parallel()
	for name, configure := range map[string]func(*haproxy.Backend){
		"of the pool": func(b *haproxy.Backend) { b.TimeoutServer = time.Hour },
		"of a rule": func(b *haproxy.Backend) {
			b.Options.Rules = []inventory.Rule{{Path: "/slow", Timeout: inventory.Duration(time.Hour)}}
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if err := sendSlowRequest(t, configure); err != nil {
				t.Errorf("got %v, want the response", err)
			}
		})
	}
}

// sendSlowRequest returns the result of a request that blocks its server for longer than a hung one keeps its requests by default.
func sendSlowRequest(t *testing.T, configure func(*haproxy.Backend)) (err error) {
	var thread sync.Mutex
	arrived, finish := make(chan struct{}), make(chan struct{})
	a := newHandlerApp(t, "www-1", false, false, func(_ http.ResponseWriter, req *http.Request) {
		thread.Lock()
		defer thread.Unlock()
		if req.URL.Path != "/slow" {
			return
		}
		close(arrived)
		select {
		case <-finish:
		case <-t.Context().Done():
		}
	})
	r := newWatchfulRig(t)
	r.cfg.Timeouts.Check = time.Second
	web := &r.cfg.Backends[0]
	web.CheckInter, web.Servers = 500*time.Millisecond, []haproxy.Server{a.server(100)}
	configure(web)
	r.start()
	r.apply()
	r.answers("")

	var client sync.WaitGroup
	client.Go(func() {
		res, failure := new(http.Client).Post("http://"+r.front+"/slow", "", nil) // HAProxy would retry a GET
		if err = failure; err == nil && res.Body.Close() == nil && res.StatusCode != http.StatusOK {
			err = fmt.Errorf("status %d", res.StatusCode)
		}
	})
	<-arrived
	web.Servers = append(web.Servers, newApp(t, "www-2").server(100))
	r.apply()
	r.eventually("the busy server to be down", func() error {
		if h := r.health("web/www-1"); h.Status != "DOWN" {
			return fmt.Errorf("got %+v", h)
		}
		return nil
	})
	r.answers("www-2")

	const pastDefaultCut = 4 * time.Second
	for down := r.nextSample().At; r.sync.Sample().Complete.Sub(down) < pastDefaultCut; {
		r.awaitRounds()
	}
	close(finish)
	client.Wait()
	return err
}
