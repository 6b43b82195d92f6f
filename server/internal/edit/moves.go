package edit

import (
	"maps"
	"reflect"
	"slices"

	"github.com/doproxy/doproxy/internal/model/routing"
	"github.com/doproxy/doproxy/internal/model/serving"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/server/internal/condition"
)

// move stands for all requests that go from one pool to another.
type move struct{ from, to string }

// moveWait is what a move waits for.
type moveWait int

const (
	noWait moveWait = iota
	// awaitsDroplets is for a pool that is starting. It gets the check afterwards.
	awaitsDroplets
	// awaitsCheck is for a pool that already serves.
	awaitsCheck
)

// waitOf decides what a move waits for, regardless of other moves.
func (p routePlan) waitOf(m move) moveWait {
	taker := p.pools.Get(m.to)
	isStillStarting := len(taker.PendingRoutes) > 0 && serving.AreRoutesStarting(p.st, taker)
	isAlreadyHeld := slices.ContainsFunc(taker.PendingRoutes, func(r inventory.PendingRoute) bool { return r.From == m.from })

	switch {
	case !p.canKeep(m):
		return noWait
	case !p.hasServingDroplet(m.to), isStillStarting:
		return awaitsDroplets
	case isAlreadyHeld, p.needsCheck(m):
		return awaitsCheck
	}
	return noWait
}

// canKeep reports whether the old pool can safely keep the requests of a move.
func (p routePlan) canKeep(m move) bool {
	before, after, taker := p.st.Pools.Get(m.from), p.pools.Get(m.from), p.pools.Get(m.to)
	switch {
	case losesProtection(before, after, taker):
		return false
	case p.losesRewrite[m.from]: // its application would get paths that the rewrite kept from it, and that its access rules do not expect
		return false
	case taker.AcceptsRequestsEmpty(), after.Backend.TCPPort != 0:
		return false
	}
	return p.serves(m.from)
}

// needsCheck reports whether a new move to a pool that already serves waits for its check. It does only if clients cannot notice the wait.
func (p routePlan) needsCheck(m move) bool {
	before, after, taker := p.st.Pools.Get(m.from), p.pools.Get(m.from), p.pools.Get(m.to)
	switch {
	case p.skipsCheck[m.to]:
		return false
	case condition.NoCandidate(p.st) != nil: // no node would send the probe
		return false
	case hasSameClaims(p.st, taker): // the change only removes the route, perhaps to take it offline
		return false
	case before.AwaitsSpec(): // a pool that was rebuilt from tags has these requests only because it has lost its routes
		return false
	}
	return hasSameServers(p.pools, before, after) && hasSameResponses(before, after, taker)
}

// hasSameServers reports whether a pool's requests go to the same servers after a change. pools are those after it.
func hasSameServers(pools inventory.Pools, before, after *inventory.Pool) bool {
	switch {
	case serving.AreRoutesAtZero(pools, after):
		return false
	case !reflect.DeepEqual(before.Members, after.Members):
		return false
	case before.Backend.HasRouteSplit() && before.SplitWeights()[before.Name] < 100: // a route that leaves the pool also leaves its split
		return false
	}
	return maps.Equal(before.SplitWeights(), after.SplitWeights())
}

// hasSameResponses reports whether a pool that changes from before to after still forwards, redirects and denies the same requests of
// those that it keeps for taker.
func hasSameResponses(before, after, taker *inventory.Pool) bool {
	switch {
	case after.IsInMaintenance() && !before.IsInMaintenance():
		return false
	case !reflect.DeepEqual(before.Backend.Access, after.Backend.Access):
		return false
	case dropsDenial(before, after, taker), dropsDenial(after, before, taker): // the second finds a new denial
		return false
	}
	return !addsRedirect(before, after) && !endsHostRedirect(before, after, taker)
}

// addsRedirect reports whether a pool gets a redirect that may apply to a host which it no longer lists. Browsers would remember it.
func addsRedirect(before, after *inventory.Pool) bool {
	return slices.ContainsFunc(after.Backend.Redirects, func(r inventory.Redirect) bool {
		isNew := !slices.ContainsFunc(before.Backend.Redirects, func(old inventory.Redirect) bool { return reflect.DeepEqual(old, r) })
		return isNew && !routing.HasHost(after.Backend.Hosts, inventory.CanonicalHost(r.Host))
	})
}

// endsHostRedirect reports whether taker serves a name that a pool has only redirected. The pool's rules were not written for that name.
func endsHostRedirect(before, after, taker *inventory.Pool) bool {
	return slices.ContainsFunc(before.Backend.RedirectHosts, func(host string) bool {
		host = inventory.CanonicalHost(host)
		if routing.HasHost(after.Backend.RedirectHosts, host) || routing.HasHost(taker.Backend.RedirectHosts, host) {
			return false
		}
		return slices.ContainsFunc(routing.Claims(&taker.PoolSpec), func(m routing.Match) bool { return m.CoversHost(host) })
	})
}

// releaseSwaps ends the wait for a check in each swap that has an immediate move, so that the swap takes effect as a whole. It reports
// whether it changed waits.
func releaseSwaps(waits map[move]moveWait) (hasChanged bool) {
	sources := map[string][]string{}
	for m := range waits {
		sources[m.to] = append(sources[m.to], m.from)
	}

	immediateSwaps := map[string]string{} // the first pool of such a swap, by each of its pools
	for m, wait := range waits {
		if wait != noWait || immediateSwaps[m.to] != "" {
			continue
		}
		if swap := routing.SwapOf(m.to, func(pool string) []string { return sources[pool] }); slices.Contains(swap, m.from) {
			for _, pool := range swap {
				immediateSwaps[pool] = swap[0]
			}
		}
	}

	for m, wait := range waits {
		isInSwap := immediateSwaps[m.to] != "" && immediateSwaps[m.to] == immediateSwaps[m.from]
		if wait == awaitsCheck && isInSwap {
			waits[m] = noWait
			hasChanged = true
		}
	}
	return hasChanged
}
