package edit

import (
	"reflect"
	"slices"
	"strings"

	catalog "github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/internal/model/routing"
	"github.com/doproxy/doproxy/internal/model/serving"
	"github.com/doproxy/doproxy/internal/model/treatment"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/server/internal/condition"
)

// maxPendingRoutes bounds what pending routes add to a pool's record. More than that move immediately, with a warning.
const maxPendingRoutes = 2000

// routePlan is what a change of pools means for requests.
type routePlan struct {
	st    *inventory.State
	pools inventory.Pools // after the change
	// served are the pools before the change, with the options of earlier moves.
	served inventory.Pools
	// before has the routes that are in effect, and after those that the pools declare after the change.
	before, after []routing.Pool
	pending       map[string][]inventory.PendingRoute // by the pool that takes the requests

	// losesRewrite and skipsCheck are by pool.
	losesRewrite, skipsCheck map[string]bool
}

// planRoutes decides which requests stay with their pool until the pool that takes them serves them. next has the pools that asked
// results in.
func planRoutes(st *inventory.State, asked []*PoolRequest, next []*inventory.Pool) routePlan {
	plan := routePlan{
		st: st, pools: st.Pools, served: treatment.WithMovingOptions(st.Pools), before: routing.PoolsOf(st.Pools),
		losesRewrite: map[string]bool{}, skipsCheck: map[string]bool{},
	}
	for _, w := range asked {
		plan.skipsCheck[w.Spec.Name] = w.AtOnce || w.IsRestore() // a restore returns to routes that have served
	}
	for _, p := range next {
		plan.losesRewrite[p.Name] = dropsRewrittenRoute(st.Pools.Get(p.Name), p)
		plan.pools.Set(p.Name, p)
	}
	for p := range plan.pools.Values() {
		plan.after = append(plan.after, routing.PoolOf(&p.PoolSpec))
	}

	waits := map[move]moveWait{}
	keeps := func(from, to string) bool {
		m := move{from, to}
		if _, isKnown := waits[m]; !isKnown {
			waits[m] = plan.waitOf(m)
		}
		return waits[m] != noWait
	}
	plan.pending = routing.PendingRoutes(plan.before, plan.after, keeps)
	if releaseSwaps(waits) {
		plan.pending = routing.PendingRoutes(plan.before, plan.after, keeps)
	}

	for name, routes := range plan.pending {
		if len(routes) > maxPendingRoutes {
			delete(plan.pending, name)
		}
	}
	return plan
}

// unblockRoutes moves the routes that only a probe keeps from a pool. Those that wait for its droplets stay.
func unblockRoutes(st *inventory.State, next *inventory.Pool) {
	isUp := func(pool string) bool { return serving.IsHealthy(st, pool) }
	isReady := !serving.AreRoutesStarting(st, next) && slices.ContainsFunc(serving.Receivers(next), isUp)
	if isReady || condition.FindReported(st, next.Name, catalog.RouteBlocked) != nil {
		next.PendingRoutes = nil
		next.MovingOptions = nil
	}
}

// affectsPendingRoutes reports whether next ends its pending routes, or changes the backend of a pool that keeps or waits for one.
func affectsPendingRoutes(st *inventory.State, next *inventory.Pool) bool {
	old := st.Pools.Get(next.Name)
	switch {
	case old == nil:
		return false
	case len(old.PendingRoutes) != len(next.PendingRoutes): // they may be half of a swap
		return true
	case reflect.DeepEqual(old.Backend, next.Backend):
		return false
	}

	for p := range st.Pools.Values() {
		if slices.ContainsFunc(p.PendingRoutes, func(r inventory.PendingRoute) bool { return r.From == next.Name }) {
			return true
		}
	}
	return len(old.PendingRoutes) > 0
}

// dropsRewrittenRoute reports whether a pool stops claiming requests whose path it rewrote. before is nil for a new pool.
func dropsRewrittenRoute(before, after *inventory.Pool) bool {
	if before == nil || len(before.Backend.Routes) == 0 {
		return false
	}
	old, isClaimed := routing.PoolOf(&before.PoolSpec), map[routing.Match]bool{}
	for _, m := range routing.Claims(&after.PoolSpec) {
		isClaimed[m] = true
	}
	return slices.ContainsFunc(old.Rules(), func(r routing.Rule) bool {
		return r.Entry >= 0 && !isClaimed[r.Match] && (old.Routes[r.Entry].StripPrefix || old.Routes[r.Entry].ReplacePrefix != "")
	})
}

// losesProtection reports whether requests would be unprotected if a pool, which changes from before to after, kept them for taker.
func losesProtection(before, after, taker *inventory.Pool) bool {
	// If the taker denies nothing, the change itself makes the path public, and gets a warning of that.
	if len(denialsOf(taker)) > 0 && dropsDenial(before, after, taker) {
		return true
	}
	if access := taker.Backend.Access; len(access) > 0 {
		return !reflect.DeepEqual(access, after.Backend.Access) // the old pool would serve the requests without these rules
	}
	return dropsAccessRule(before, after)
}

