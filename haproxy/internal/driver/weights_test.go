package driver

import (
	"slices"
	"testing"
	"time"

	"github.com/doproxy/doproxy/haproxy/internal/config"
)

// TestRampSteps: a weight grows in ten equal steps, from 10 percent at once to all of it at the end, and each step is due when it
// is said to be.
func TestRampSteps(t *testing.T) {
	begin := time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)
	for _, over := range []time.Duration{time.Millisecond, 700 * time.Millisecond, 10 * time.Second, time.Hour} {
		r := ramp{since: begin, over: over}
		var shares []int
		for now := begin; ; {
			share, next := r.shareAt(now)
			shares = append(shares, share)
			if share == 100 {
				if now.Before(begin.Add(over)) || !next.IsZero() {
					t.Errorf("a ramp over %s ends after %s", over, now.Sub(begin))
				}
				break
			}
			if before, _ := r.shareAt(next.Add(-1)); before != share || !next.After(now) {
				t.Fatalf("over %s the step after %d is said to be due at %s", over, share, next.Sub(begin))
			}
			now = next
		}
		if want := []int{10, 20, 30, 40, 50, 60, 70, 80, 90, 100}; !slices.Equal(shares, want) {
			t.Errorf("over %s the steps are %v", over, shares)
		}
	}
	if share, _ := (ramp{since: begin, over: time.Minute}).shareAt(begin.Add(-time.Hour)); share != 10 {
		t.Errorf("with a clock that was set back the share is %d", share)
	}
}

func TestBeginRamp(t *testing.T) {
	now := time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)
	for name, test := range map[string]struct {
		served time.Duration // ago
		isNew  bool
		want   int // percent; 0: there is no ramp
	}{
		"it has just begun to serve":                  {0, true, 10},
		"the clock of the leader is ahead":            {-time.Hour, true, 10},
		"the clock of the leader is behind":           {30 * time.Second, true, 10},
		"this node hears of it late":                  {2 * time.Minute, true, 0},
		"the agent has just started":                  {5 * time.Second, false, 50},
		"it has just started, and it serves for long": {10 * time.Second, false, 0},
		"it has just started with a clock behind":     {-time.Second, false, 0},
	} {
		t.Run(name, func(t *testing.T) {
			r, hasRamp := beginRamp(&config.Server{Weight: 100, Ramp: 10 * time.Second, Served: now.Add(-test.served)}, test.isNew, now)
			if hasRamp != (test.want > 0) || r.share != test.want {
				t.Errorf("got %+v, %v", r, hasRamp)
			}
		})
	}
	for _, s := range []config.Server{{Weight: 100, Served: now}, {Ramp: time.Second, Served: now}} {
		if _, hasRamp := beginRamp(&s, true, now); hasRamp {
			t.Errorf("%+v has a ramp", s)
		}
	}
}

func TestPanic(t *testing.T) {
	for name, test := range map[string]struct {
		others, up int
		want       bool
	}{
		"all are up":        {4, 4, false},
		"half are up":       {4, 2, false},
		"fewer are up":      {5, 2, true},
		"none is up":        {4, 0, true},
		"there are no more": {0, 0, true},
	} {
		b := config.Backend{Servers: []config.Server{{Name: "ejected", Weight: 100, IsEjected: true}, {Name: "boots"}}}
		up := map[string]bool{"ejected": true, "boots": true}
		for i := range test.others {
			s := config.Server{Name: string(rune('a' + i)), Weight: 100}
			up[s.Name] = i < test.up
			b.Servers = append(b.Servers, s)
		}
		if got := isPanicking(&b, func(server string) bool { return up[server] }); got != test.want {
			t.Errorf("%s: %v", name, got)
		}
	}
}
