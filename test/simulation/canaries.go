package simulation

import (
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/internal/config"
	"github.com/doproxy/doproxy/inventory"
)

// flawStatus is the status with which a flawed release fails requests. Nothing else returns it.
const flawStatus = http.StatusInsufficientStorage

// startCanaries gives every pool a canary policy, and deploys releases that pass their health check but fail requests.
func startCanaries(w *world, random *rand.Rand) hooks {
	policy := inventory.RolloutPolicy{
		MaxSurge: &inventory.Amount{N: []int{25, 50, 100}[random.IntN(3)], IsPercent: true},
		Canary: &inventory.Canary{
			Droplets: inventory.Amount{N: 1 + random.IntN(2)}, Duration: inventory.Duration(time.Duration(10+random.IntN(110)) * time.Second),
			Deadline: inventory.Duration([]time.Duration{3 * time.Minute, 3 * time.Minute, 12 * time.Minute}[random.IntN(3)]),
		},
	}
	return hooks{
		configure: func(_ string, f *config.File) {
			for i := range f.Pools {
				f.Pools[i].Rollout = &policy
			}
		},
		setup: func() {
			w.defineFlaw(hasErrors, dosim.Behaviour{ErrorRate: 0.5, ErrorStatus: flawStatus, Seed: w.seed})
		},
		events: 3,
		kinds: append([]kind{
			{4, func(w *world) (string, func()) { return w.deployFlaw(hasErrors) }},
			{2, (*world).deployGood},
			{1, func(w *world) (string, func()) { return w.ask("rollout", "promote", w.target.name, "--no-wait") }},
		}, rolloutRequests...),
		check:  w.checkCanaries,
		repair: w.fixReleases,
		verify: w.checkReleases,
	}
}

// isReleaseError reports whether a request reached a droplet, and its application failed it.
func isReleaseError(err error) bool {
	return strings.Contains(err.Error(), http.StatusText(flawStatus)) || strings.Contains(err.Error(), http.StatusText(outageStatus))
}

// checkCanaries: a release that fails half of its requests never passes its analysis. w.mu is held.
func (w *world) checkCanaries(state *inventory.State) {
	for _, p := range w.pools {
		r := state.Rollouts.Get(p.name)
		if r == nil || r.Analysis == nil || r.Analysis.Verdict != inventory.VerdictPassed {
			continue
		}
		w.reached[CanaryPassed] = true
		for _, d := range w.existing {
			record := state.Droplets.Get(d.Name)
			if record != nil && record.Pool == p.name && record.Generation == r.Generation && slices.Contains(d.Tags, hasErrors) {
				w.failf("the canary of generation %d passed, and %s fails half of its requests", r.Generation, d.Name)
			}
		}
	}
}
