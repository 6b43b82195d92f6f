package fleet

import (
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/doproxy/doproxy/inventory"
)

// TestRecreate: without room for a surge, a droplet that serves nobody is deleted first, and no other one.
func TestRecreate(t *testing.T) {
	const first = "web-1 draining"
	ago := func(d time.Duration) time.Time { return noon.Add(-d) }
	for _, test := range []struct {
		name string
		set  func(*scene)
		want string
		note string
	}{
		{"at the limit", func(*scene) {}, first, "replaced web"},
		{"there is room", func(s *scene) { s.State.Settings.Limits.Droplets = new(4) }, "web-3 requested", "replaced web"},
		{"one node finds it up", func(s *scene) {
			s.State.Nodes.Get("lb-3").Servers["web-1"] = inventory.ServerState{Health: inventory.Up}
		}, "",
			"limit.droplets web, replaced web"},
		{"protected", func(s *scene) { s.d.Protected = true }, "", "unhealthy web-1"},
		{"healthy and outdated", func(s *scene) {
			for n := range s.State.Nodes.Values() {
				delete(n.Servers, "web-1")
			}
			s.d.UnhealthySince, s.d.TemplateHash = time.Time{}, "older"
			s.State.Rollouts.Set("web", &inventory.Rollout{Pool: "web", Generation: 2, Phase: inventory.RolloutProgressing, Since: noon})
		}, "", "limit.droplets web"},
		{"no create is left in this hour", func(s *scene) {
			s.State.Settings.Limits.CreatesHourly = new(1)
			s.pool.Creates = []inventory.Count{{Time: ago(time.Minute).Truncate(time.Minute), N: 1}}
		}, "", "limit.droplets web, replaced web"},
		{"creates fail", func(s *scene) { s.pool.Failures, s.pool.Reason = 1, "no capacity" }, "", "limit.droplets web, replaced web"},
		{"paused", func(s *scene) { s.pool.Paused = &inventory.Pause{Since: ago(time.Hour)} }, "", "paused web"},
		{"another one is under way", func(s *scene) {
			other := s.State.Droplets.Get("web-2")
			other.Phase, other.Replaces = inventory.Booting, "web-9"
		}, "", "replaced web"},
	} {
		t.Run(test.name, func(t *testing.T) {
			s := newScene(inventory.Serving)
			s.sees(3, inventory.ServerState{Health: inventory.Down})
			s.d.UnhealthySince = ago(2 * time.Minute)
			s.State.Settings = &inventory.Settings{Limits: inventory.Limits{Droplets: new(3)}}
			test.set(s)
			d := Plan(s.Input)
			got := story(d)
			if test.want == "" && (len(d.Groups) > 0 || len(d.Deletes) > 0) || !strings.Contains(got, test.want) {
				t.Errorf("got %s, want %q", got, test.want)
			}
			if notes(d) != test.note {
				t.Errorf("conditions %q, want %q", notes(d), test.note)
			}
		})
	}
}

// limitDroplets is a request for a limit of droplets in all pools.
func (w *world) limitDroplets(n int) {
	w.Put(w.Keys.Settings(), inventory.Settings{Limits: inventory.Limits{Droplets: &n}})
}

// TestDeadAreReplacedAtLimit: a pool that is as large as the limit allows gets well again, without a droplet more than that, and
// loses none that works.
func TestDeadAreReplacedAtLimit(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := newWorld(t)
		n := w.Number("droplets", 2, 25)
		w.scale("web", n)
		for range 40 {
			w.step()
		}
		if difference := w.unlike(); difference != "" {
			t.Fatalf("the pool is not complete: %s", difference)
		}
		w.limitDroplets(n)
		w.breakApplication(w.Number("dead", 1, n/2))
		for i := 0; ; i++ {
			w.step()
			live, well := 0, 0
			for _, d := range w.droplets {
				switch {
				case !d.goneAt.IsZero() && !d.sick:
					t.Fatalf("%s worked, and was deleted", d.Name)
				case !d.lives(w.Now):
				case d.sick:
					live++
				default:
					live, well = live+1, well+1
				}
			}
			if live > n {
				t.Fatalf("%d droplets at a limit of %d", live, n)
			}
			if well == n {
				return
			}
			if i == 3000 {
				t.Fatalf("%d of %d droplets work", well, n)
			}
		}
	})
}
