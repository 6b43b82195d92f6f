package rollout

import (
	"iter"
	"maps"
	"slices"

	"github.com/doproxy/doproxy/inventory"
)

// changeKind is a kind of change that gets a Check.
type changeKind int

const (
	routeMove changeKind = iota
	backendChange
)

// checkKey identifies a check. version is the generation that would get a moved route, or the revision of a staged backend.
type checkKey struct {
	kind    changeKind
	pool    string
	version int64
}

// UpdateChecks keeps a check for each change in a state that needs one. The change then waits until the caller has run it.
func (e *Evidence) UpdateChecks(s *inventory.State) {
	known := e.checks
	e.checks = map[checkKey]*Check{}
	keep := func(key checkKey, with, without side) {
		c := known[key]
		if c == nil {
			c = &Check{}
		}
		c.with = with
		c.without = without
		e.checks[key] = c
	}

	for p := range s.Pools.Values() {
		if len(p.PendingRoutes) > 0 {
			taker := withMovingHosts(p)
			with := withPool(s, taker)
			without := withoutMove(s, taker)
			for generation, droplets := range servingByGeneration(s, p.Name) { // a fix must not vouch for the release that it replaces
				keep(checkKey{routeMove, p.Name, generation}, side{with, droplets}, without)
			}
		}
		if staged := s.StagedBackends.Get(p.Name); staged.IsProbed(p) && !staged.Applied.IsZero() {
			without := withoutBackendChange(s, p, staged)
			keep(checkKey{backendChange, p.Name, int64(staged.Mod)}, side{s, without.droplets}, without)
		}
	}
}

// Checks returns the checks of all pools.
func (e *Evidence) Checks() iter.Seq[*Check] { return maps.Values(e.checks) }

// checkResult returns whether a change still waits for a check, and the failure of the newest check that has one.
func (e *Evidence) checkResult(kind changeKind, pool string) (isPending bool, failure error) {
	var newest int64
	for key, c := range e.checks {
		if key.kind != kind || key.pool != pool {
			continue
		}
		isPending = isPending || c.runs == 0
		if c.failure != nil && key.version >= newest {
			newest = key.version
			failure = c.failure
		}
	}
	return isPending, failure
}

// withMovingHosts returns a pool with only the hosts that are moving, if it lists any. The old pool may reject the others.
func withMovingHosts(p *inventory.Pool) *inventory.Pool {
	isMoving := map[string]bool{}
	for _, r := range p.PendingRoutes {
		if r.From != p.Name {
			isMoving[r.Host] = true
		}
	}
	hosts := slices.DeleteFunc(slices.Clone(p.Backend.Hosts), func(host string) bool { return !isMoving[inventory.CanonicalHost(host)] })
	if len(hosts) == 0 {
		return p
	}

	narrowed := *p
	narrowed.Backend.Hosts = hosts
	return &narrowed
}

func withPool(s *inventory.State, p *inventory.Pool) *inventory.State {
	changed := *s
	changed.Pools.Set(p.Name, p)
	return &changed
}

// withoutMove returns a pool that keeps routes of taker. It gets the claims of taker, so that both are probed with the same URL.
func withoutMove(s *inventory.State, taker *inventory.Pool) side {
	i := slices.IndexFunc(taker.PendingRoutes, func(r inventory.PendingRoute) bool {
		return r.From != taker.Name && s.Pools.Get(r.From) != nil && len(healthyServers(s, r.From)) > 0
	})
	if i < 0 {
		return side{}
	}

	keeper := *s.Pools.Get(taker.PendingRoutes[i].From)
	b := &keeper.Backend
	b.TargetOnly = false
	b.Hosts = taker.Backend.Hosts
	b.RedirectHosts = taker.Backend.RedirectHosts
	b.Paths = taker.Backend.Paths
	b.Routes = nil
	for _, r := range taker.Backend.Routes {
		b.Routes = append(b.Routes, inventory.Route{Host: r.Host, Path: r.Path, Exact: r.Exact, Match: r.Match})
	}

	without := withPool(s, &keeper)
	without.Pools.Delete(taker.Name)
	return side{without, healthyServers(s, keeper.Name)}
}

// withoutBackendChange returns a pool with its previous backend. It keeps the new TLS and protocol, which HAProxy's health checks judge.
func withoutBackendChange(s *inventory.State, p *inventory.Pool, staged *inventory.StagedBackend) side {
	previous := *p
	previous.Backend = staged.FormerBackend(p).WithEndpoint(p.Backend.Endpoint())
	previous.Backend.Port = staged.Former.Port
	return side{withPool(s, &previous), healthyServers(s, p.Name)}
}

func servingByGeneration(s *inventory.State, pool string) map[int64][]*inventory.Droplet {
	all := map[int64][]*inventory.Droplet{}
	for _, d := range s.PoolServers(pool) {
		if d.Phase == inventory.Serving {
			all[d.Generation] = append(all[d.Generation], d)
		}
	}
	return all
}

// healthyServers returns the serving droplets that pass the health check of the leader, which sends the probes.
func healthyServers(s *inventory.State, pool string) (healthy []*inventory.Droplet) {
	leader := s.Nodes.Get(s.Leader.Name)
	for _, d := range s.PoolServers(pool) {
		isDown := leader != nil && leader.Health(d).Health == inventory.Down
		if d.Phase == inventory.Serving && !isDown {
			healthy = append(healthy, d)
		}
	}
	return healthy
}
