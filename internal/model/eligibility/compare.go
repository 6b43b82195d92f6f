package eligibility

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/doproxy/doproxy/internal/model/prose"
	"github.com/doproxy/doproxy/internal/model/timing"
)

// leastGain is how many failed requests a move must prevent for each one that it causes. Two nodes that miss pools of similar traffic
// would otherwise take turns.
const leastGain = 2

// results has the last known outcome of each check on one node, with the time from which that outcome is steady.
type results struct {
	passing, failing map[check]time.Time
	// expiresAt is when a node no longer counts as reaching a pool. It has only the passing checks whose outcome is unknown now.
	expiresAt map[check]time.Time
	// isolatedAt is when the node will have reached no pool for long. It is zero while it reaches one.
	isolatedAt time.Time
}

// updated returns the results after an observation. An unknown outcome begins nothing, and ends nothing unless it lasts: a node that
// cannot load one of a pool's servers never finds all of them down, so its pass expires before another node's failure is steady.
func (r results) updated(o observation, name string) results {
	report := o.state.Nodes.Get(name)
	if !isRunning(report) {
		return results{}
	}

	next := results{passing: make(map[check]time.Time, len(r.passing)), failing: map[check]time.Time{}, expiresAt: map[check]time.Time{}}
	reachesAny := false
	for _, c := range o.all {
		passingAt, wasPassing := r.passing[c]
		failingAt, wasFailing := r.failing[c]
		steadyAt := o.now.Add(o.patience(c.need))
		now := o.run(report, c)
		keepsPass := now == unknown && wasPassing && !isPast(r.expiresAt[c], o.now)
		if keepsPass && isAboutServers(c) {
			next.expiresAt[c] = timing.Sooner(r.expiresAt[c], o.now.Add(o.staleAfter/2))
		}

		switch {
		case now == passes, keepsPass:
			next.passing[c] = timing.Sooner(passingAt, steadyAt)
			reachesAny = reachesAny || c.need == reachesServers
		case now == fails, wasFailing:
			next.failing[c] = timing.Sooner(failingAt, steadyAt)
		}
	}
	if !reachesAny {
		next.isolatedAt = timing.Sooner(r.isolatedAt, o.now.Add(o.patience(reachesServers)))
	}
	return next
}

func (r results) isIsolated() bool { return !r.isolatedAt.IsZero() }

// gains are the checks that one node fails and another passes, each with the time from which both outcomes are steady.
type gains map[check]time.Time

// gainsAt returns what clients would gain by moving to another node.
func (r results) gainsAt(other results) gains {
	found := gains{}
	for c, failingAt := range r.failing {
		if passingAt, isPassing := other.passing[c]; isPassing {
			found[c] = timing.Later(failingAt, passingAt)
		}
	}
	return found
}

// gainsAtAny returns what clients would gain at one or another of some nodes.
func (r results) gainsAtAny(others []results) gains {
	found := gains{}
	for _, other := range others {
		for c, from := range r.gainsAt(other) {
			found[c] = timing.Sooner(found[c], from)
		}
	}
	return found
}

// lossesAt returns what clients might lose by moving to another node. A loss counts however new it is.
func (r results) lossesAt(other results) (lost []check) {
	for c := range other.failing {
		if _, isShared := r.failing[c]; !isShared {
			lost = append(lost, c)
		}
	}
	return lost
}

// steadyAt returns the checks that are steady at a time.
func (g gains) steadyAt(at time.Time) (steady []check) {
	for c, from := range g {
		if isPast(from, at) {
			steady = append(steady, c)
		}
	}
	return steady
}

// outrankedAt returns from when a move to another node helps clients for good, if nothing changes. It is zero for never.
func (r results) outrankedAt(other results, traffic requestRates) time.Time {
	g := r.gainsAt(other)
	if len(g) == 0 {
		return time.Time{}
	}

	times := slices.AppendSeq([]time.Time{r.isolatedAt}, maps.Values(g))
	slices.SortFunc(times, time.Time.Compare)
	for _, at := range slices.CompactFunc(times, time.Time.Equal) {
		if r.isHelpedBy(other, g.steadyAt(at), traffic, at) {
			return at
		}
	}
	return time.Time{}
}

// isHelpedBy reports whether a move to another node is worth the connections that it cuts, given what it gains at a time.
func (r results) isHelpedBy(other results, gained []check, traffic requestRates, at time.Time) bool {
	if isPast(r.isolatedAt, at) && slices.ContainsFunc(gained, isAboutServers) {
		return true // this node can serve no request, so it takes no traffic to tell
	}
	if other.isIsolated() && !r.isIsolated() {
		return false
	}

	lost := r.lossesAt(other)
	if slices.ContainsFunc(lost, isAboutConfiguration) {
		return false // nothing says how many requests need the missing routes or certificates
	}
	if slices.ContainsFunc(gained, isAboutConfiguration) && traffic.sum(lost) == 0 {
		return true
	}
	return traffic.sum(gained) > leastGain*traffic.sum(lost)
}

func isAboutServers(c check) bool       { return c.need == reachesServers }
func isAboutConfiguration(c check) bool { return c.need != reachesServers }

// poolsOf returns, sorted, the pools whose servers some checks are about.
func poolsOf(checks []check) (names []string) {
	for _, c := range checks {
		if isAboutServers(c) {
			names = append(names, c.pool)
		}
	}
	slices.Sort(names)
	return names
}

// comparison is how one node does against all that could take its traffic.
type comparison struct {
	gains gains
	// outrankedAt is when the node fails for it. It is zero if no move would help.
	outrankedAt time.Time
	// reachesNoPool means that it reaches none of the compared pools, while another node does.
	reachesNoPool bool
	// missedPools are the pools with requests that only other nodes reach.
	missedPools []string
}

func compare(own results, rivals []results, traffic requestRates) comparison {
	c := comparison{gains: own.gainsAtAny(rivals)}
	for _, rival := range rivals {
		if at := own.outrankedAt(rival, traffic); !at.IsZero() {
			c.outrankedAt = timing.Sooner(c.outrankedAt, at)
		}
	}

	pools := poolsOf(slices.Collect(maps.Keys(c.gains)))
	c.reachesNoPool = own.isIsolated() && len(pools) > 0
	c.missedPools = slices.DeleteFunc(pools, func(pool string) bool { return traffic[pool].perSecond == 0 })
	return c
}

// describe names the worst of an outranked node's faults.
func (c comparison) describe(name string) string {
	const mostPools = 5
	lacksRoutes := slices.ContainsFunc(slices.Collect(maps.Keys(c.gains)), func(gained check) bool { return gained.need == hasRoutes })
	switch {
	case c.reachesNoPool:
		return name + " cannot reach any droplet, but another node does"
	case len(c.missedPools) > 0:
		return fmt.Sprintf("%s cannot reach any server of pool %s, but another node does", name, prose.List(c.missedPools, mostPools))
	case lacksRoutes:
		return name + "'s HAProxy cannot load a configuration that another node has loaded"
	}
	return name + "'s HAProxy is missing TLS certificates for HTTPS hosts"
}
