package rollout

import (
	"fmt"
	"slices"

	"github.com/doproxy/doproxy/fleet/internal/draft"
	"github.com/doproxy/doproxy/fleet/internal/observe"
	"github.com/doproxy/doproxy/fleet/internal/text"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/inventory"
)

// advancePendingRoutes moves pending routes to a pool once it can serve them.
func advancePendingRoutes(p *draft.Proposal) {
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
	if why, fix := reasonToKeepRoutes(p.Pool, keepers); why != "" {
		p.Notes.AddCondition("routes "+pool.Name, condition.RoutePending, pool.Name, "", fmt.Sprintf(
			"requests for %s stay with %s until pool %s serves: %s", text.FirstNames(requests), from, pool.Name, why)).Fix = fix
		return
	}
	endMove(p.EditPool())
	p.AddEvent(condition.RouteMoved, fmt.Sprintf("requests for %s move from %s to pool %s", text.FirstNames(requests), from, pool.Name))
}

func endMove(pool *inventory.Pool) {
	pool.PendingRoutes = nil
	pool.MovingOptions = nil
}

// reasonToKeepRoutes returns why a pool cannot take its pending routes yet; empty if it can. Half of the droplets that are starting must
// serve, so that the first one does not get the whole load, and every node must find one up.
func reasonToKeepRoutes(p *draft.Pool, keepers []string) (why, fix string) {
	var serving []*inventory.Droplet
	starting := 0
	isServing := func(pool string) bool { return hasServing(p.View, pool) }
	for _, d := range p.View.State.PoolServers(p.Name()) {
		switch {
		case d.Phase == inventory.Serving:
			serving = append(serving, d)
		case !d.Phase.Leaving() && d.ReasonType == "":
			starting++
		}
	}
	switch {
	case p.Record().AcceptsRequestsEmpty(), len(serving) > 0 && !slices.ContainsFunc(keepers, isServing):
		return "", ""
	case p.Record().Desired == 0 && p.Record().Members == nil:
		return "it is scaled to 0", fmt.Sprintf("add droplets with `doproxy scale %s=N`", p.Name())
	case len(serving) == 0 || len(serving) < starting:
		return "its droplets are not ready", ""
	}
	for _, n := range p.View.State.SortedNodes() {
		isUp := func(d *inventory.Droplet) bool { return n.Health(d).Health == inventory.Up }
		// A node that rejects its configuration keeps its routes in any case, and one that reaches no droplet serves neither pool.
		isWorking := n.HAProxy == observe.HAProxyRunning && n.ErrorFor(p.Name()) == "" && !slices.Contains(p.View.Nodes.CutOff, n)
		if isWorking && !slices.ContainsFunc(serving, isUp) {
			return n.Name + " reports none of its droplets as healthy", ""
		}
	}
	if !slices.ContainsFunc(serving, func(d *inventory.Droplet) bool { return p.View.Nodes.CountHealth(d, inventory.Up) > 0 }) {
		return "no node reports any of its droplets as healthy", ""
	}
	return "", ""
}

func hasServing(view *observe.View, pool string) bool {
	return slices.ContainsFunc(view.State.PoolServers(pool), func(d *inventory.Droplet) bool { return d.Phase == inventory.Serving })
}
