package release_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/doproxy/doproxy/internal/model/release"
	_ "github.com/doproxy/doproxy/internal/testutil/seeded"
	"github.com/doproxy/doproxy/inventory"
)

// rolloutWorld is one pool and what changes of its template make of it.
type rolloutWorld struct {
	*inventory.State
	now  time.Time
	made int
}

func newRolloutWorld(policy *inventory.RolloutPolicy) *rolloutWorld {
	w := &rolloutWorld{State: new(inventory.State), now: time.Date(2026, 5, 1, 12, 0, 0, 0, time.UTC)}
	w.Pools.Set("web", &inventory.Pool{PoolSpec: inventory.PoolSpec{Name: "web", Template: inventory.Template{Image: "a"}, Rollout: policy},
		Desired: 3, Created: w.now})
	return w
}

// add gives the pool a droplet of its template.
func (w *rolloutWorld) add() *inventory.Droplet {
	w.made++
	p := w.Pools.Get("web")
	d := &inventory.Droplet{ID: int64(w.made), Name: fmt.Sprintf("web-%d", w.made), Pool: "web", Phase: inventory.Serving, TemplateHash: p.Template.Hash()}
	if r := w.Rollouts.Get("web"); r != nil {
		d.Generation = r.Generation
	}
	w.Droplets.Set(d.Name, d)
	return d
}

// begin changes the image, and returns the rollout that this begins, or nil.
func (w *rolloutWorld) begin(image string, kind release.Kind) *inventory.Rollout {
	w.now = w.now.Add(time.Minute)
	next := *w.Pools.Get("web")
	next.Template.Image = image
	writes := release.Begin(w.State, release.Intent{Kind: kind, Pool: &next, Target: release.FirstGeneration(&next)}, w.now)
	w.State = writes.ApplyTo(w.State)
	return writes.Rollout
}

// complete makes all droplets match, as the leader does.
func (w *rolloutWorld) complete() {
	r, hash := *w.Rollouts.Get("web"), w.Pools.Get("web").Template.Hash()
	for name, d := range w.Droplets.All() {
		next := *d
		next.TemplateHash, next.Generation = hash, r.Generation
		w.Droplets.Set(name, &next)
	}
	r.Phase, r.Stable, r.Paused = inventory.RolloutComplete, r.Generation, nil
	w.Rollouts.Set("web", &r)
}

// pause pauses the rollout by request.
func (w *rolloutWorld) pause() {
	r := *w.Rollouts.Get("web")
	r.Paused = &inventory.RolloutPause{Since: w.now, Reason: inventory.PausedByRequest, Message: "wait"}
	w.Rollouts.Set("web", &r)
}

