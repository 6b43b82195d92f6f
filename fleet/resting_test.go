package fleet

import (
	"testing"
	"time"

	"github.com/doproxy/doproxy/inventory"
)

// TestResting: a plan looks at the droplets that something happens to, and at all of a pool only where these matter. Tests with random
// histories check that it decides the same.
func TestResting(t *testing.T) {
	const all = 100
	for _, test := range []struct {
		name   string
		change func(in Input, d *inventory.Droplet)
		want   int // droplets that are looked at
	}{
		{"nothing happens", func(Input, *inventory.Droplet) {}, 0},
		{"one boots", func(_ Input, d *inventory.Droplet) { d.Phase = inventory.Booting }, 1},
		{"one took long to boot", func(_ Input, d *inventory.Droplet) { d.Created = d.Active.Add(-10 * time.Minute) }, 0},
		{"one took long to boot, and counts as a create of the last hour", func(_ Input, d *inventory.Droplet) {
			d.Created, d.Active = d.Created.Add(-10*time.Minute), d.Active.Add(time.Minute)
		}, 1},
		{"one was adopted", func(_ Input, d *inventory.Droplet) { d.Adopted, d.Created = true, d.Created.AddDate(-1, 0, 0) }, 0},
		{"one drains as surplus", func(_ Input, d *inventory.Droplet) {
			d.Phase, d.ReasonType = inventory.Draining, inventory.ReasonSurplus
		}, 1},
		{"more are wanted", func(in Input, _ *inventory.Droplet) { in.State.Pools.Get("web").Desired = all + 5 }, 0},
		{"one is too many", func(in Input, _ *inventory.Droplet) { in.State.Pools.Get("web").Desired = all - 1 }, all},
		{"one is down", func(in Input, d *inventory.Droplet) {
			for node := range in.State.Nodes.Values() {
				node.Servers = map[string]inventory.ServerState{d.Name: {Health: inventory.Down}}
			}
		}, all},
		{"a rollout is under way", func(in Input, _ *inventory.Droplet) {
			in.State.Rollouts.Set("web", &inventory.Rollout{Pool: "web", Phase: inventory.RolloutProgressing})
		}, all},
		{"a node has not all servers yet", func(in Input, _ *inventory.Droplet) { in.State.Nodes.Get("lb-1").Applied = 1 }, all},
	} {
		t.Run(test.name, func(t *testing.T) {
			in := resting(all)
			d := *in.State.Droplets.Get("web-7")
			in.State.Droplets.Set(d.Name, &d)
			test.change(in, &d)
			in.Facts.observeResting(in.State, in.Now)
			p := &planner{shared: shared{view: newView(in)}}
			p.observe()
			p.runLifecycles()
			pp := p.byName["web"]
			pp.includeResting()
			if got := len(pp.droplets); got != test.want {
				t.Errorf("%d droplets are looked at, want %d", got, test.want)
			}
		})
	}
}

// TestRestingBecomesLateCreate: a droplet that took long to boot counts for limits.creates_hourly when its pool's record no longer has it.
func TestRestingBecomesLateCreate(t *testing.T) {
	in := resting(10)
	d := in.State.Droplets.Get("web-7")
	d.Created, d.Active = in.Now.Add(-time.Hour), in.Now.Add(-time.Minute)
	for _, want := range []int{0, 1} {
		in.Facts.observeResting(in.State, in.Now)
		if got := Plan(in).Usage.Creates; got != want {
			t.Errorf("%d creates in the hour before %s, want %d", got, in.Now, want)
		}
		in.Now = in.Now.Add(5 * time.Minute)
	}
}

// TestRestingFollowsChanges: what is known of droplets that rest follows each state.
func TestRestingFollowsChanges(t *testing.T) {
	in := resting(10)
	in.Facts.observeResting(in.State, in.Now)
	next := *in.State
	next.Droplets.Delete("web-3")
	d := *next.Droplets.Get("web-4")
	d.Protected, d.Mod = true, 15
	next.Droplets.Set(d.Name, &d)
	in.Facts.observeResting(&next, in.Now.Add(time.Second))
	of := in.Facts.resting.pools["web"]
	if len(of.all) != 9 || of.all["web-4"] != &d || of.ids.has(4) || of.mod != 15 || in.Facts.resting.unmatched[1003] == nil {
		t.Errorf("%d rest, web-4 as %v; the ids %v, the newest of revision %d; unmatched %v", len(of.all), of.all["web-4"], of.ids, of.mod,
			in.Facts.resting.unmatched)
	}
}
