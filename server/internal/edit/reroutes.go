package edit

import (
	"fmt"
	"slices"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/model/prose"
	"github.com/doproxy/doproxy/internal/model/routing"
	"github.com/doproxy/doproxy/internal/model/serving"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// maxRoutesShown bounds the hosts and paths in a warning's message. The warning has all of them beside it.
const maxRoutesShown = 5

// noPool names a catch-all backend that stands for HAProxy's 404. It sorts after every pool's name, so any real catch-all pool wins.
const noPool = "~"

// WarnOfReroutes adds to the changed pools a warning for each pool from which they take requests, or to which they leave some. It says who
// serves the requests meanwhile, or that they fail.
func (e *Editor) WarnOfReroutes(changed []*pb.Pool, st *inventory.State, asked []*PoolRequest, next []*inventory.Pool) {
	plan := planRoutes(st, asked, next)
	warnOfSplits(changed, st, plan.pools)
	moved := slices.Concat(routing.Reroutes(plan.before, append(plan.after, routing.Pool{Name: noPool})), plan.movedPorts())
	isHarmless := func(r routing.Reroute) bool { return r.To != noPool && isEmptyCatchAll(st, r.From) }
	for _, r := range slices.DeleteFunc(moved, isHarmless) {
		said := prose.List(r.Requests, maxRoutesShown)
		w := &pb.PoolWarning{Field: "backend", FromPool: api.PoolName(r.From), ToPool: api.PoolName(r.To), Requests: r.Requests}
		i := slices.IndexFunc(changed, func(p *pb.Pool) bool { return p.GetName() == w.ToPool })
		w.Message = fmt.Sprintf("takes requests from pool %s: %s", r.From, said)
		if i < 0 {
			i = slices.IndexFunc(changed, func(p *pb.Pool) bool { return p.GetName() == w.FromPool })
			w.Message = fmt.Sprintf("leaves requests to pool %s: %s", r.To, said)
		}
		if r.To == noPool {
			w.ToPool, w.Message = "", "leaves requests to no pool: "+said
		}
		if failure := plan.failure(r); failure != "" {
			w.Message += "; " + failure
			w.Disruptive = len(serving.ServersOfRoutes(st, st.Pools.Get(r.From))) > 0
		} else if plan.isKept(r) {
			w.Message += "; " + plan.describeKept(r)
		}
		if i >= 0 {
			changed[i].Warnings = append(changed[i].Warnings, w)
		}
	}
}

// isEmptyCatchAll reports whether a stored pool claims no host, path or port and serves nothing, so that no request can be taken from it.
func isEmptyCatchAll(st *inventory.State, name string) bool {
	p := st.Pools.Get(name)
	if p == nil || p.StartsOnDemand() {
		return false
	}
	claims := len(p.Backend.Hosts) + len(p.Backend.Paths) + len(p.Backend.Routes) + int(p.Backend.TCPPort)
	return claims == 0 && serving.AreRoutesAtZero(st.Pools, p) && len(serving.ServersOfRoutes(st, p)) == 0
}

// movedPorts returns the TCP ports that go from one pool to another. A port belongs to one frontend, so it cannot be pending.
func (p routePlan) movedPorts() (all []routing.Reroute) {
	for i := range p.after {
		to := &p.after[i]
		if j := slices.IndexFunc(p.before, func(b routing.Pool) bool { return b.TCPPort == to.TCPPort }); to.TCPPort != 0 && j >= 0 &&
			p.before[j].Name != to.Name {
			all = append(all, routing.Reroute{From: p.before[j].Name, To: to.Name, Requests: []string{routing.Match{Port: to.TCPPort}.String()}})
		}
	}
	return all
}

func (p routePlan) isKept(r routing.Reroute) bool {
	return slices.ContainsFunc(p.pending[r.To], func(route inventory.PendingRoute) bool { return route.From == r.From })
}

func (p routePlan) describeKept(r routing.Reroute) string {
	text := fmt.Sprintf("pool %s keeps them until pool %s serves", r.From, r.To)
	switch {
	case serving.AreRoutesAtZero(p.pools, p.pools.Get(r.To)):
		return text + fmt.Sprintf(", which is scaled to 0: add droplets with `doproxy scale %s=N`", r.To)
	case p.serves(r.To):
		return fmt.Sprintf("pool %s keeps them until pool %s passes its check", r.From, r.To)
	}
	return text
}

// failure says how the requests of a reroute fail after the change; empty if they do not.
func (p routePlan) failure(r routing.Reroute) string {
	if r.To == noPool {
		return "they will fail with 404. To move them, add them to the new pool in the same apply"
	}
	from, to, fail := p.pools.Get(r.From), p.pools.Get(r.To), "they will fail with 503"
	if to.Backend.TCPPort != 0 {
		fail = "they will fail"
	}
	until := fmt.Sprintf("%s until pool %s serves", fail, r.To)
	switch isKept := p.isKept(r); {
	case isKept && serving.AreRoutesAtZero(p.pools, from):
		return fmt.Sprintf("%s, because the desired size of pool %s is 0: scale it to 0 after the move", until, r.From)
	case isKept:
		return ""
	case to.IsInMaintenance():
		return fmt.Sprintf("they will get the maintenance page of pool %s", r.To)
	case to.Desired == 0 && to.StartsOnDemand():
		return until + ", which starts on demand: set its desired to 1 to avoid that"
	case serving.AreRoutesAtZero(p.pools, to):
		return fmt.Sprintf("%s, because pool %s is scaled to 0", fail, r.To)
	case p.serves(r.To):
		return ""
	case !p.serves(r.From):
		return fmt.Sprintf("%s, because pool %s has no serving droplet either", until, r.From)
	}
	return until + ": wait until it serves before you move them"
}