func TestBeginRollout(t *testing.T) {
	const template, restart, undo = release.Apply, release.Restart, release.Undo
	canary, manual := &inventory.RolloutPolicy{Canary: new(inventory.Canary)}, &inventory.RolloutPolicy{Start: inventory.StartManual}
	for name, test := range map[string]struct {
		policy *inventory.RolloutPolicy
		steps  func(w *rolloutWorld) *inventory.Rollout
		want   string // generation, phase, stable, replace before, pause
	}{
		"the same template":       {nil, func(w *rolloutWorld) *inventory.Rollout { w.add(); return w.begin("a", template) }, "none"},
		"the first change":        {nil, func(w *rolloutWorld) *inventory.Rollout { w.add(); return w.begin("b", template) }, "2 progressing 1 0 -"},
		"a pool without droplets": {canary, func(w *rolloutWorld) *inventory.Rollout { return w.begin("b", template) }, "2 complete 2 0 -"},
		"a pool that wants none, and whose droplets leave": {canary, func(w *rolloutWorld) *inventory.Rollout {
			w.add().Phase = inventory.Draining
			w.Pools.Get("web").Desired = 0
			return w.begin("b", template)
		}, "2 complete 2 0 -"},
		"a pool that wants none, and has some that it may want again": {canary, func(w *rolloutWorld) *inventory.Rollout {
			w.add()
			w.Pools.Get("web").Desired = 0
			return w.begin("b", template)
		}, "2 progressing 1 0 -"},
		"a pool that wants none now": {manual, func(w *rolloutWorld) *inventory.Rollout {
			w.Pools.Get("web").NextOrdinal = 3
			return w.begin("b", template)
		}, "2 progressing 1 0 manual-start"},
		"and its former template again": {manual, func(w *rolloutWorld) *inventory.Rollout {
			w.Pools.Get("web").NextOrdinal = 3
			w.begin("b", template)
			return w.begin("a", template)
		}, "3 complete 3 0 -"},
		"droplets that never served": {nil, func(w *rolloutWorld) *inventory.Rollout {
			w.add().Phase = inventory.Booting
			return w.begin("b", template)
		}, "2 progressing 0 0 -"},
		"adopted droplets": {nil, func(w *rolloutWorld) *inventory.Rollout {
			w.add().TemplateHash = ""
			return w.begin("b", template)
		}, "2 complete 2 0 -"},
		"adopted droplets, restarted": {nil, func(w *rolloutWorld) *inventory.Rollout {
			w.add().TemplateHash = ""
			return w.begin("a", restart)
		}, "2 progressing 1 2 -"},
		"with a canary":      {canary, func(w *rolloutWorld) *inventory.Rollout { w.add(); return w.begin("b", template) }, "2 canary 1 0 -"},
		"a restart has none": {canary, func(w *rolloutWorld) *inventory.Rollout { w.add(); return w.begin("a", restart) }, "2 progressing 1 2 -"},
		"an undo has none": {canary, func(w *rolloutWorld) *inventory.Rollout {
			w.add()
			w.begin("b", template)
			w.add()
			return w.begin("a", undo)
		}, "3 progressing 1 0 -"},
		"back to the stable template": {canary, func(w *rolloutWorld) *inventory.Rollout {
			w.add()
			w.begin("b", template)
			w.add()
			return w.begin("a", template)
		}, "3 progressing 1 0 -"},
		"back before anything was replaced": {nil, func(w *rolloutWorld) *inventory.Rollout {
			w.add()
			w.begin("b", template)
			return w.begin("a", undo)
		}, "3 complete 3 0 -"},
		"while another is in progress": {canary, func(w *rolloutWorld) *inventory.Rollout {
			w.add()
			w.begin("b", template)
			return w.begin("c", template)
		}, "3 canary 1 0 -"},
		"after another": {canary, func(w *rolloutWorld) *inventory.Rollout {
			w.add()
			w.begin("b", template)
			w.complete()
			return w.begin("c", template)
		}, "3 canary 2 0 -"},
		"started by hand": {manual, func(w *rolloutWorld) *inventory.Rollout { w.add(); return w.begin("b", template) }, "2 progressing 1 0 manual-start"},
		"an undo is a start by hand": {manual, func(w *rolloutWorld) *inventory.Rollout {
			w.add()
			w.begin("b", template)
			w.add()
			return w.begin("a", undo)
		}, "3 progressing 1 0 -"},
		"a pause holds the next template too": {nil, func(w *rolloutWorld) *inventory.Rollout {
			w.add()
			w.begin("b", template)
			w.pause()
			return w.begin("c", template)
		}, "3 progressing 1 0 request"},
		"a pause ends with an undo": {nil, func(w *rolloutWorld) *inventory.Rollout {
			w.add()
			w.begin("b", template)
			w.add()
			w.pause()
			return w.begin("a", undo)
		}, "3 progressing 1 0 -"},
		"a restart continues with another template": {nil, func(w *rolloutWorld) *inventory.Rollout {
			w.add()
			w.begin("a", restart)
			w.begin("b", template)
			return w.begin("a", template)
		}, "4 progressing 1 2 -"},
		"a restart undone": {nil, func(w *rolloutWorld) *inventory.Rollout {
			w.add()
			w.begin("a", restart)
			return w.begin("a", undo)
		}, "3 complete 3 0 -"},
		"the record of the rollout was lost": {nil, func(w *rolloutWorld) *inventory.Rollout {
			w.add().Generation = 7
			return w.begin("b", template)
		}, "8 progressing 7 0 -"},
	} {
		t.Run(name, func(t *testing.T) {
			got, r := "none", test.steps(newRolloutWorld(test.policy))
			if r != nil {
				pause := inventory.PauseReason("-")
				if r.Paused != nil {
					pause = r.Paused.Reason
				}
				got = fmt.Sprint(r.Generation, " ", r.Phase, " ", r.Stable, " ", r.ReplaceBefore, " ", pause)
			}
			if got != test.want {
				t.Errorf("got %s, want %s", got, test.want)
			}
		})
	}
}

