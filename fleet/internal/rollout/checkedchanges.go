package rollout

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/internal/model/probing"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/internal/model/serving"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/internal/model/trial"
	"github.com/doproxy/doproxy/internal/model/verdict"
	"github.com/doproxy/doproxy/inventory"
)

// Moves that are probed together take effect together. Every node compiles all routes after each transaction, so one for each pool would
// make the cost of many moves quadratic.
const (
	// maxMoveGap is how long moves wait for the next one to pass, and so the most that a probe that hangs delays them. It exceeds the
	// second for which the scheduler may start no probe.
	maxMoveGap = 1500 * time.Millisecond
	// moveInterval is how often routes move while others keep passing, as when one slow server gets all probes.
	moveInterval = 10 * time.Second
)

// moveKey identifies the check of a move.
type moveKey struct {
	pool       string
	probed     string // the pool, or a target of its split
	generation int64
	route      string
}

// UpdateChecks keeps a check for each change in a state that needs one. The change then waits for the probes of CheckNeeds.
func (e *Evidence) UpdateChecks(s *inventory.State, now time.Time) {
	// Each probe that ends brings a plan, mostly for the same state.
	if s.Revision == 0 || s.Revision != e.checked || len(e.moves) == 0 {
		e.selectMoves(s, now)
		e.selectBackendSides(s)
		e.checked = s.Revision
	}

	for _, m := range e.moves {
		m.update(now)
	}
}

// selectMoves gives each move a check, and each check its two sides in a state.
func (e *Evidence) selectMoves(s *inventory.State, now time.Time) {
	known := e.moves
	e.moves = map[moveKey]*move{}
	for p := range s.Pools.Values() {
		if len(p.PendingRoutes) == 0 {
			continue
		}
		routes := keptRoutes(s, p)
		for _, route := range routes[:min(len(routes), probing.Budget)] {
			e.selectMovesOfRoute(s, p, route, known, now)
		}
	}
}

// selectMovesOfRoute adds the checks of one route. An application may work for one of a pool's hosts or paths, and fail for the next.
func (e *Evidence) selectMovesOfRoute(s *inventory.State, p *inventory.Pool, route inventory.PendingRoute, known map[moveKey]*move,
	now time.Time,
) {
	single := *p
	single.PendingRoutes = []inventory.PendingRoute{route}
	taker := withMovingRoutes(&single)
	with := withPool(s, taker)
	for key, droplets := range checksOfMove(s, p) {
		key.route = route.Matcher.Describe(route.Host, route.Path)
		probed := s.Pools.Get(key.probed)
		without := withoutMove(s, taker, probed)
		m := known[key]
		if m == nil || !slices.Equal(m.taker.RolloutChecks(), probed.RolloutChecks()) { // probes of other checks say nothing
			m = &move{Trial: trial.Open(nil, trial.RouteMove, key.route, now)}
			m.ReadyBy = readyBy(probed, droplets, now)
			m.Before.Clients = reportedCounts(s, without.Droplets)
			m.AcceptsClientErrors = true
		}
		m.taker = probed
		m.New = probing.Target{State: with, Droplets: droplets}
		m.Old = without
		e.moves[key] = m
	}
}

// reportedCounts returns what the nodes report about the clients of some droplets' pools.
func reportedCounts(s *inventory.State, droplets []*inventory.Droplet) (sum verdict.Counts) {
	var pools []string
	for _, d := range droplets {
		pools = append(pools, d.Pool)
	}
	for _, pool := range lists.Set(pools) {
		sum = sum.Add(verdict.ReportOf(s, pool).Counts())
	}
	return sum
}

// readyBy returns until when the droplets of a move's check that begins now may fail it. Those that have just passed their health check
// get as long to become ready as in a rollout.
func readyBy(p *inventory.Pool, droplets []*inventory.Droplet, now time.Time) time.Time {
	patience := release.TimeToBecomeReady(p)
	isStarting := func(d *inventory.Droplet) bool { return d.Upstream == nil && now.Sub(d.Served) < patience }
	if slices.ContainsFunc(droplets, isStarting) {
		return now.Add(patience)
	}
	return now
}

// CheckNeeds returns the probes that the checks of all pools need, in the same order for the same state.
func (e *Evidence) CheckNeeds(now time.Time) (needs []probing.Need) {
	for _, t := range lists.ByKey(e.backends) {
		needs = append(needs, t.Need(now))
	}
	for _, key := range slices.SortedFunc(maps.Keys(e.moves), moveKey.compare) {
		if m := e.moves[key]; !m.hasPassed() {
			needs = append(needs, m.need(now))
		}
	}
	return needs
}

func (k moveKey) compare(other moveKey) int {
	return cmp.Or(cmp.Compare(k.pool, other.pool), cmp.Compare(k.probed, other.probed), cmp.Compare(k.generation, other.generation),
		cmp.Compare(other.route, k.route))
}

// decidingMove returns the check of a pool's move that matters most: one that blocks it, or else one that holds it, and the newest of
// those. It is nil if the move has no check.
func (e *Evidence) decidingMove(pool string) *move {
	var keys []moveKey
	for key := range e.moves {
		if key.pool == pool {
			keys = append(keys, key)
		}
	}
	if len(keys) == 0 {
		return nil
	}

	weight := func(key moveKey) int {
		switch m := e.moves[key]; {
		case m.isBlocked():
			return 2
		case !m.hasPassed():
			return 1
		}
		return 0
	}
	return e.moves[slices.MaxFunc(keys, func(a, b moveKey) int { return cmp.Or(cmp.Compare(weight(a), weight(b)), a.compare(b)) })]
}