// dropsDenial reports whether a pool stops denying some request that taker claims. If the pool rewrites paths, only hosts are compared,
// because a denial also matches after a rewrite.
func dropsDenial(before, after, taker *inventory.Pool) bool {
	if before == nil {
		return false
	}

	remaining, claims := denialsOf(after), routing.Claims(&taker.PoolSpec)
	rewrites := slices.ContainsFunc(before.Backend.Routes, func(r inventory.Route) bool { return r.StripPrefix || r.ReplacePrefix != "" })
	for _, old := range denialsOf(before) {
		isStillDenied := slices.ContainsFunc(remaining, func(m routing.Match) bool { return m.Includes(old) })
		overlaps := func(m routing.Match) bool {
			sharesHost := m.CoversHost(old.Host) || old.CoversHost(m.Host)
			return sharesHost && (rewrites || mayShareRequests(m.Path, old.Path))
		}
		if !isStillDenied && slices.ContainsFunc(claims, overlaps) {
			return true
		}
	}
	return false
}

// mayShareRequests reports whether a request could be below both paths. Denials ignore case. Escapes and parameters give a path several
// spellings, so such paths are assumed to overlap.
func mayShareRequests(a, b string) bool {
	if strings.ContainsAny(a+b, "%;") {
		return true
	}
	a = strings.ToLower(strings.TrimSuffix(a, "/")) + "/"
	b = strings.ToLower(strings.TrimSuffix(b, "/")) + "/"
	return strings.HasPrefix(a, b) || strings.HasPrefix(b, a)
}

// denialsOf returns the requests to which a pool's path rules respond with an error.
func denialsOf(p *inventory.Pool) (denied []routing.Match) {
	for _, r := range treatment.RulesOf(p.Name, &p.Backend) {
		if r.Closes() {
			denied = append(denied, r.Matches()...)
		}
	}
	return denied
}

// dropsAccessRule reports whether a change removes or alters one of a pool's access rules.
func dropsAccessRule(before, after *inventory.Pool) bool {
	return before != nil && slices.ContainsFunc(before.Backend.Access, func(old inventory.AccessRule) bool {
		return !slices.ContainsFunc(after.Backend.Access, func(r inventory.AccessRule) bool { return reflect.DeepEqual(r, old) })
	})
}

// serves reports whether a droplet that serves now would get the requests for a pool's routes after the change.
func (p routePlan) serves(pool string) bool {
	return slices.ContainsFunc(serving.Receivers(p.pools.Get(pool)), p.hasServingDroplet)
}

func (p routePlan) hasServingDroplet(pool string) bool {
	return slices.ContainsFunc(p.st.PoolServers(pool), func(d *inventory.Droplet) bool { return d.Phase == inventory.Serving })
}

// record returns a pool after the change, with its pending routes.
func (p routePlan) record(pool string) *inventory.Pool {
	next := *p.pools.Get(pool)
	next.PendingRoutes = p.pending[pool]
	next.MovingOptions = p.movingOptions(&next)
	return &next
}

// movingOptions returns the options that move to a pool with its pending routes, by the pool that keeps them. It is nil if there are none.
func (p routePlan) movingOptions(taker *inventory.Pool) map[string]inventory.Backend {
	all := map[string]inventory.Backend{}
	for _, from := range lists.Set(lists.Map(taker.PendingRoutes, func(r inventory.PendingRoute) string { return r.From })) {
		if from == taker.Name {
			continue
		}
		before := p.served.Get(from).Backend
		before.Rules = slices.DeleteFunc(slices.Clone(before.Rules), func(r inventory.Rule) bool { return !mayApplyTo(&r, taker) })
		moving := treatment.MovingOptions(&before, &p.pools.Get(from).Backend, &taker.Backend)
		if !reflect.ValueOf(moving).IsZero() {
			all[from] = moving
		}
	}
	if len(all) == 0 {
		return nil
	}
	return all
}

// mayApplyTo reports whether a rule could select requests of a pool's pending routes.
func mayApplyTo(rule *inventory.Rule, taker *inventory.Pool) bool {
	selected := routing.Match{Host: inventory.CanonicalHost(rule.Host)}
	return slices.ContainsFunc(taker.PendingRoutes, func(r inventory.PendingRoute) bool {
		pending := routing.Match{Host: r.Host}
		sharesHost := pending.CoversHost(selected.Host) || selected.CoversHost(pending.Host)
		return sharesHost && mayShareRequests(r.Path, rule.Path)
	})
}

// putPendingRoutes adds the pending routes to the transaction of a plan. That may include a pool which the request does not name,
// such as a catch-all pool to which another one leaves a host.
func (e *Editor) putPendingRoutes(plan routePlan, tx *inventory.Txn) {
	for _, name := range slices.Sorted(plan.pools.Keys()) {
		old, record := plan.pools.Get(name), plan.record(name)
		if slices.Equal(old.PendingRoutes, record.PendingRoutes) && reflect.DeepEqual(old.MovingOptions, record.MovingOptions) {
			continue
		}
		guard, op := inventory.Put(e.Store.Keys, record)
		if i := slices.IndexFunc(tx.Ops, func(o inventory.Op) bool { return o.Key == op.Key }); i >= 0 {
			tx.Ops[i] = op
		} else {
			tx.Add(guard, op)
		}
	}
}
