package simulation

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/inventory"
)

// bootDeadline is the default of policy.boot_deadline.
const bootDeadline = 10 * time.Minute

// purchases is the account of the droplets that one pool may still buy. Only requests and faults add to it.
type purchases struct {
	credit  int
	desired int // at the last check
	// size is the largest that the pool has been since it was last settled.
	size int
	// ordered is how many droplets earlier work had requested at the last check, and not yet been charged for.
	ordered int
}

// earn adds credit. Unused credit does not pile up: no backlog is larger than replacing the pool and rolling that back.
func (a *purchases) earn(droplets int) { a.credit = min(a.credit+droplets, 2*a.size+2+a.ordered) }

// earnEach adds credit for droplets that are needed. During a rollout, each may be bought from the stable template first.
func (a *purchases) earnEach(droplets int) { a.earn(2 * droplets) }

// startPurchaseBound checks that droplets are bought only for work that was requested, or caused by a fault.
func startPurchaseBound(w *world, _ *rand.Rand) hooks {
	isCompensated := map[int]bool{}
	return hooks{check: func(state *inventory.State) {
		for _, p := range w.pools {
			p.followSize(state)
		}
		for _, d := range w.existing {
			p := w.poolOf[d.ID]
			if !isCompensated[d.ID] && w.isHarmed(state, &d) {
				isCompensated[d.ID] = true
				p.purchases.earnEach(1)
			}
			if w.created[d.ID].Equal(time.Now()) {
				if p.purchases.credit--; p.purchases.credit < 0 {
					w.failf("%s is bought, and no request or fault accounts for it", d.Name)
				}
			}
		}
	}}
}

// followSize adds credit for growth.
func (p *poolModel) followSize(state *inventory.State) {
	a, stored := &p.purchases, state.Pools.Get(p.name)
	if stored == nil {
		return
	}
	a.ordered = 0
	for _, d := range state.PoolDroplets(p.name) {
		if d.Phase == inventory.Requested {
			a.ordered++
		}
	}
	if a.size = max(a.size, stored.Desired); isSettled(state, stored) {
		a.size = stored.Desired
	}
	a.earnEach(max(0, stored.Desired-a.desired))
	a.desired = stored.Desired
}

// isSettled reports whether a pool has its size and its template.
func isSettled(state *inventory.State, p *inventory.Pool) bool {
	droplets := slices.DeleteFunc(slices.Clone(state.PoolDroplets(p.Name)), (*inventory.Droplet).IsRestorable)
	r := state.Rollouts.Get(p.Name)
	return len(droplets) == p.Desired && (r == nil || r.Phase == inventory.RolloutComplete) &&
		!slices.ContainsFunc(droplets, func(d *inventory.Droplet) bool { return d.Phase != inventory.Serving })
}

// isHarmed reports whether a fault justifies replacing a droplet. The flaw of a release that is being rolled out does not: its replacement
// would fail too. w.mu is held.
func (w *world) isHarmed(state *inventory.State, d *dosim.DropletView) bool {
	record := state.Droplets.Get(d.Name)
	if record == nil {
		return false
	}
	if record.Served.IsZero() && time.Since(w.created[d.ID]) > bootDeadline*8/10 {
		return true // boots are retried, at the pace of their deadline
	}
	if r := state.Rollouts.Get(record.Pool); isFlawed(d.Tags) && r != nil && r.Phase != inventory.RolloutComplete &&
		record.Generation == r.Generation {
		return false
	}
	return d.Behaviour.NoApp || d.Behaviour.Unhealthy || d.Deleting && !record.Phase.Leaving() || !w.isReachedByMost(d.Name)
}

// allowReplacement lets the named pools, or all without names, replace their droplets and roll that back.
func (w *world) allowReplacement(names ...string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, p := range w.pools {
		followsNamed := p.name == linkedPool && slices.Contains(names, pool)
		if len(names) == 0 || slices.Contains(names, p.name) || followsNamed {
			p.purchases.earnEach(p.purchases.size + 1)
		}
	}
}
