package traffic

import (
	"context"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/internal/model/accesslog"
	"github.com/doproxy/doproxy/inventory"
)

// Errors are always logged, so without scaling they would dominate the percentiles of a sampled pool.
func TestLatencyIsScaledToCounters(t *testing.T) {
	pools := Table{"web": {Requests: 10_050, App5xx: 50}}
	entries := slices.Concat(
		slices.Repeat([]accesslog.Entry{{Pool: "web", Server: "a", Status: 200, Latency: 10 * time.Millisecond}}, 30),
		slices.Repeat([]accesslog.Entry{{Pool: "web", Server: "a", Status: 500, Latency: time.Second}}, 50))
	addLatency(pools, entries, func(e *accesslog.Entry) string { return e.Pool })
	if got := pools["web"].Latency; got.Count() != 10_050 || got.Above(100*time.Millisecond) != 50 {
		t.Errorf("latency %v", got)
	}
}

type samplingHAProxy struct {
	HAProxy
	oneIn map[string]int
}

func (h samplingHAProxy) SampleLog(_ context.Context, oneIn map[string]int) ([]string, error) {
	maps.Copy(h.oneIn, oneIn)
	return nil, nil
}

func TestSamplingFollowsLoadReloadsAndReaders(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := samplingHAProxy{oneIn: map[string]int{}}
		s := &New(Options{HAProxy: h}).sampler
		state := &inventory.State{Pools: inventory.MapOf(map[string]*inventory.Pool{"web": {}, "quiet": {}})}
		expect := func(what string, worker int, rate int64, want int) {
			t.Helper()
			p := &Period{Seconds: 1, Pools: Table{"web": {Requests: rate}, "quiet": {Requests: 50}}}
			if err := s.adjust(t.Context(), p, state, accesslog.Cursor{worker: 0}); err != nil || h.oneIn["web"] != want || h.oneIn["quiet"] != 1 {
				t.Errorf("%s: %v, %v", what, h.oneIn, err)
			}
		}
		expect("busy", 1, 10_000, 50)
		clear(h.oneIn)
		expect("reloaded", 2, 10_000, 50)
		if wasSampled, _ := s.selectPools(t.Context(), []string{"web"}, true); !wasSampled || h.oneIn["web"] != 1 {
			t.Errorf("following does not suspend sampling immediately: %v", h.oneIn)
		}
		expect("followed", 2, 10_000, 1)
		time.Sleep(2 * followFor)
		expect("no longer followed", 2, 10_000, 50)
		expect("idle", 2, 0, 25)
	})
}

func TestErrorInProgressStaysTheApps(t *testing.T) {
	m := meter{last: &haproxy.Traffic{}}
	for i, step := range []struct{ backend, servers, wantApp, wantProxy int64 }{{0, 1, 1, 0}, {1, 1, 0, 0}, {3, 1, 0, 2}} {
		p, _ := m.measure(haproxy.Sample{Traffic: &haproxy.Traffic{
			Pools: map[string]haproxy.TrafficCounts{"web": {Requests: 4, ServerErrors: step.backend, InFlight: 1}},
			Apps:  map[string]haproxy.TrafficCounts{"web": {Requests: 4, ServerErrors: step.servers}},
		}}, func(string) bool { return true })
		if got := p.Pools["web"]; got.App5xx != step.wantApp || got.Proxy5xx != step.wantProxy {
			t.Errorf("step %d: %+v", i, got)
		}
	}
}

func TestHistoryIsBoundedAndSurvivesDamage(t *testing.T) {
	o := Options{Dir: t.TempDir(), Logger: slog.New(slog.DiscardHandler)}
	c, at := New(o), time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	for range 3 * 24 * 3 {
		c.history.add(&Period{Start: at, Seconds: 5, Pools: Table{"web": {Requests: 7}, "api": {Requests: 1}}})
		at = at.Add(20 * time.Minute)
	}
	file, err := os.OpenFile(filepath.Join(o.Dir, "2030-01-03T23", "web"), os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		t.Fatal(err)
	}
	file.WriteString("\n{\"start\":\x00")
	file.Close()
	c.history.close()
	if hours, _ := os.ReadDir(o.Dir); len(hours) != 25 {
		t.Errorf("%d hours are kept", len(hours))
	}
	periods, err := New(o).History(t.Context(), HistoryRequest{Pools: []string{"web"}, Since: at.Add(-Retention), Step: time.Hour})
	if err != nil || len(periods) != 24 {
		t.Fatalf("%d periods: %v", len(periods), err)
	}
	for _, p := range periods {
		if p.Seconds != 15 || len(p.Pools) != 1 || p.Pools["web"].Requests != 21 {
			t.Errorf("%+v", p)
		}
	}
}

type loggingHAProxy struct {
	samplingHAProxy
	log string
}

func (h loggingHAProxy) ReadLogs(context.Context) (map[int]string, error) {
	return map[int]string{1: h.log}, nil
}

// An empty result would suggest that the host gets no requests.
func TestHostFilterNeedsTheTemplate(t *testing.T) {
	for fields, isValid := range map[string]bool{"web": false, "web host=b.test": true} {
		c := New(Options{State: func() *inventory.State { return &inventory.State{} }, HAProxy: loggingHAProxy{
			log: "<134>1 2026-12-28T07:57:15Z - haproxy 1 - " + fields + ` 203.0.113.7:1 [-] f web/a 0/0/0/4/5 200 49 - - ---- "GET / HTTP/1.1"`,
		}})
		if _, err := c.Log(t.Context(), LogRequest{Filter: accesslog.Filter{Host: "a.test"}}); (err == nil) != isValid {
			t.Errorf("%s: %v", fields, err)
		}
	}
}

func TestSumOfPools(t *testing.T) {
	sum := Table{"b": {Requests: 2, Connections: 1, Markers: []Marker{{To: 2}}}, "c": {Requests: 3, Connections: 2}}.sumInto("a")
	if a, b := sum["a"], sum["b"]; len(sum) != 2 || a.Requests != 5 || a.Connections != 3 || len(a.Markers) != 0 || b.Requests != 0 || len(b.Markers) != 1 {
		t.Errorf("%+v", sum)
	}
}

// The copy that an agent starts with has pools, but not their generations.
func TestNoMarkersAfterStart(t *testing.T) {
	saved, listed, p := inventory.NewState(), inventory.NewState(), newPeriod(time.Time{})
	saved.Pools.Set("web", &inventory.Pool{})
	listed.Pools, listed.Listed = saved.Pools, true
	listed.Rollouts.Set("web", &inventory.Rollout{Generation: 4})
	if addMarkers(p, time.Time{}, saved, listed); len(p.Pools) > 0 {
		t.Errorf("the start is marked: %+v", p.Pools)
	}
}
