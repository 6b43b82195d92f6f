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