// sharedMoveTime returns until when a pool whose move has passed waits for the others. It is zero if none of them awaits the result of
// its first probe: one that has failed a probe may need long.
func (e *Evidence) sharedMoveTime(pool string) time.Time {
	var own, latest time.Time
	isAnyUnprobed := false
	for key, m := range e.moves {
		switch {
		case !m.hasPassed():
			isAnyUnprobed = isAnyUnprobed || m.isUnprobed()
		case key.pool == pool:
			own = timing.Later(own, m.ended)
		default:
			latest = timing.Later(latest, m.ended)
		}
	}
	if !isAnyUnprobed {
		return time.Time{}
	}

	endOfGap := timing.Later(own, latest).Add(maxMoveGap)
	endOfInterval := own.Truncate(moveInterval).Add(moveInterval)
	return timing.Sooner(endOfGap, endOfInterval)
}

// IsProbingManyMoves reports whether there are many checks, and a move still awaits the result of its first probe.
func (e *Evidence) IsProbingManyMoves() bool {
	const many = 20
	if len(e.moves)+len(e.backends) <= many {
		return false
	}
	for _, m := range e.moves {
		if m.isUnprobed() {
			return true
		}
	}
	return false
}

// withMovingRoutes returns a pool with only the hosts and paths that are moving, if it lists any. Its others say nothing about them, and
// the old pool may reject those.
func withMovingRoutes(p *inventory.Pool) *inventory.Pool {
	type place struct{ host, path string }
	isMoving := map[place]bool{}
	hasHost := map[string]bool{}
	for _, r := range p.PendingRoutes {
		if r.From != p.Name {
			isMoving[place{r.Host, r.Path}] = true
			hasHost[r.Host] = true
		}
	}
	moves := func(host, path string) bool {
		return isMoving[place{inventory.CanonicalHost(host), inventory.CanonicalPath(path)}]
	}
	isMovingHost := func(host string) bool { return hasHost[inventory.CanonicalHost(host)] }

	narrowed := *p
	b := &narrowed.Backend
	b.Hosts = prefer(b.Hosts, isMovingHost)
	movesOwn := func(path string) bool {
		return moves("", path) || slices.ContainsFunc(b.Hosts, func(host string) bool { return moves(host, path) })
	}
	b.Paths = prefer(b.Paths, movesOwn)

	doOwnMove := slices.ContainsFunc(b.Paths, movesOwn) || (len(b.Paths) == 0 && len(b.Hosts) > 0 && movesOwn(""))
	staysAway := func(r inventory.Route) bool { return r.Host == "" || !isMovingHost(r.Host) }
	routes := prefer(slices.DeleteFunc(slices.Clone(b.Routes), staysAway), func(r inventory.Route) bool { return moves(r.Host, r.Path) })
	if len(routes) > 0 && !doOwnMove {
		b.Hosts = nil
		b.Paths = nil
		b.Routes = routes
	}
	return &narrowed
}

// prefer returns the preferred items, or all if none is.
func prefer[T any](all []T, isPreferred func(T) bool) []T {
	if !slices.ContainsFunc(all, isPreferred) {
		return all
	}
	return slices.DeleteFunc(slices.Clone(all), func(item T) bool { return !isPreferred(item) })
}

func withPool(s *inventory.State, p *inventory.Pool) *inventory.State {
	changed := *s
	changed.Pools.Set(p.Name, p)
	return &changed
}

// withoutMove returns a pool that keeps routes of taker. It gets the claims of taker and the declared checks of the probed pool, so that
// both are probed with the same URLs.
func withoutMove(s *inventory.State, taker, probed *inventory.Pool) probing.Target {
	i := slices.IndexFunc(taker.PendingRoutes, func(r inventory.PendingRoute) bool {
		return r.From != taker.Name && s.Pools.Get(r.From) != nil && len(serving.ServersOfRoutes(s, s.Pools.Get(r.From))) > 0
	})
	if i < 0 {
		return probing.Target{}
	}

	keeper := *s.Pools.Get(taker.PendingRoutes[i].From)
	servers := preferHealthy(s, serving.ServersOfRoutes(s, &keeper))
	keeper.Rollout = probed.Rollout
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
	for _, d := range servers {
		if target := without.Pools.Get(d.Pool); target != nil && target.Rollout != probed.Rollout { // a target of the keeper's split
			checked := *target
			checked.Rollout = probed.Rollout
			without.Pools.Set(d.Pool, &checked)
		}
	}
	return probing.Target{State: without, Droplets: servers}
}

// checksOfMove groups the droplets that would get a pool's routes by pool and generation. A fix must not vouch for the release that it
// replaces, nor one side of a split for the other.
func checksOfMove(s *inventory.State, p *inventory.Pool) map[moveKey][]*inventory.Droplet {
	all := map[moveKey][]*inventory.Droplet{}
	for _, d := range serving.ServersOfRoutes(s, p) {
		key := moveKey{pool: p.Name, probed: d.Pool, generation: d.Generation}
		all[key] = append(all[key], d)
	}
	return all
}

// preferHealthy returns the droplets that pass the health check of the leader, which sends the probes. If none does, as with a wrong port,
// it returns all.
func preferHealthy(s *inventory.State, droplets []*inventory.Droplet) []*inventory.Droplet {
	leader := s.Nodes.Get(s.Leader.Name)
	return prefer(droplets, func(d *inventory.Droplet) bool { return leader == nil || leader.Health(d).Health != inventory.Down })
}
