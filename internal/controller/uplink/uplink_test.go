package uplink

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/inventory"
)

var noon = time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)

// TestAPIResult has one letter for each request: r got a response, and m missed it.
func TestAPIResult(t *testing.T) {
	for requests, want := range map[string]inventory.APIReach{
		"": "", "r": inventory.APIResponds, "mm": inventory.APIDoubtful, "rmmm": inventory.APISilent,
		"mmrmm": inventory.APIDoubtful, "mmmrr": inventory.APIDoubtful, "mmmrrr": inventory.APIResponds,
	} {
		var test apiTest
		for _, request := range requests {
			test.record(map[rune]error{'m': context.DeadlineExceeded}[request], noon)
		}
		if got := test.result(); got != want {
			t.Errorf("after %q: got %q, want %q", requests, got, want)
		}
	}
}

// fakeHAProxy has a log, unless that is empty, and a count of requests.
type fakeHAProxy struct {
	log      string
	requests int64
}

func (h *fakeHAProxy) ReadLogs(context.Context) (map[int]string, error) {
	if h.log == "" {
		return nil, errors.New("no log buffer")
	}
	return map[int]string{1: h.log}, nil
}

func (h *fakeHAProxy) Sample() haproxy.Sample {
	return haproxy.Sample{Traffic: &haproxy.Traffic{Pools: map[string]haproxy.TrafficCounts{"web": {Requests: h.requests}}}}
}

func logLine(client string, ended time.Time, took time.Duration) string {
	return fmt.Sprintf(`<134>1 %s - haproxy 1 - - host=shop.test %s:4711 [-] doproxy web/www-1 0/0/0/0/%d 200 100 - - ---- 1/1/0/0/0 0/0 `+
		`"GET / HTTP/1.1"`, ended.Format(time.RFC3339Nano), client, took.Milliseconds())
}

func TestArrivalsInLog(t *testing.T) {
	for name, test := range map[string]struct {
		log    string
		isIdle bool
	}{
		"a new request":                    {logLine("198.51.100.7", noon, time.Second), false},
		"a new request over IPv6":          {logLine("2001:db8::7", noon, time.Second), false},
		"an old request":                   {logLine("198.51.100.7", noon.Add(-time.Minute), 0), true},
		"an old request that has just cut": {logLine("198.51.100.7", noon, time.Minute), true},
		"a private client":                 {logLine("10.132.0.9", noon, 0), true},
		"a route check":                    {logLine("127.0.0.1", noon, 0), true},
		"a clock that was set back":        {logLine("198.51.100.7", noon.Add(time.Hour), 0), true},
	} {
		a := arrivals{haproxy: &fakeHAProxy{log: test.log}}
		a.update(t.Context(), noon)
		if got := a.isIdle(noon); got != test.isIdle {
			t.Errorf("%s: got idle %t, want %t", name, got, test.isIdle)
		}
	}
}

// TestArrivalsWithCustomTemplate: a log that is missing, or names no clients, does not make a busy node look idle.
func TestArrivalsWithCustomTemplate(t *testing.T) {
	for _, log := range []string{"", "web/www-1 0/0/0/0/1 200"} {
		h := &fakeHAProxy{log: log}
		a := arrivals{haproxy: h}
		for i, step := range []struct {
			requests int64
			isIdle   bool
		}{{5, false}, {5, false}, {9, false}, {9, false}, {9, true}} {
			now := noon.Add(time.Duration(i) * 6 * time.Second)
			h.requests = step.requests
			a.update(t.Context(), now)
			if got := a.isIdle(now); got != step.isIdle {
				t.Errorf("with the log %q, at step %d: got idle %t, want %t", log, i, got, step.isIdle)
			}
		}
	}
}
