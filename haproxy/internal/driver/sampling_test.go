package driver

import (
	"testing"
	"time"

	"github.com/doproxy/doproxy/haproxy/internal/config"
	"github.com/doproxy/doproxy/haproxy/internal/stats"
	"github.com/doproxy/doproxy/haproxy/runtime"
)

// TestHealthChangeIsNoticed: HAProxy says how many servers of a backend are usable. That is enough to notice that one went down for
// which it was not asked, also if another came up at the same time.
func TestHealthChangeIsNoticed(t *testing.T) {
	all := []config.Server{{Name: "www-1", Weight: 100}, {Name: "www-2", Weight: 100}, {Name: "www-3", Weight: 100}}
	desired := &config.Config{Backends: []config.Backend{{Name: "web", Servers: all}}}
	sampler := sampling{servers: &servers{desired: desired, loaded: new(loaded)}, interval: time.Second}
	row := func(name, status string, weight int) runtime.Row {
		check := "L7OK"
		if status == "DOWN" {
			check = "L4CON"
		}
		return runtime.Row{Kind: runtime.ServerRow, Proxy: "web", Name: name, Key: "web/" + name, Status: status, Check: check, Weight: weight}
	}
	for _, step := range []struct {
		what    string
		usable  int
		servers []runtime.Row // that HAProxy was asked for; all three: for all
		noticed bool
	}{
		{"one is down", 2, []runtime.Row{row("www-1", "UP", 100), row("www-2", "UP", 100), row("www-3", "DOWN", 100)}, false},
		{"nothing changes", 2, []runtime.Row{row("www-3", "DOWN", 100)}, false},
		{"it comes up", 3, []runtime.Row{row("www-3", "UP", 100)}, false},
		{"it goes down", 2, []runtime.Row{row("www-3", "DOWN", 100)}, false},
		{"it comes up while another goes down", 2, []runtime.Row{row("www-3", "UP", 100)}, true},
		{"HAProxy is asked for all", 2, []runtime.Row{row("www-1", "DOWN", 100), row("www-2", "UP", 100), row("www-3", "UP", 100)}, false},
		{"one gives its weight away", 1, []runtime.Row{row("www-1", "DOWN", 100), row("www-2", "DRAIN", 0)}, false},
		{"the last one goes down", 0, []runtime.Row{row("www-1", "DOWN", 100), row("www-2", "DRAIN", 0)}, true},
	} {
		r := &stats.Reading{Servers: step.servers, HasAllServers: len(step.servers) == len(all)}
		r.Proxies = []runtime.Row{{Kind: runtime.BackendRow, Proxy: "web", Usable: step.usable}}
		sampler.asked = nil
		for _, s := range step.servers {
			sampler.asked = append(sampler.asked, s.Key)
		}
		if isExplained := sampler.readServers(r); isExplained == step.noticed {
			t.Errorf("%s: explained %v", step.what, isExplained)
		}
	}
}

// TestFileFollowsQuietly: the file is written when changes pause, and in time while they do not.
func TestFileFollowsQuietly(t *testing.T) {
	began := time.Unix(1_800_000_000, 0)
	now := began
	f := configFile{now: func() time.Time { return now }, quiet: time.Second}
	if _, isDue := f.dueAt(); isDue {
		t.Error("it is due without a change")
	}
	for ; now.Sub(began) < 10*time.Second; now = now.Add(700 * time.Millisecond) {
		f.markChanged()
		want := min(now.Sub(began)+time.Second, 5*time.Second)
		if at, isDue := f.dueAt(); !isDue || at.Sub(began) != want {
			t.Errorf("after changes for %s it is due after %s, want %s", now.Sub(began), at.Sub(began), want)
		}
	}
}
