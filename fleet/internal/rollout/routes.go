package rollout

import (
	"fmt"
	"slices"

	"github.com/doproxy/doproxy/fleet/internal/draft"
	"github.com/doproxy/doproxy/fleet/internal/observe"
	"github.com/doproxy/doproxy/fleet/internal/text"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/judge"
	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/internal/model/serving"
	"github.com/doproxy/doproxy/internal/model/trial"
	"github.com/doproxy/doproxy/inventory"
)

// advancePendingRoutes moves pending routes to a pool once it can serve them. Those of a swap are left to CompleteSwaps.
func advancePendingRoutes(p *draft.Proposal, evidence *Evidence) {
	s, pool := p.View.State, p.Record()
	if len(pool.PendingRoutes) == 0 {
		return
	}
	if len(keepersOf(s, pool)) == 0 {
		endMove(p.EditPool())
		return
	}

	if swap := swapOf(s, pool.Name); len(swap) > 0 && !servesAlone(s, pool) {
		if held := holdOfSwap(p.Pool, evidence, swap); held != nil {
			reportHold(p.Pool, held)
		}
		return
	}
	if held := holdOfRoutes(p.Pool, pool, evidence); held != nil {
		reportHold(p.Pool, held)
		return
	}

	message, parameters := describeMove(s, pool, evidence)
	endMove(p.EditPool())
	p.AddEvent(condition.RouteMoved, message).Parameters = parameters
}

// keepersOf returns the sorted pools that keep routes for a pool.
func keepersOf(s *inventory.State, taker *inventory.Pool) []string {
	return lists.Set(lists.Map(keptRoutes(s, taker), func(r inventory.PendingRoute) string { return r.From }))
}

// keptRoutes returns those of a pool's pending routes that another pool has.
func keptRoutes(s *inventory.State, taker *inventory.Pool) []inventory.PendingRoute {
	return slices.DeleteFunc(slices.Clone(taker.PendingRoutes), func(r inventory.PendingRoute) bool {
		return r.From == taker.Name || s.Pools.Get(r.From) == nil
	})
}

// describeKept names the requests of a pool's pending routes, and the pools that keep them.
func describeKept(s *inventory.State, taker *inventory.Pool) (requests, from string) {
	routes := lists.Map(keptRoutes(s, taker), func(r inventory.PendingRoute) string { return r.Matcher.Describe(r.Host, r.Path) })
	keepers := keepersOf(s, taker)
	return text.FirstNames(routes), text.Plural(len(keepers), "pool ", "pools ") + text.FirstNames(keepers)
}

// describeMove returns the event's message and parameters for a pool that takes its pending routes.
func describeMove(s *inventory.State, taker *inventory.Pool, evidence *Evidence) (message string, parameters map[string]string) {
	requests, from := describeKept(s, taker)
	message = fmt.Sprintf("requests for %s move from %s to pool %s", requests, from, taker.Name)
	if m := evidence.decidingMove(taker.Name); m != nil && m.hasPassed() {
		return message + "; the move is " + describeResult(m.result), parametersOf(m.result)
	}
	return message, nil
}

func reportHold(p *draft.Pool, held *routeHold) {
	requests, from := describeKept(p.View.State, p.Record())
	c := p.Notes.AddCondition(held.key+p.Name(), held.condition, p.Name(), "", fmt.Sprintf(
		"requests for %s stay with %s until pool %s serves: %s", requests, from, p.Name(), held.why))
	c.Fix = held.fix
	if held.evidence != "" {
		c.Parameters = map[string]string{condition.ParameterEvidence: held.evidence}
	}
}

func endMove(pool *inventory.Pool) {
	pool.PendingRoutes = nil
	pool.MovingOptions = nil
}

// routeHold is the condition of routes that stay with their old pools.
type routeHold struct {
	key       string
	condition inventory.EventType
	why, fix  string
	// evidence is what the judge waits for, or "" if it is not what holds the routes.
	evidence string
}

func pendingHold(why string) *routeHold {
	return &routeHold{key: "routes ", condition: condition.RoutePending, why: why}
}

func blockedHold(why, fix string) *routeHold {
	return &routeHold{key: "blocked routes ", condition: condition.RouteBlocked, why: why, fix: fix}
}