// TestGenerations: whatever happens to a pool, its history is whole, has no number twice, and keeps what is needed to go back.
func TestGenerations(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := newRolloutWorld(nil)
		w.Pools.Get("web").Template.UserData = strings.Repeat("x", rapid.SampledFrom([]int{10, 60_000}).Draw(t, "user data"))
		highest := int64(1)
		t.Repeat(map[string]func(*rapid.T){
			"droplet": func(*rapid.T) { w.add() },
			"complete": func(*rapid.T) {
				if w.Rollouts.Len() > 0 {
					w.complete()
				}
			},
			"change": func(t *rapid.T) {
				kind := rapid.SampledFrom([]release.Kind{release.Apply, release.Restart, release.Undo, release.Revert}).Draw(t, "kind")
				former := w.Pools.Get("web").Template
				r := w.begin(rapid.SampledFrom([]string{"a", "b", "c"}).Draw(t, "image"), kind)
				if r == nil {
					return
				}
				if r.Generation != highest+1 {
					t.Fatalf("generation %d follows %d", r.Generation, highest)
				}
				if ended := w.Generations.Get(fmt.Sprintf("web/%d", highest)); ended.Ended.IsZero() || ended.Template.Hash() != former.Hash() {
					t.Fatalf("the former generation is %+v", ended)
				}
				highest = r.Generation
			},
			"": func(t *rapid.T) {
				all := w.PoolGenerations("web")
				r := w.Rollouts.Get("web")
				if r == nil {
					return
				}
				if all[0].Number != r.Generation || all[0].Template.Hash() != w.Pools.Get("web").Template.Hash() || !all[0].Ended.IsZero() {
					t.Fatalf("the newest generation is %+v of rollout %+v", all[0], r)
				}
				if w.Generations.Get(fmt.Sprintf("web/%d", r.Stable)) == nil {
					t.Fatalf("the stable generation %d is not stored", r.Stable)
				}
				size := 0
				for _, g := range all {
					size += len(g.Template.UserData)
				}
				if len(all) > inventory.KeptGenerations+1 || size > 400_000 {
					t.Fatalf("%d generations with %d bytes of user data are stored", len(all), size)
				}
			},
		})
	})
}

// TestCanaryNeedsDroplets: where no droplet works, nothing can tell whether a canary is worse, and the template may be the repair.
func TestCanaryNeedsDroplets(t *testing.T) {
	for down, want := range map[int]inventory.RolloutPhase{0: inventory.RolloutCanary, 1: inventory.RolloutCanary, 2: inventory.RolloutProgressing} {
		w := newRolloutWorld(&inventory.RolloutPolicy{Canary: new(inventory.Canary)})
		servers := map[string]inventory.ServerState{}
		for i := range 2 {
			if d := w.add(); i < down {
				servers[d.Name] = inventory.ServerState{Health: inventory.Down}
			}
		}
		for _, name := range []string{"lb-1", "lb-2"} {
			w.Nodes.Set(name, &inventory.Node{Name: name, Servers: servers})
		}
		if r := w.begin("newer", release.Apply); r.Phase != want {
			t.Errorf("with %d of 2 droplets down the rollout is %s", down, r.Phase)
		}
	}
}
