package lifecycle

import (
	"net/netip"
	"testing"
	"time"

	"github.com/doproxy/doproxy/fleet/internal/draft"
	"github.com/doproxy/doproxy/fleet/internal/observe"
	"github.com/doproxy/doproxy/inventory"
)

func TestDecideBoot(t *testing.T) {
	now := time.Date(2027, 1, 1, 12, 0, 0, 0, time.UTC)
	const (
		within    = 10 * time.Minute
		unhealthy = "not healthy within 10m0s"
	)
	failed := &inventory.Boot{State: inventory.BootFailed, Message: "exit 1"}
	removal := func(reason string) bootOutcome {
		return bootOutcome{action: bootRemove, reason: reason, reasonType: inventory.ReasonUnhealthy, isFailure: true}
	}

	for _, test := range []struct {
		name    string
		age     time.Duration
		health  string
		droplet inventory.Droplet
		want    bootOutcome
	}{
		{name: "healthy", age: time.Hour, health: inventory.Up, want: bootOutcome{action: bootServe}},
		{name: "starting", health: inventory.Down, want: waitFor("its boot deadline has not passed", now.Add(within))},
		{name: "unchecked", age: within, health: inventory.Unchecked, want: waitFor("it has had no health check", now.Add(firstCheckTime))},
		{name: "never checked", age: within + firstCheckTime, health: inventory.Unchecked, want: removal(unhealthy)},
		{name: "down", age: within, health: inventory.Down, want: removal(unhealthy)},
		{
			name: "adopted", age: within, health: inventory.Down, droplet: inventory.Droplet{Adopted: true},
			want: bootOutcome{action: bootKeep, reason: unhealthy},
		},
		{name: "failed container", health: inventory.Down, droplet: inventory.Droplet{Boot: failed}, want: removal("unable to start: exit 1")},
		{
			name: "protected with a failed container", age: within, health: inventory.Down,
			droplet: inventory.Droplet{Boot: failed, Protected: true}, want: bootOutcome{action: bootKeep, reason: unhealthy},
		},
	} {
		t.Run(test.name, func(t *testing.T) {
			d := &test.droplet
			d.Name, d.Pool, d.ID = "web-1", "web", 1
			d.Phase, d.Since, d.PrivateIPv4 = inventory.Booting, now.Add(-test.age), netip.MustParseAddr("10.0.0.1")
			pool := &inventory.Pool{PoolSpec: inventory.PoolSpec{Name: "web", Policy: inventory.Policy{BootDeadline: inventory.Duration(within)}}}
			st := new(inventory.State)
			st.Pools.Set(pool.Name, pool)
			st.Droplets.Set(d.Name, d)
			st.Nodes.Set("lb-1", &inventory.Node{
				Name: "lb-1", HAProxy: "running", Servers: map[string]inventory.ServerState{d.Name: {Health: test.health}},
			})
			view := observe.NewView(observe.Input{Now: now, State: st}, observe.NewFacts(now.Add(-24*time.Hour)))
			pr := poolReconciler{view: view, pool: draft.NewPool(view, draft.NewNotes(now), observe.RecordedPool(st, pool)).Propose()}

			if got := pr.decideBoot(d); got != test.want {
				t.Errorf("got %+v, want %+v", got, test.want)
			}
		})
	}
}