// servesAlone reports whether a pool has a serving droplet, and none of the pools that keep its routes has one.
func servesAlone(s *inventory.State, taker *inventory.Pool) bool {
	canKeep := func(pool string) bool { return len(serving.ServersOfRoutes(s, s.Pools.Get(pool))) > 0 }
	return !slices.ContainsFunc(keepersOf(s, taker), canKeep) && len(serving.ServersOfRoutes(s, taker)) > 0
}

func hasHealthyReceiver(s *inventory.State, taker *inventory.Pool) bool {
	return slices.ContainsFunc(serving.Receivers(taker), func(pool string) bool { return serving.IsHealthy(s, pool) })
}

// holdOfRoutes returns nil if taker may take its pending routes. p is the pool that is being planned, which may be another.
func holdOfRoutes(p *draft.Pool, taker *inventory.Pool, evidence *Evidence) *routeHold {
	s := p.View.State
	if servesAlone(s, taker) {
		return nil
	}

	m := evidence.decidingMove(taker.Name)
	if m != nil && m.isBlocked() && hasHealthyReceiver(s, taker) {
		return blockedHold("it passes its health check, but "+m.result.Message, fixOfBlock(m.taker))
	}
	if taker.AcceptsRequestsEmpty() {
		return nil
	}
	if why, fix := reasonToKeepRoutes(p.View, taker); why != "" {
		held := pendingHold(why)
		held.fix = fix
		return held
	}
	if m != nil && !m.hasPassed() {
		p.Notes.WakeAt(p.View.Now.Add(trial.Interval))
		held := pendingHold(describeHold(m.result))
		if m.result.Verdict == judge.Pending {
			held.evidence = m.result.Message
		}
		return held
	}
	if p.Notes.WaitUntil(evidence.sharedMoveTime(taker.Name)) {
		return pendingHold(fmt.Sprintf("waiting up to %s for the probes of other routes, which move together", moveInterval))
	}
	if s.StagedBackends.Get(taker.Name).IsProbed(taker) { // the probe has passed with settings that only one node has
		return pendingHold("its backend change is still being tested")
	}
	return nil
}

func fixOfBlock(taker *inventory.Pool) string {
	alternative := release.DeclareCheck
	if len(taker.RolloutChecks()) > 0 {
		alternative = "if the check is wrong, correct rollout.checks"
	}
	return fmt.Sprintf("fix the application of pool %s, and the requests move automatically; %s, or repeat `doproxy apply` with --at-once",
		taker.Name, alternative)
}

// describeHold says what a move waits for, and until when.
func describeHold(r judge.Result) string {
	switch {
	case r.Verdict != judge.Pending:
		return "waiting until a probe succeeds, because " + r.Message
	case r.Until.IsZero():
		return "waiting for " + r.Message + ", at most until it times out"
	}
	return fmt.Sprintf("waiting until %s at the latest for %s", r.Until.UTC().Format("15:04:05Z"), r.Message)
}

// reasonToKeepRoutes returns why the servers of a pool's routes cannot take the pending ones yet; empty if they can. Every node must find
// one of them up.
func reasonToKeepRoutes(view *observe.View, taker *inventory.Pool) (why, fix string) {
	switch {
	case serving.AreRoutesAtZero(view.State.Pools, taker):
		return "it is scaled to 0", fmt.Sprintf("add droplets with `doproxy scale %s=N`", serving.Receivers(taker)[0])
	case serving.AreRoutesStarting(view.State, taker):
		return "its droplets are not ready", ""
	}

	servers := serving.ServersOfRoutes(view.State, taker)
	for _, n := range view.State.SortedNodes() {
		isUp := func(d *inventory.Droplet) bool { return n.Health(d).Health == inventory.Up }
		// A node that rejects its configuration keeps its routes in any case, and one that reaches no droplet serves neither pool.
		isWorking := n.HAProxy == observe.HAProxyRunning && n.ErrorFor(taker.Name) == "" && !slices.Contains(view.Nodes.CutOff, n)
		if isWorking && !slices.ContainsFunc(servers, isUp) {
			return n.Name + " reports none of its droplets as healthy", ""
		}
	}
	if !slices.ContainsFunc(servers, func(d *inventory.Droplet) bool { return view.Nodes.CountHealth(d, inventory.Up) > 0 }) {
		return "no node reports any of its droplets as healthy", ""
	}
	return "", ""
}

func hasServing(view *observe.View, pool string) bool {
	return slices.ContainsFunc(view.State.PoolServers(pool), func(d *inventory.Droplet) bool { return d.Phase == inventory.Serving })
}
