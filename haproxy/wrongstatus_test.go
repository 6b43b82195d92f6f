package haproxy_test

import (
	"fmt"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/doproxy/doproxy/haproxy"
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
