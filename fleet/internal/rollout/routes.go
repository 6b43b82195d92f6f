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
	"github.com/doproxy/doproxy/inventory"
)

// advancePendingRoutes moves pending routes to a pool once it can serve them.
func advancePendingRoutes(p *draft.Proposal, evidence *Evidence) {
	pool := p.Record()
	if len(pool.PendingRoutes) == 0 {
		return
	}
	var requests, keepers []string
	for _, r := range pool.PendingRoutes {
		if r.From != pool.Name && p.View.State.Pools.Get(r.From) != nil {
			requests, keepers = append(requests, r.Matcher.Describe(r.Host, r.Path)), append(keepers, r.From)
		}
	}
	if keepers = lists.Set(keepers); len(keepers) == 0 {
		endMove(p.EditPool())
		return
	}
	from := text.Plural(len(keepers), "pool ", "pools ") + text.FirstNames(keepers)
	if held := holdOfRoutes(p.Pool, evidence, keepers); held != nil {
		c := p.Notes.AddCondition(held.key+pool.Name, held.condition, pool.Name, "", fmt.Sprintf(
			"requests for %s stay with %s until pool %s serves: %s", text.FirstNames(requests), from, pool.Name, held.why))
		c.Fix = held.fix
		if held.evidence != "" {
			c.Parameters = map[string]string{condition.ParameterEvidence: held.evidence}
		}
		return
	}
	endMove(p.EditPool())
	moved := p.AddEvent(condition.RouteMoved, fmt.Sprintf("requests for %s move from %s to pool %s",
		text.FirstNames(requests), from, pool.Name))
	if m := evidence.decidingMove(pool.Name); m != nil && m.hasPassed() {
		moved.Message += "; the move is " + describeResult(m.result)
		moved.Parameters = parametersOf(m.result)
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

// holdOfRoutes returns nil if a pool may take its pending routes.
func holdOfRoutes(p *draft.Pool, evidence *Evidence, keepers []string) *routeHold {
	s := p.View.State
	canKeep := slices.ContainsFunc(keepers, func(pool string) bool { return len(serving.ServersOfRoutes(s, s.Pools.Get(pool))) > 0 })
	servers := serving.ServersOfRoutes(s, p.Record())
	servesAlone := !canKeep && len(servers) > 0
	if servesAlone {
		return nil
	}

	m := evidence.decidingMove(p.Name())
	isUp := func(pool string) bool { return serving.IsHealthy(s, pool) }
	if m != nil && m.isBlocked() && slices.ContainsFunc(serving.Receivers(p.Record()), isUp) {
		why := "it passes its health check, but " + m.result.Message
		return &routeHold{key: "blocked routes ", condition: condition.RouteBlocked, why: why, fix: fixOfBlock(m.taker)}
	}
	if p.Record().AcceptsRequestsEmpty() {
		return nil
	}
	if why, fix := reasonToKeepRoutes(p, servers); why != "" {
		held := pendingHold(why)
		held.fix = fix
		return held
	}
	if m != nil && !m.hasPassed() {
		p.Notes.WakeAt(p.View.Now.Add(release.AnalysisInterval))
		held := pendingHold(describeHold(m.result))
		if m.result.Verdict == judge.Pending {
			held.evidence = m.result.Message
		}
		return held
	}
	if p.Notes.WaitUntil(evidence.sharedMoveTime(p.Name())) {
		return pendingHold(fmt.Sprintf("waiting up to %s for the probes of other routes, which move together", moveInterval))
	}
	if s.StagedBackends.Get(p.Name()).IsProbed(p.Record()) { // the probe has passed with settings that only one node has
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
func reasonToKeepRoutes(p *draft.Pool, servers []*inventory.Droplet) (why, fix string) {
	switch {
	case serving.AreRoutesAtZero(p.View.State.Pools, p.Record()):
		return "it is scaled to 0", fmt.Sprintf("add droplets with `doproxy scale %s=N`", serving.Receivers(p.Record())[0])
	case serving.AreRoutesStarting(p.View.State, p.Record()):
		return "its droplets are not ready", ""
	}
	for _, n := range p.View.State.SortedNodes() {
		isUp := func(d *inventory.Droplet) bool { return n.Health(d).Health == inventory.Up }
		// A node that rejects its configuration keeps its routes in any case, and one that reaches no droplet serves neither pool.
		isWorking := n.HAProxy == observe.HAProxyRunning && n.ErrorFor(p.Name()) == "" && !slices.Contains(p.View.Nodes.CutOff, n)
		if isWorking && !slices.ContainsFunc(servers, isUp) {
			return n.Name + " reports none of its droplets as healthy", ""
		}
	}
	if !slices.ContainsFunc(servers, func(d *inventory.Droplet) bool { return p.View.Nodes.CountHealth(d, inventory.Up) > 0 }) {
		return "no node reports any of its droplets as healthy", ""
	}
	return "", ""
}

func hasServing(view *observe.View, pool string) bool {
	return slices.ContainsFunc(view.State.PoolServers(pool), func(d *inventory.Droplet) bool { return d.Phase == inventory.Serving })
}
