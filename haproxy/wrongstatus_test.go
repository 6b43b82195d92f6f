package haproxy_test

import (
	"fmt"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/inventory"
)

// The status that an application answers a health check with says more than that it is wrong.
func TestWrongStatusOfAHealthCheck(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	a := newApp(t, "a")
	a.health = "/health/right"
	r.cfg.Backends[0].HealthCheckPath = "/health/wrong"
	r.cfg.Backends[0].Servers = []haproxy.Server{a.server(100)}
	r.start()
	r.push()
	r.eventually("the check's status", func() error {
		if h := r.health("web/" + a.server(100).Name); h.Check != "L7STS/404" {
			return fmt.Errorf("the check says %q", h.Check)
		}
		return nil
	})
}

// HAProxy clears the status of the last check when it starts the next one, which a slow application makes visible.
func TestStatusIsKeptWhileACheckRuns(t *testing.T) {
	t.Parallel()
	for name, want := range map[string]struct {
		status       int
		check        string
		isRedirected bool
	}{
		"error":    {http.StatusInternalServerError, "L7STS/500", false},
		"redirect": {http.StatusFound, "L7OK", true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var checks atomic.Int64
			a := newHandlerApp(t, "www-1", false, false, func(w http.ResponseWriter, _ *http.Request) {
				checks.Add(1)
				time.Sleep(400 * time.Millisecond)
				w.WriteHeader(want.status)
			})
			r := newRig(t)
			r.options.StatsInterval = 50 * time.Millisecond
			r.cfg.Backends[0].CheckInter = time.Second
			r.cfg.Backends[0].Servers = []haproxy.Server{a.server(100)}
			r.start()
			r.push()

			key := "web/" + a.server(100).Name
			checkResult := func() error {
				if got := r.health(key); got.Check != want.check || got.IsRedirected != want.isRedirected {
					return fmt.Errorf("got %+v, want %+v", got, want)
				}
				return nil
			}
			r.eventually("the first result", checkResult)

			last := checks.Load() + 3
			r.eventually("two more checks", func() error {
				if err := checkResult(); err != nil {
					t.Fatal(err)
				}
				if got := checks.Load(); got < last {
					return fmt.Errorf("got %d checks, want %d", got, last)
				}
				return nil
			})
		})
	}
}

func TestRateLimitedCheckKeepsServerUp(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		healthStatus string
		status       int
		wantCheck    string
	}{
		"429 by default":         {"", http.StatusTooManyRequests, "L7OK"},
		"another 4xx":            {"", http.StatusForbidden, "L7STS/403"},
		"429 with health_status": {"200-399", http.StatusTooManyRequests, "L7STS/429"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var isLimited atomic.Bool
			r := newWatchfulRig(t)
			r.serveHandler(func(w http.ResponseWriter, req *http.Request) {
				if req.URL.Path == "/" && isLimited.Load() {
					w.WriteHeader(test.status)
				}
			}, inventory.Backend{HealthStatus: test.healthStatus})

			isLimited.Store(true)
			wantUp := test.wantCheck == "L7OK"
			r.eventually("the check's result", func() error {
				if h := r.health("web/www-1"); h.Check != test.wantCheck || h.IsRateLimited != wantUp {
					return fmt.Errorf("got %+v, want %s", h, test.wantCheck)
				}
				if _, err := r.get("/x"); (err == nil) != wantUp {
					return fmt.Errorf("a client got %v, want a response: %t", err, wantUp)
				}
				return nil
			})
		})
	}
}
