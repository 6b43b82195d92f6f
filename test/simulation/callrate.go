package simulation

import (
	"math/rand/v2"
	"net/http"
	"slices"
	"time"

	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/test/agenttest"
)

// The calls to DigitalOcean that are allowed within a minute. The account's limit is 250.
const (
	callsWhenIdle   = 16 // lists of droplets and reserved IPs, and the catalog
	callsWhenBusy   = 30 // for polling, while a pool is not settled
	callsPerDroplet = 4  // that changes its phase
	callsPerEvent   = 10
	callsPerLeader  = 25 // a new one reads everything
	callsForOrders  = 20 // DNS challenges, while certificates are being ordered
	callsForRetries = 10 // of work that a lasting failure has delayed, such as the check of the token's scopes
	// workLife is for how long a piece of work raises the bound.
	workLife = 2 * time.Minute
)

// One path may get maxBurst calls within burstTime.
const (
	maxBurst  = 30
	burstTime = 5 * time.Second
)

// allowance raises the bound on calls until some time.
type allowance struct {
	calls int
	until time.Time
}

// allowCalls raises the bound on calls per minute for some time. w.mu is held.
func (w *world) allowCalls(calls int, d time.Duration) {
	w.allowances = append(w.allowances, allowance{calls, time.Now().Add(d)})
}

// callRate counts the agents' calls. The world's mu guards it.
type callRate struct {
	recent []sentCall
	phases map[string]inventory.Phase
	leader inventory.Leader
	busy   time.Time // when a pool was last not settled
	// ordering is when the record of a certificate last changed, and certificates is that revision.
	ordering     time.Time
	certificates inventory.Revision
}

type sentCall struct {
	at   time.Time
	what string
}

// startCallBound checks that the calls of each minute are in proportion to the work of that time.
func startCallBound(w *world, _ *rand.Rand) hooks {
	rate := &callRate{phases: map[string]inventory.Phase{}}
	return hooks{
		onCall: func(_ *agenttest.Node, r *http.Request) {
			w.mu.Lock()
			defer w.mu.Unlock()
			rate.add(w, r.Method+" "+r.URL.Path)
		},
		check: func(state *inventory.State) {
			rate.observeWork(w, state)
			rate.check(w)
		},
	}
}

// add counts a call. No amount of work justifies repeating one in a loop.
func (r *callRate) add(w *world, what string) {
	r.recent = append(r.recent, sentCall{time.Now(), what})
	repeats := 0
	for _, c := range r.recent {
		if c.what == what && time.Since(c.at) < burstTime {
			repeats++
		}
	}
	if repeats > maxBurst {
		w.failf("%s is sent %d times within %s", what, repeats, burstTime)
	}
}

func (r *callRate) observeWork(w *world, state *inventory.State) {
	if state.Leader != r.leader {
		r.leader = state.Leader
		w.allowCalls(callsPerLeader, workLife)
	}
	var latest inventory.Revision
	for c := range state.SiteCertificates.Values() {
		latest = max(latest, c.Mod)
	}
	if latest != r.certificates {
		r.certificates, r.ordering = latest, time.Now()
	}
	for _, p := range w.pools {
		if stored := state.Pools.Get(p.name); stored == nil || !isSettled(state, stored) {
			r.busy = time.Now()
		}
		for _, d := range state.PoolDroplets(p.name) {
			phase := d.Phase
			if d.IsRestorable() { // its deletion is later work
				phase = "kept"
			}
			if r.phases[d.Name] != phase {
				r.phases[d.Name] = phase
				w.allowCalls(callsPerDroplet, workLife)
			}
		}
	}
}

func (r *callRate) check(w *world) {
	now, allowed := time.Now(), callsWhenIdle
	r.recent = slices.DeleteFunc(r.recent, func(c sentCall) bool { return now.Sub(c.at) > time.Minute })
	w.allowances = slices.DeleteFunc(w.allowances, func(a allowance) bool { return now.After(a.until) })
	if now.Sub(r.busy) < workLife {
		allowed += callsWhenBusy
	}
	if now.Sub(r.ordering) < workLife {
		allowed += callsForOrders
	}
	for _, a := range w.allowances {
		allowed += a.calls
	}
	if len(r.recent) > allowed {
		counts := map[string]int{}
		for _, c := range r.recent {
			counts[c.what]++
		}
		w.failf("%d calls in a minute, and the work accounts for %d: %v", len(r.recent), allowed, counts)
	}
}
