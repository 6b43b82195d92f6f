package haproxy_test

import (
	"encoding/csv"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/haproxy"
)

// TestBackendStartsOnDemand: without a server that serves, the answer says when to come back, and
// each request counts. Servers come and go without a reload.
func TestBackendStartsOnDemand(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.cfg.Backends[0].RetryAfter = 90 * time.Second
	r.start()
	r.apply()
	reloads := r.sync.Status().Reloads

	isAway := func() error {
		resp, err := newClient(true).Get("http://" + r.front + "/x")
		if err != nil {
			return err
		}
		defer resp.Body.Close()
		if got := resp.Header.Get("Retry-After"); resp.StatusCode != http.StatusServiceUnavailable || got != "90" {
			return fmt.Errorf("status %d with Retry-After %q", resp.StatusCode, got)
		}
		return nil
	}
	for n := range 3 {
		r.eventually("the count of a request, which may follow its answer", func() error {
			if total := r.requestTotal("web"); total != n {
				return fmt.Errorf("the backend has counted %d requests of %d", total, n)
			}
			return nil
		})
		if err := isAway(); err != nil {
			t.Error(err)
		}
	}

	app := newApp(t, "a")
	for range 3 {
		r.cfg.Backends[0].Servers = nil
		r.apply()
		if err := isAway(); err != nil {
			t.Error(err)
		}
		r.cfg.Backends[0].Servers = []haproxy.Server{app.server(0)} // it boots
		r.apply()
		if err := isAway(); err != nil {
			t.Errorf("with a server that boots: %v", err)
		}
		r.cfg.Backends[0].Servers = []haproxy.Server{app.server(haproxy.ServingWeight)}
		r.apply()
		r.answers("a")
		r.cfg.Backends[0].Servers = []haproxy.Server{app.server(0)} // it drains
		r.apply()
		r.eventually("the server gets no request", isAway)
	}
	if now := r.sync.Status().Reloads; now != reloads {
		t.Errorf("%d reloads", now-reloads)
	}
}

// requestTotal is the number of requests that HAProxy has counted for a backend.
func (r *rig) requestTotal(backend string) (total int) {
	r.t.Helper()
	rows, err := csv.NewReader(strings.NewReader(strings.TrimPrefix(r.command("show stat " + backend + " 2 -1")[0], "# "))).ReadAll()
	if err != nil || len(rows) < 2 {
		r.t.Fatalf("show stat: %d rows, %v", len(rows), err)
	}
	for i, column := range rows[0] {
		if column == "req_tot" {
			_, _ = fmt.Sscan(rows[1][i], &total)
		}
	}
	return total
}
