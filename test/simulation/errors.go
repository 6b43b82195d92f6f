package simulation

import (
	"math/rand/v2"
	"strings"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/inventory"
)

// startErrors deploys releases that pass their health check and fail every request. Without canaries, only the rollout guard stops them.
func startErrors(w *world, _ *rand.Rand) hooks {
	define := func() { w.defineFlaw(failsRequests, dosim.Behaviour{ErrorRate: 1, ErrorStatus: flawStatus}) }
	return hooks{
		setup:  define,
		events: 3,
		kinds:  append([]kind{{8, func(w *world) (string, func()) { return w.deployFlaw(failsRequests) }}}, rolloutRequests...),
		check:  w.checkVerified,
		repair: w.fixReleases,
		verify: func() {
			w.checkReleases()
			define() // the latest rule wins, and each container image has added one
			w.checkSuccess()
		},
	}
}

// startQuiet leaves the first pool with a request about every 5 s, every minute, or every hour.
func startQuiet(w *world, random *rand.Rand) hooks {
	w.quietFor = []int{22, 240, 14400}[random.IntN(3)] // these keep the load balancers taking turns
	return hooks{}
}

// checkVerified: whatever else fails, a release that fails every request never completes without a warning. w.mu is held.
func (w *world) checkVerified(state *inventory.State) {
	for _, d := range w.existing {
		record := state.Droplets.Get(d.Name)
		if record == nil || record.Adopted || record.Phase != inventory.Serving || d.Behaviour.ErrorRate < 1 || w.failing[d.ID] {
			continue
		}
		r, g := state.Rollouts.Get(record.Pool), state.Generation(record.Pool, record.Generation)
		if r == nil || g == nil || r.Generation != g.Number || r.Phase != inventory.RolloutComplete || g.Restored > 0 {
			continue
		}
		if isFirst := g.Completed.Equal(g.Created); r.Guard == nil && !isFirst || r.Guard != nil && r.Guard.Verdict == inventory.VerdictPassed {
			w.failf("generation %d completed with %+v, and %s fails every request", r.Generation, r.Guard, d.Name)
		}
	}
}

// checkSuccess: once the faults have ended, only a good release prints "Success", and either outcome is followed by good responses.
func (w *world) checkSuccess() {
	if w.State().Pools.Get(pool).Desired == 0 {
		return
	}
	if w.State().HasAdopted(pool) {
		w.do("replace the adopted droplets, which a deploy would leave alone", func() {
			w.allowReplacement(pool)
			w.Doproxy("rollout", "restart", pool, "--timeout", "1h")
		})
	}
	for _, tag := range []string{failsRequests, releasePrefix + "last"} {
		w.do("deploy "+tag+" without a canary, and wait", func() {
			out, errs, _ := w.Try("apply", "--timeout", "1h", "-f", w.poolFile(pool, func(spec *inventory.PoolSpec) {
				setRelease(tag)(spec)
				spec.Rollout = nil
			}))
			if strings.Contains(out, "Success") == (tag == failsRequests) {
				w.failf("the deploy of %s printed:\n%s%s", tag, out, errs)
			}
		})
		if tag == failsRequests {
			time.Sleep(checkTime)
		}
		for n := range 4 * firstLimit {
			if err := w.Request(w.Entry(n), pool); err != nil {
				w.failf("a request failed after the deploy of %s: %v", tag, err)
			}
		}
	}
}
