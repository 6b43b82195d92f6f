package release

import (
	"fmt"
	"time"

	"github.com/doproxy/doproxy/inventory"
)

// world has the records of a web pool and a linked worker, each with one droplet. Whole rollouts are tested together with the planner, in
// fleet/sequences_test.go.
type world struct {
	st  *inventory.State
	now time.Time
}

type exactClock struct{}

func (exactClock) RecordedTime(t time.Time) time.Time                       { return t }
func (exactClock) Deadline(since time.Time, within time.Duration) time.Time { return since.Add(within) }

func newWorld() *world {
	w := &world{st: inventory.NewState(), now: time.Unix(1_800_000_000, 0)}

	web := inventory.PoolSpec{Name: "web"}
	web.Template.Container = &inventory.Container{Image: "app:1", Digest: "app:1"}
	jobs := inventory.PoolSpec{Name: "jobs", Worker: true}
	jobs.Template.Container = &inventory.Container{From: "web"}

	for _, spec := range []inventory.PoolSpec{web, Inherit(jobs, web.Template.Container)} {
		spec.Rollout = &inventory.RolloutPolicy{MinHealthyTime: inventory.Duration(10 * time.Second)}
		w.commit(Writes{Pool: &inventory.Pool{PoolSpec: spec, Desired: 1, Created: w.now}})
		w.addServing(spec.Name)
	}
	return w
}

func (w *world) pool(name string) *inventory.Pool { return w.st.Pools.Get(name) }

func (w *world) rollout(name string) *inventory.Rollout {
	return CurrentRollout(w.st, w.pool(name))
}

func (w *world) state(name string) State { return StateOf(w.st, w.pool(name)) }

func (w *world) droplets(pool string) []*inventory.Droplet { return w.st.PoolDroplets(pool) }

func (w *world) commit(writes Writes) { w.st = writes.ApplyTo(w.st) }

// addServing adds a droplet of a pool's template, and lets it serve for a second.
func (w *world) addServing(pool string) *inventory.Droplet {
	id := int64(w.st.Droplets.Len() + 1)
	d := &inventory.Droplet{
		Name: fmt.Sprintf("%s-%d", pool, id), Pool: pool, ID: id, Phase: inventory.Serving, Since: w.now, Created: w.now, Served: w.now,
		TemplateHash: w.pool(pool).Template.Hash(), Generation: w.rollout(pool).Generation,
	}
	all := w.st.Droplets
	all.Set(d.Name, d)
	w.st = w.st.With(w.st.Pools, all)
	w.now = w.now.Add(time.Second)
	return d
}

// deploy begins the rollout of another image in web.
func (w *world) deploy() {
	next := *w.pool("web")
	next.Template.Container = &inventory.Container{Image: "app:2", Digest: "app:2"}
	w.commit(Begin(w.st, Intent{Kind: Deploy, Pool: &next}, w.now))
}
