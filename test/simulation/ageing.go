package simulation

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
)

// maxAge is longer than any history, so only droplets that an event has aged reach it.
const maxAge = 24 * time.Hour

// ageing models policy.max_age with an image whose current build may be broken. w.mu guards the fields.
type ageing struct {
	w        *world
	isBroken bool
	// broken has the replacements that booted the broken build, by name.
	broken map[string]int
}

func startAgeing(w *world, _ *rand.Rand) hooks {
	a := &ageing{w: w, broken: map[string]int{}}
	return hooks{events: 2, kinds: []kind{{1, a.age}}, check: a.check, repair: a.repair}
}

// age makes the first pool's serving droplets older than max_age.
func (a *ageing) age(w *world) (string, func()) {
	isBroken := w.random.IntN(3) > 0
	return fmt.Sprintf("the droplets of %s reach max_age (the image is broken: %t)", pool, isBroken), func() {
		w.locked(func() { a.isBroken = isBroken })
		w.applyPool(pool, func(spec *inventory.PoolSpec) { spec.Policy.MaxAge = inventory.Duration(maxAge) })
		for _, d := range w.State().PoolDroplets(pool) {
			if d.Phase == inventory.Serving {
				old := *d
				old.Created = old.Created.Add(-maxAge)
				text, err := json.Marshal(&old)
				w.must(err)
				w.PutRecord("droplets/"+pool+"/"+d.Name, string(text))
			}
		}
		w.next = w.next.Add(2 * time.Minute)
	}
}

// check breaks the replacements, and verifies that no working droplet leaves for one.
func (a *ageing) check(state *inventory.State) {
	w := a.w
	for _, d := range w.existing {
		record := state.Droplets.Get(d.Name)
		isForAge := record != nil && record.Cause != nil && record.Cause.Identity == inventory.CauseMaxAge
		if a.isBroken && isForAge && record.Served.IsZero() && d.Behaviour.ErrorRate == 0 {
			a.broken[d.Name] = d.ID
			w.setFailing(d.ID, true)
		}
	}
	if release.AreReplacementsStopped(state.Rollouts.Get(pool)) {
		w.reached[AgeingStopped] = true
	}

	for name := range a.broken {
		d := state.Droplets.Get(name)
		if d == nil || d.IsOnTrial || d.Adopted || d.Phase != inventory.Serving {
			continue
		}
		old := state.Droplets.Get(d.Replaces)
		if old != nil && old.ReasonType == inventory.ReasonExpired && w.served[old.Name] && !w.isOfFlawedRelease(old) {
			w.failf("%s leaves for %s, which fails every request", old.Name, name)
		}
	}
}

func (a *ageing) repair() {
	a.w.locked(func() {
		for _, id := range a.broken {
			a.w.setFailing(id, false)
		}
		a.isBroken = false
		clear(a.broken)
	})
	a.w.Doproxy("apply", "--no-wait", "-f", a.w.poolFile(pool, func(spec *inventory.PoolSpec) { spec.Policy.MaxAge = 0 }))
}
