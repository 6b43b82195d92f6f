package simulation

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/internal/config"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
)

// linkedPool takes its release from the first pool.
const linkedPool = "admin"

// group models a source and a linked pool. w.mu guards the fields.
type group struct {
	w      *world
	images int
	flawed []dosim.Selector
	// served has the images that the source has run, or had while it was empty.
	served map[string]bool
}

// startLinked links a pool to the first one, and deploys images that fail in either of them or in none.
func startLinked(w *world, _ *rand.Rand) hooks {
	g := &group{w: w, served: map[string]bool{}}
	return hooks{
		configure: func(_ string, f *config.File) {
			first := f.Pools[0] // earlier features have configured it
			f.Pools = append(f.Pools, config.PoolFile{PoolSpec: inventory.PoolSpec{
				Name: linkedPool, Min: first.Min, Max: first.Max, Template: first.Template, Rollout: first.Rollout, Autoscaling: first.Autoscaling,
				Backend: inventory.Backend{
					Port: dosim.DefaultDropletPort, HealthPath: "/health", Paths: []string{"/" + linkedPool}, RemoteAddress: first.Backend.RemoteAddress,
				},
			}})
		},
		setup:  g.link,
		events: 3, kinds: []kind{
			{4, g.deploy},
			{1, func(w *world) (string, func()) { return w.ask("rollout", "undo", pool, "--no-wait") }},
		},
		check: g.check, repair: g.repair, verify: g.verify,
	}
}

// nextImage returns the name of a new image.
func (g *group) nextImage() string {
	g.images++
	return fmt.Sprintf("group:v%03d", g.images)
}

func (g *group) link() {
	w := g.w
	if w.State().Pools.Get(pool).Template.Container == nil {
		w.applyPool(pool, func(spec *inventory.PoolSpec) { spec.Template.Container = &inventory.Container{Image: g.nextImage()} })
	}
	w.applyPool(linkedPool, func(spec *inventory.PoolSpec) { spec.Template.Container = &inventory.Container{From: pool} })
	w.sleep(3 * time.Minute) // both rollouts complete
}

func (g *group) deploy(w *world) (string, func()) {
	image, flawed := g.nextImage(), []string{"", pool, linkedPool}[w.random.IntN(3)]
	flaw := []dosim.Behaviour{{ErrorRate: 1, ErrorStatus: flawStatus}, {Container: dosim.ContainerBehaviour{ExitCode: 1}}}[w.random.IntN(2)]
	wait := time.Duration(w.random.IntN(3)) * time.Minute
	return fmt.Sprintf("deploy %s (flawed in %q: %+v), and wait %s", image, flawed, flaw.ErrorRate == 1, wait), func() {
		if flawed != "" {
			selector := dosim.Selector{Tag: poolTag + flawed, UserData: image}
			g.flawed = append(g.flawed, selector)
			w.must(w.Cloud.SetBehaviour(w.Context(), selector, flaw))
		}
		w.allowReplacement(pool, linkedPool)
		w.try("deploy", pool, image, "--no-wait")
		w.next = w.next.Add(wait)
	}
}

// check verifies that no working droplet of the linked pool leaves for a release that the source has never run.
func (g *group) check(state *inventory.State) {
	w, source, linked := g.w, state.Pools.Get(pool), state.Pools.Get(linkedPool)
	if source == nil || linked == nil || source.Template.Container == nil || linked.Template.Source() != pool {
		return
	}
	image := source.Template.Container.Image
	for _, d := range w.existing {
		isRun := w.poolOf[d.ID].name == pool && !w.serving[d.ID].IsZero() && strings.Contains(d.UserData, image)
		g.served[image] = g.served[image] || isRun || source.Desired == 0
	}
	if failed := state.Generation(pool, release.CurrentRollout(state, source).Generation-1); failed != nil {
		w.reached[GroupRolledBack] = w.reached[GroupRolledBack] || failed.FailedPool == linkedPool
	}

	r, image := release.CurrentRollout(state, linked), linked.Template.Container.Image
	stable := state.Generation(linkedPool, r.Stable)
	if g.served[image] || source.Desired == 0 || stable == nil || release.IsRollback(state, r) {
		return
	}
	if countOldServing(state, r) >= linked.Desired { // those that leave were scaled in
		return
	}
	for _, d := range state.PoolDroplets(linkedPool) {
		isReplaced := d.Phase == inventory.Draining && d.ReasonType == inventory.ReasonOutdated && d.Since.After(r.Started)
		if isReplaced && d.Generation == stable.Number && w.served[d.Name] && w.isReachedByMost(d.Name) {
			w.failf("%s leaves for %s, which pool %s has never run", d.Name, image, pool)
		}
	}
}

// countOldServing counts the serving droplets that are older than a rollout.
func countOldServing(state *inventory.State, r *inventory.Rollout) (n int) {
	for _, d := range state.PoolDroplets(r.Pool) {
		if d.Phase == inventory.Serving && d.Generation != r.Generation {
			n++
		}
	}
	return n
}

// repair deploys an image that works.
func (g *group) repair() {
	for _, selector := range g.flawed {
		g.w.must(g.w.Cloud.SetBehaviour(g.w.Context(), selector, dosim.Behaviour{}))
	}
	if source := g.w.State().Pools.Get(pool); source != nil && source.Desired == 0 { // docs/ci-cd.md: a release command needs a droplet
		g.w.scale(g.w.pools[0], 1)
	}
	g.w.allowReplacement(pool, linkedPool)
	g.w.try("deploy", pool, g.nextImage(), "--no-wait")
	for _, name := range []string{pool, linkedPool} {
		g.w.try("rollout", "resume", name, "--no-wait")
	}
}

func (g *group) verify() {
	state := g.w.State()
	source, linked := state.Pools.Get(pool), state.Pools.Get(linkedPool)
	if linked.Template.Source() == pool && release.IsBehind(linked, source) {
		g.w.failf("%s runs %s, and its source %s", linkedPool, linked.Template.Container.Image, source.Template.Container.Image)
	}
}
