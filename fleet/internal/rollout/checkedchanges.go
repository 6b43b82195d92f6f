package rollout

import (
	"cmp"
	"iter"
	"maps"
	"slices"
	"time"

	"github.com/doproxy/doproxy/internal/model/probing"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/internal/model/serving"
	"github.com/doproxy/doproxy/internal/model/timing"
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

// changeKind is a kind of change that gets a check.
type changeKind int

const (
	routeMove changeKind = iota
	backendChange
)

// checkKey identifies a check. version is the generation that would get a moved route, or the revision of a staged backend.
type checkKey struct {
	kind    changeKind
	pool    string
	probed  string // the pool, or a target of its split
	version int64
}

// UpdateChecks keeps a check for each change in a state that needs one. The change then waits for the probes of CheckNeeds.
func (e *Evidence) UpdateChecks(s *inventory.State, now time.Time) {
	if !e.hasChecksOf(s) {
		e.selectChecks(s, now)
	}
	for _, c := range e.checks {
		c.update(now)
	}
}

// hasChecksOf reports whether there are checks, and they were selected for a stored state's revision. Each probe that ends brings a plan,
// mostly for the same state.
func (e *Evidence) hasChecksOf(s *inventory.State) bool {
	for _, c := range e.checks {
		return s.Revision != 0 && c.with.State.Revision == s.Revision
	}
	return false
}

// selectChecks gives each change a check, and each check its two sides in a state.
func (e *Evidence) selectChecks(s *inventory.State, now time.Time) {
	known := e.checks
	e.checks = map[checkKey]*check{}
	keep := func(key checkKey, with, without probing.Target) *check {
		c := known[key]
		if c == nil {
			c = &check{readyBy: readyBy(s, key, with.Droplets, now)}
		}
		c.with = with
		c.without = without
		e.checks[key] = c
		return c
	}

	for p := range s.Pools.Values() {
		if checks := checksOfMove(s, p); len(checks) > 0 {
			taker := withMovingHosts(p)
			with := withPool(s, taker)
			without := withoutMove(s, taker)
			for key, droplets := range checks {
				keep(key, probing.Target{State: with, Droplets: droplets}, without)
			}
		}
		if staged := s.StagedBackends.Get(p.Name); staged.IsProbed(p) && !staged.Applied.IsZero() {
			with, without := sidesOfBackendChange(s, p, staged)
			c := keep(checkKey{backendChange, p.Name, p.Name, int64(staged.Mod)}, with, without)
			c.isSameApplication = staged.Former.Port == p.Backend.Port
		}
	}
}

// readyBy returns until when the droplets of a check that begins now may fail it. Those that have just passed their health check get
// as long to become ready as in a rollout.
func readyBy(s *inventory.State, key checkKey, droplets []*inventory.Droplet, now time.Time) time.Time {
	if key.kind != routeMove {
		return now
	}
	patience := release.TimeToBecomeReady(s.Pools.Get(key.probed))
	isStarting := func(d *inventory.Droplet) bool { return d.Upstream == nil && now.Sub(d.Served) < patience }
	if slices.ContainsFunc(droplets, isStarting) {
		return now.Add(patience)
	}
	return now
}

// CheckNeeds returns the probes that the checks of all pools need, in the same order for the same state.
func (e *Evidence) CheckNeeds() iter.Seq[probing.Need] {
	return func(yield func(probing.Need) bool) {
		for _, key := range slices.SortedFunc(maps.Keys(e.checks), checkKey.compare) {
			if need, isNeeded := e.checks[key].need(); isNeeded && !yield(need) {
				return
			}
		}
	}
}

func (k checkKey) compare(other checkKey) int {
	return cmp.Or(cmp.Compare(k.pool, other.pool), cmp.Compare(k.kind, other.kind),
		cmp.Compare(k.probed, other.probed), cmp.Compare(k.version, other.version))
}

// checkResult returns whether a change still waits for a check, and the failure of the newest check that has one.
func (e *Evidence) checkResult(kind changeKind, pool string) (isPending bool, failure error) {
	var newest checkKey
	for key, c := range e.checks {
		if key.kind != kind || key.pool != pool {
			continue
		}
		isPending = isPending || c.runs == 0
		if c.failure != nil && cmp.Or(cmp.Compare(key.probed, newest.probed), cmp.Compare(key.version, newest.version)) > 0 {
			newest = key
			failure = c.failure
		}
	}
	return isPending, failure
}

// sharedMoveTime returns until when a pool whose move has passed waits for the others. It is zero if none of them awaits the result of
// its first probe: one that has failed a probe may need long.
func (e *Evidence) sharedMoveTime(pool string) time.Time {
	var own, latest time.Time
	isAnyUnprobed := false
	for key, c := range e.checks {
		switch {
		case key.kind != routeMove:
		case !c.hasPassed():
			isAnyUnprobed = isAnyUnprobed || c.isUnprobed()
		case key.pool == pool:
			own = timing.Later(own, c.lastRunEnded())
		default:
			latest = timing.Later(latest, c.lastRunEnded())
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
	if len(e.checks) <= many {
		return false
	}
	for key, c := range e.checks {
		if key.kind == routeMove && c.isUnprobed() {
			return true
		}
	}
	return false
}

func (c *check) isUnprobed() bool { return c.runs == 0 && c.run.attempts == 0 }

// lastRunEnded is valid until another run begins, and so for a check that has passed.
func (c *check) lastRunEnded() time.Time { return c.next.Add(-probing.SlowPace) }

// withMovingHosts returns a pool with only the hosts that are moving, if it lists any. The old pool may reject the others.
func withMovingHosts(p *inventory.Pool) *inventory.Pool {
	isMoving := map[string]bool{}
	for _, r := range p.PendingRoutes {
		if r.From != p.Name {
			isMoving[r.Host] = true
		}
	}

	narrowed := *p
	narrowed.Backend.Hosts = prefer(p.Backend.Hosts, func(host string) bool { return isMoving[inventory.CanonicalHost(host)] })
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

// withoutMove returns a pool that keeps routes of taker. It gets the claims of taker, so that both are probed with the same URL.
func withoutMove(s *inventory.State, taker *inventory.Pool) probing.Target {
	i := slices.IndexFunc(taker.PendingRoutes, func(r inventory.PendingRoute) bool {
		return r.From != taker.Name && s.Pools.Get(r.From) != nil && len(serving.ServersOfRoutes(s, s.Pools.Get(r.From))) > 0
	})
	if i < 0 {
		return probing.Target{}
	}

	keeper := *s.Pools.Get(taker.PendingRoutes[i].From)
	servers := preferHealthy(s, serving.ServersOfRoutes(s, &keeper))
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
	return probing.Target{State: without, Droplets: servers}
}

// sidesOfBackendChange returns a pool with its new and its previous backend, as they would be after any maintenance. Both have the new TLS
// and protocol, which HAProxy's health checks judge.
func sidesOfBackendChange(s *inventory.State, p *inventory.Pool, staged *inventory.StagedBackend) (with, without probing.Target) {
	changed := *p
	changed.Backend.Maintenance = nil
	previous := changed
	previous.Backend = staged.FormerBackend(&changed).WithEndpoint(p.Backend.Endpoint())
	previous.Backend.Port = staged.Former.Port

	servers := slices.DeleteFunc(slices.Clone(s.PoolServers(p.Name)), func(d *inventory.Droplet) bool { return d.Phase != inventory.Serving })
	servers = preferHealthy(s, servers)
	with = probing.Target{State: withPool(s, &changed), Droplets: servers}
	without = probing.Target{State: withPool(s, &previous), Droplets: servers}
	return with, without
}

// checksOfMove groups the droplets that would get a pool's routes by pool and generation. A fix must not vouch for the release that it
// replaces, nor one side of a split for the other.
func checksOfMove(s *inventory.State, p *inventory.Pool) map[checkKey][]*inventory.Droplet {
	if len(p.PendingRoutes) == 0 {
		return nil
	}

	all := map[checkKey][]*inventory.Droplet{}
	for _, d := range serving.ServersOfRoutes(s, p) {
		key := checkKey{routeMove, p.Name, d.Pool, d.Generation}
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
