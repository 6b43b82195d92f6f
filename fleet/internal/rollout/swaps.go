package rollout

import (
	"fmt"
	"slices"

	"github.com/doproxy/doproxy/fleet/internal/draft"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/routing"
	"github.com/doproxy/doproxy/internal/model/serving"
	"github.com/doproxy/doproxy/inventory"
)

// swapOf returns the sorted pools whose pending routes move together with a pool's, including that pool. It is nil unless they keep
// routes for each other.
func swapOf(s *inventory.State, pool string) []string {
	return routing.SwapOf(pool, func(name string) []string { return keepersOf(s, s.Pools.Get(name)) })
}

// holdOfSwap returns what holds the routes of a pool in a swap, or nil if all of its pools may take theirs. A block comes before a wait.
func holdOfSwap(p *draft.Pool, evidence *Evidence, swap []string) (found *routeHold) {
	s := p.View.State
	for _, name := range swap {
		taker := s.Pools.Get(name)
		held := holdOfRoutes(p, taker, evidence)
		if held == nil {
			continue
		}

		isDown := !serving.AreRoutesStarting(s, taker) && !hasHealthyReceiver(s, taker)
		if isDown { // the swap may be meant to end that outage, so its caller must not wait long
			held = blockedHold(held.why, fmt.Sprintf("fix pool %s, or repeat `doproxy apply` with --at-once", name))
		}
		if name != p.Name() {
			held.why = fmt.Sprintf("the routes of a swap move together, and pool %s cannot take its own yet: %s", name, held.why)
		}
		if held.condition == condition.RouteBlocked {
			return held
		}
		if found == nil || name == p.Name() {
			found = held
		}
	}
	return found
}

// CompleteSwaps returns one transaction for each swap whose pools may all take their routes.
func CompleteSwaps(pools []*draft.Pool, evidence *Evidence) (groups []draft.Group) {
	// A pool whose record this plan writes waits for the next plan, because the guard of a second write would fail.
	isAvailable := map[string]bool{}
	for _, p := range pools {
		if len(p.Record().PendingRoutes) > 0 && p.Record() == p.Stored() && !p.IsQuarantined() {
			isAvailable[p.Name()] = true
		}
	}

	for _, p := range pools {
		if !isAvailable[p.Name()] {
			continue
		}
		swap := swapOf(p.View.State, p.Name())
		isFirst := len(swap) > 0 && swap[0] == p.Name()
		if !isFirst || slices.ContainsFunc(swap, func(name string) bool { return !isAvailable[name] }) {
			continue
		}
		if holdOfSwap(p, evidence, swap) == nil {
			groups = append(groups, completeSwap(p, evidence, swap))
		}
	}
	return groups
}

func completeSwap(p *draft.Pool, evidence *Evidence, swap []string) (g draft.Group) {
	for _, name := range swap {
		next := *p.View.State.Pools.Get(name)
		message, parameters := describeMove(p.View.State, &next, evidence)
		endMove(&next)

		g.Writes = append(g.Writes, draft.Write{Pool: &next})
		g.Events = append(g.Events, inventory.Event{
			Time: p.View.Now, Type: condition.RouteMoved, Pool: name, Message: message, Parameters: parameters,
		})
	}
	return g
}
