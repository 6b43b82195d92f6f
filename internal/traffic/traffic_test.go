package traffic

import (
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/internal/traffic/accesslog"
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
