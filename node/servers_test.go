package node

import (
	"net/netip"
	"testing"
	"time"

	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/inventory"
)

// TestUncheckedAfterReload: a new worker of HAProxy takes every server for up. Until it has ended a check of one, the node says
// that it does not know, whatever the worker before it had found.
func TestUncheckedAfterReload(t *testing.T) {
	var state inventory.State
	for i, name := range []string{"web-0", "web-1"} {
		state.Droplets.Set(name, &inventory.Droplet{Name: name, Pool: "web", ID: int64(i + 1), Phase: inventory.Serving})
	}
	var states serverStates
	now := time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)
	report := func(first, second haproxy.ServerHealth) [2]string {
		now = now.Add(2 * time.Second)
		node := &inventory.Node{HAProxy: "running", Servers: states.update(&state, haproxy.Sample{
			At: now, Complete: now, Servers: map[string]haproxy.ServerHealth{"web/www-1": first, "web/www-2": second},
		})}
		return [2]string{node.Health(state.Droplets.Get("web-0")).Health, node.Health(state.Droplets.Get("web-1")).Health}
	}
	up, down := haproxy.ServerHealth{Checked: true, Up: true, Check: "L7OK"}, haproxy.ServerHealth{Checked: true, Check: "L4CON"}
	unchecked := haproxy.ServerHealth{Status: "UP 1/3", Check: "INI"}
	if got, want := report(up, down), [2]string{inventory.Up, inventory.Down}; got != want {
		t.Errorf("before the reload: %v, want %v", got, want)
	}
	if got, want := report(unchecked, unchecked), [2]string{inventory.Unchecked, inventory.Unchecked}; got != want {
		t.Errorf("before the first check: %v, want %v", got, want)
	}
	if got, want := report(up, down), [2]string{inventory.Up, inventory.Down}; got != want {
		t.Errorf("after it: %v, want %v", got, want)
	}
}

// TestWrongStatusNamesTheHost: many applications answer 400 to a Host header that they do not know, and nobody sees which one was sent.
func TestWrongStatusNamesTheHost(t *testing.T) {
	var state inventory.State
	state.Pools.Set("web", &inventory.Pool{PoolSpec: inventory.PoolSpec{Name: "web"}})
	address := netip.MustParseAddr("10.0.0.1")
	state.Droplets.Set("web-0", &inventory.Droplet{Name: "web-0", Pool: "web", ID: 1, Phase: inventory.Booting, PrivateIPv4: address})
	now := time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)
	var states serverStates
	got := states.update(&state, haproxy.Sample{At: now, Complete: now, Servers: map[string]haproxy.ServerHealth{
		"web/www-1": {Checked: true, Check: "L7STS/400"}}})["web-0"].Check
	if want := "L7STS/400, Host: localhost"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

// TestDrainingServerWithWeightIsUsed: the report says what HAProxy does, whatever revision it has.
func TestDrainingServerWithWeightIsUsed(t *testing.T) {
	var state inventory.State
	state.Droplets.Set("web-0", &inventory.Droplet{Name: "web-0", Pool: "web", ID: 1, Phase: inventory.Draining})
	for _, weight := range []int{100, 0} {
		health := haproxy.ServerHealth{Checked: true, Up: true, Weight: weight}
		sample := haproxy.Sample{Complete: time.Unix(1, 0), Servers: map[string]haproxy.ServerHealth{"web/www-1": health}}
		if got := new(serverStates).update(&state, sample)["web-0"]; got.IsUsed != (weight > 0) {
			t.Errorf("with weight %d: %+v", weight, got)
		}
	}
}

// TestDropletWithoutAddressIsNotNamed: HAProxy has no server for it, and every node would read of it in every other one's report.
func TestDropletWithoutAddressIsNotNamed(t *testing.T) {
	var state inventory.State
	state.Droplets.Set("web-0", &inventory.Droplet{Name: "web-0", Pool: "web", ID: 1, Phase: inventory.Booting})
	if got := new(serverStates).update(&state, haproxy.Sample{Complete: time.Unix(1, 0)}); len(got) > 0 {
		t.Errorf("the report has %+v", got)
	}
}

// TestSeenChangesForDrains: each change of a report is a write that all nodes read. The leader asks only whether a drain was seen.
func TestSeenChangesForDrains(t *testing.T) {
	var state inventory.State
	state.Droplets.Set("web-0", &inventory.Droplet{Name: "web-0", Pool: "web", ID: 1, Phase: inventory.Draining, Mod: 20})
	r, droplets := NewReporter(ReporterOptions{Now: time.Now}), new(dropletReport)
	for _, step := range [][2]int64{{10, 0}, {19, 0}, {21, 21}, {30, 21}, {0, 0}, {30, 30}} { // the last but one is of a new worker
		f := facts{sample: haproxy.Sample{Revision: step[0]}}
		if got := r.report(&state, &f, droplets).Seen; int64(got) != step[1] {
			t.Errorf("after a sample of revision %d it has seen %d, want %d", step[0], got, step[1])
		}
	}
}
