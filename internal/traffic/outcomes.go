package traffic

import (
	"slices"
	"time"

	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/internal/model/serving"
	"github.com/doproxy/doproxy/internal/model/verdict"
	"github.com/doproxy/doproxy/inventory"
)

// outcomes has what became of this node's recent requests. The zero value is empty.
type outcomes struct {
	pools map[string]poolOutcomes
	// servers are by pool/server. Only those with recent failures have a window.
	servers map[string]verdict.Window
}

type poolOutcomes struct {
	all   verdict.Window
	proxy verdict.Window // the failures that HAProxy generated
	// cutOff and abandoned are parts of the application's and of HAProxy's failures. nextAbandoned is for the next period.
	cutOff, abandoned verdict.Window
	nextAbandoned     int64
	// departures has the responses and all abandoned requests, with the latter as its failures.
	departures verdict.Window
	// hasServed means that this node has seen the pool with a serving droplet.
	hasServed bool
	// openChecks are the route checks that may still be in progress.
	openChecks int64
	// failedAt is when the pool was last failing. It is zero once requests have succeeded.
	failedAt time.Time
}

// addPools adds a period, given the counters and states at its start and end.
func (o *outcomes) addPools(p *Period, last, now *haproxy.Traffic, before, state *inventory.State) {
	known, at := o.pools, time.Now()
	o.pools = make(map[string]poolOutcomes, len(known))
	for name := range state.Pools.Keys() {
		all, app := increase(last.Pools[name], now.Pools[name]), increase(last.Apps[name], now.Apps[name])
		w := known[name]
		w.hasServed = w.hasServed || hasServingDroplet(before, name)
		proxyFailures := p.Pools[name].Proxy5xx
		switch isTCP := now.Pools[name].Requests == 0; {
		case !w.hasServed && isNew(state.Pools.Get(name), at):
			w = poolOutcomes{openChecks: w.openChecks}
			proxyFailures = 0
		case isTCP:
			proxyFailures = all.Failures
		case proxyFailures > 0 && (isClosed(before, name) || isClosed(state, name)):
			proxyFailures = 0
		}
		// Only a server's response is a success, so denials, redirects and requests in progress are neutral. So are route checks, whose
		// outcome is not known here.
		responses := max(0, app.Responses-app.ServerErrors-app.CutOff)
		failed := app.ServerErrors - app.StaleErrors + app.CutOff + proxyFailures
		checks := w.openChecks + all.RouteChecks
		if now.Pools[name].EndsRouteChecks {
			checks = 0
		}
		successes, failures := max(0, responses-checks), max(0, failed-checks)
		// A check is counted before it is sent, so it may end in a later period, where it would pass for a client.
		w.openChecks = min(max(0, checks-responses-failed), max(all.RouteChecks, int64(now.Pools[name].InFlight)))

		w.all = w.all.Add(at, verdict.Counts{Requests: successes + failures, Failures: failures})
		w.proxy = w.proxy.Add(at, verdict.Counts{Failures: min(failures, proxyFailures)})
		w.cutOff = w.cutOff.Add(at, verdict.Counts{Failures: min(failures, app.CutOff)})
		w.abandoned = w.abandoned.Add(at, verdict.Counts{Failures: min(failures, proxyFailures, w.nextAbandoned)})
		w.nextAbandoned = 0
		if r := verdict.Health.Judge(w.all, at); r.Verdict == verdict.Good { // a later error must not revive an outage that has ended
			w.all = slices.DeleteFunc(w.all, func(i verdict.Interval) bool { return i.Time.Before(r.Start) })
		}
		o.pools[name] = w
	}
}

// expectAbandoned records that HAProxy's next sample has an abandoned request among a pool's failures.
func (o *outcomes) expectAbandoned(pool string) {
	if w, isKnown := o.pools[pool]; isKnown {
		w.nextAbandoned++
		o.pools[pool] = w
	}
}

// isNew reports whether a pool was created lately, and is to have droplets. The limit is for an agent that starts during an outage, and
// cannot know that the pool has served.
func isNew(p *inventory.Pool, now time.Time) bool {
	return p.Desired > 0 && now.Sub(p.Created) < serving.FirstBootTime
}

func hasServingDroplet(st *inventory.State, pool string) bool {
	return slices.ContainsFunc(st.PoolServers(pool), func(d *inventory.Droplet) bool { return d.Phase == inventory.Serving })
}

// skip passes over a time that is not measured. Its route checks may still end in the next period. last is nil at the start.
func (o *outcomes) skip(last, now *haproxy.Traffic) {
	if o.pools == nil {
		o.pools = map[string]poolOutcomes{}
	}
	for name, total := range now.Pools {
		w := o.pools[name]
		w.openChecks = total.RouteChecks
		if last != nil {
			w.openChecks = increase(last.Pools[name], total).RouteChecks
		}
		o.pools[name] = w
	}
}

// isClosed reports whether HAProxy responds with 503 on purpose: the pool is in maintenance, or waits to be woken.
func isClosed(st *inventory.State, name string) bool {
	p := st.Pools.Get(name)
	return p != nil && (serving.IsInMaintenance(p) || p.StartsOnDemand() && !serving.IsHealthy(st, name))
}

func (o *outcomes) addServers(last, now *haproxy.Traffic) {
	known, at := o.servers, time.Now()
	o.servers = map[string]verdict.Window{}
	for key, total := range now.Servers {
		c := increase(last.Servers[key], total)
		counts := verdict.Counts{
			Requests: c.Responses - c.StaleErrors + c.FailedTries, Failures: c.ServerErrors - c.StaleErrors + c.CutOff + c.FailedTries,
		}
		if counts.Failures == 0 && known[key] == nil {
			continue
		}
		if w := known[key].Add(at, counts); verdict.Gross.Judge(w, at).Verdict != verdict.Good {
			o.servers[key] = w
		}
	}
}
