package fleet

import (
	"testing"
	"time"

	"github.com/doproxy/doproxy/fleet/internal/draft"
	"github.com/doproxy/doproxy/fleet/internal/observe"
	"github.com/doproxy/doproxy/inventory"
)

// TestSteady: a plan looks at the droplets that something happens to, and at all of a pool only where these matter. Tests with random
// histories check that it decides the same.
func TestSteady(t *testing.T) {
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
			in.Facts.UpdateIndex(in.State, in.Now)
			view := in.view()
			pool := draft.NewPool(view, draft.NewNotes(in.Now), observe.Survey(view, in.needsAllDroplets).Pools[0])
			if got := len(pool.Expand().Droplets()); got != test.want {
				t.Errorf("%d droplets are looked at, want %d", got, test.want)
			}
		})
	}
}

// TestSteadyBecomesLateCreate: a droplet that took long to boot counts for limits.creates_hourly when its pool's record no longer has it.
func TestSteadyBecomesLateCreate(t *testing.T) {
	in := resting(10)
	d := in.State.Droplets.Get("web-7")
	d.Created, d.Active = in.Now.Add(-time.Hour), in.Now.Add(-time.Minute)
	for _, want := range []int{0, 1} {
		in.Facts.UpdateIndex(in.State, in.Now)
		if got := Plan(in).Usage.Creates; got != want {
			t.Errorf("%d creates in the hour before %s, want %d", got, in.Now, want)
		}
		in.Now = in.Now.Add(5 * time.Minute)
	}
}

// TestSteadyFollowsChanges: the index of steady droplets follows each state.
func TestSteadyFollowsChanges(t *testing.T) {
	in := resting(10)
	in.Facts.UpdateIndex(in.State, in.Now)
	next := *in.State
	next.Droplets.Delete("web-3")
	d := *next.Droplets.Get("web-4")
	d.Protected, d.Mod = true, 15
	next.Droplets.Set(d.Name, &d)
	in.Facts.UpdateIndex(&next, in.Now.Add(time.Second))
	in.State = &next
	pool := observe.Survey(in.view(), in.needsAllDroplets).Pools[0]
	if s := pool.Steady; s.Len() != 9 || !s.Has("web-4") || s.HasServerID(4) || len(pool.Strays) != 1 || pool.Strays[0].Droplet.ID != 1003 {
		t.Errorf("steady: %+v, strays: %+v", s, pool.Strays)
	}
	next.Nodes.Get("lb-1").Applied = 14
	if observe.Survey(in.view(), in.needsAllDroplets).Pools[0].Steady != nil {
		t.Error("web-4 is steady although a node lacks its change")
	}
}
