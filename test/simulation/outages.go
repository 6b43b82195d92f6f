package simulation

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
)

const (
	// outageStatus is the status with which requests fail for a reason other than their release. Nothing else returns it.
	outageStatus = http.StatusLoopDetected
	// flapTime is how long new droplets fail their health check, and minHealthyTime the default of rollout.min_healthy_time.
	flapTime, minHealthyTime = 18 * time.Second, 30 * time.Second
)

// outages models what goes wrong during the rollout of a good release. w.mu guards the fields.
type outages struct {
	w *world
	// down counts, by pool, the outages of a service that all its droplets share, and hit has the droplets that they have reached.
	down map[string]int
	hit  map[int]string
	// flaps has the last time that all new droplets of a pool failed their health check.
	flaps map[string]flap
}

type flap struct {
	generation int64
	began      time.Time
	droplets   []string
}

// startOutages deploys good releases during which a shared service fails, or the new droplets flap.
func startOutages(w *world, _ *rand.Rand) hooks {
	o := &outages{w: w, down: map[string]int{}, hit: map[int]string{}, flaps: map[string]flap{}}
	return hooks{
		events: 3, kinds: []kind{{1, o.deployIntoOutage}, {1, o.deployAndFlap}},
		check: o.check, repair: w.fixReleases, verify: w.checkReleases,
	}
}

// setFailing makes a droplet fail every request, or ends that. w.mu is held.
func (w *world) setFailing(id int, isFailing bool) {
	change := dosim.DropletChange{ErrorRate: new(0.0), ErrorStatus: new(outageStatus)}
	if w.failing[id] = isFailing; isFailing {
		change.ErrorRate = new(1.0)
	}
	_, _ = w.Cloud.SetDroplet(w.Context(), id, change) // it may be gone
}

func (o *outages) deployIntoOutage(w *world) (string, func()) {
	what, deploy := w.deployGood()
	name, delay, length := w.target.name, time.Duration(w.random.IntN(60))*time.Second, 20*time.Second+w.span()
	return fmt.Sprintf("%s; after %s, its database fails for %s", what, delay, length), func() {
		deploy()
		w.next = w.next.Add(time.Minute)
		w.endAfter(delay, "the database of "+name+" fails", func() {
			w.locked(func() { o.down[name]++ })
			w.endAfter(length, "the database of "+name+" works", func() { w.locked(func() { o.end(name) }) })
		})
	}
}

func (o *outages) end(pool string) {
	if o.down[pool]--; o.down[pool] > 0 {
		return
	}
	for id, of := range o.hit {
		if of == pool {
			o.w.setFailing(id, false)
			delete(o.hit, id)
		}
	}
}

func (o *outages) deployAndFlap(w *world) (string, func()) {
	what, deploy := w.deployGood()
	name, delay := w.target.name, time.Duration(32+w.random.IntN(15))*time.Second
	return fmt.Sprintf("%s; after %s, its new droplets flap", what, delay), func() {
		deploy()
		w.next = w.next.Add(90 * time.Second)
		w.endAfter(delay, "the new droplets of "+name+" flap", func() { o.flap(name) })
	}
}

func (o *outages) flap(pool string) {
	state := o.w.State()
	r := state.Rollouts.Get(pool)
	if r == nil || r.Phase != inventory.RolloutProgressing || release.IsRollback(state, r) {
		return
	}
	f := flap{generation: r.Generation, began: time.Now()}
	for _, d := range state.PoolDroplets(pool) {
		if d.Generation == r.Generation && d.Phase == inventory.Serving {
			o.w.sicken(int(d.ID), flapTime)
			f.droplets = append(f.droplets, d.Name)
		}
	}
	o.w.locked(func() { o.flaps[pool] = f })
}

func (o *outages) check(state *inventory.State) {
	w := o.w
	for _, d := range w.existing {
		if name := w.poolOf[d.ID].name; o.down[name] > 0 && d.Behaviour.ErrorRate == 0 {
			o.hit[d.ID] = name
			w.setFailing(d.ID, true)
		}
	}
	for _, p := range w.pools {
		if release.StateOf(state, state.Pools.Get(p.name)) == release.SharedOutage {
			w.reached[OutageAwaited] = true
		}
		o.checkBlame(state, p.name)
		o.checkFlap(state, p.name)
	}
}

// checkBlame: no release is blamed for probes that fail on every droplet.
func (o *outages) checkBlame(state *inventory.State, pool string) {
	for _, g := range state.PoolGenerations(pool) {
		if release.Reason(g.FailureReason) == release.ProbesFail && strings.Contains(g.Failure, fmt.Sprint("status ", outageStatus)) {
			o.w.failf("generation %d of %s was blamed for a shared outage: %s", g.Number, pool, g.Failure)
		}
	}
}

// checkFlap: no working droplet leaves for new ones that have just failed their health check, if the leader has seen that.
func (o *outages) checkFlap(state *inventory.State, pool string) {
	f, r := o.flaps[pool], state.Rollouts.Get(pool)
	if len(f.droplets) == 0 || r == nil || r.Generation != f.generation || time.Since(f.began) > flapTime+o.w.shortest(minHealthyTime) {
		return
	}
	hasOtherNew := slices.ContainsFunc(state.PoolDroplets(pool), func(d *inventory.Droplet) bool {
		return !r.IsOutdated(d, state.Pools.Get(pool).Template.Hashes()) && !d.Served.IsZero() && !slices.Contains(f.droplets, d.Name)
	})
	wasSeen := !slices.ContainsFunc(f.droplets, func(name string) bool { return r.Crashes[name] == inventory.Crash{} })
	if hasOtherNew || !wasSeen {
		return
	}
	o.w.reached[FlappingAwaited] = true
	if keepsEnoughOld(state, r) { // one that leaves after a scale-in does not leave for a new one
		return
	}
	for _, d := range state.PoolDroplets(pool) {
		isWorking := o.w.served[d.Name] && !o.w.failing[int(d.ID)] && o.w.isReachedByMost(d.Name)
		isReplaced := d.Phase == inventory.Draining && d.ReasonType == inventory.ReasonOutdated
		if isWorking && isReplaced && d.Since.After(f.began.Add(checkTime)) && !o.w.isOfFlawedRelease(d) {
			o.w.failf("%s leaves %s after the new droplets began to fail their health check", d.Name, d.Since.Sub(f.began))
		}
	}
}

// keepsEnoughOld reports whether a pool has its desired size in serving droplets of earlier generations.
func keepsEnoughOld(state *inventory.State, r *inventory.Rollout) bool {
	old := 0
	for _, d := range state.PoolDroplets(r.Pool) {
		if d.Phase == inventory.Serving && d.Generation != r.Generation {
			old++
		}
	}
	return old >= state.Pools.Get(r.Pool).Desired
}

// isOfFlawedRelease reports whether a droplet's own release fails requests. w.mu is held.
func (w *world) isOfFlawedRelease(d *inventory.Droplet) bool {
	return slices.ContainsFunc(w.existing, func(view dosim.DropletView) bool { return view.ID == int(d.ID) && view.Behaviour.ErrorRate > 0 })
}
