package traffic

import (
	"maps"
	"math"
	"slices"
	"time"

	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/eligibility"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/internal/model/serving"
	"github.com/doproxy/doproxy/internal/model/verdict"
	"github.com/doproxy/doproxy/inventory"
)

// maxFailing bounds inventory.Node.FailingDroplets.
const maxFailing = 100

// recentRequests is for how long a successful request shows that a pool is in use. Failed ones are reported in any case.
const recentRequests = time.Minute

// reportErrors updates the only statistics that go through the store; see inventory.Node.PoolErrors.
func (c *Collector) reportErrors() {
	c.publishOutcomes()
	state, now := c.o.State(), time.Now()
	rates := c.errorRates(state, now)
	c.addAbandoned(rates, now)
	if !maps.Equal(rates, c.reported) {
		c.reported = rates
		c.o.OnErrors(rates)
	}
	if next := c.outcomes.failingDroplets(state, now); !slices.Equal(next, c.failing) {
		c.failing = next
		c.o.OnFailing(next)
	}
}

func (c *Collector) publishOutcomes() {
	windows := make(map[string]verdict.Window, len(c.outcomes.pools))
	for pool, w := range c.outcomes.pools {
		windows[pool] = slices.Clone(w.all)
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	c.windows = windows
}

// Outcomes returns what became of this node's latest requests to a pool. The caller owns the result.
func (c *Collector) Outcomes(pool string) verdict.Window {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.windows[pool])
}

// errorRates returns the rates of the pools that have an outage, elevated errors on any node, or recent requests that some node could not
// serve. It keeps the reported rates that are still close.
func (c *Collector) errorRates(state *inventory.State, now time.Time) map[string]inventory.ErrorRate {
	elsewhere, hasOutage := map[string]bool{}, map[string]bool{}
	for name, node := range state.Nodes.All() {
		for pool, rate := range node.PoolErrors {
			elsewhere[pool] = elsewhere[pool] || name != c.o.Node && isElevated(rate)
			hasOutage[pool] = hasOutage[pool] || name != c.o.Node && rate.IsUnconfirmed
		}
	}
	for i := range state.Incidents.Values() {
		if condition.Of(i.Condition.Type).Paging.Outage == condition.PoolOutage {
			hasOutage[i.Condition.Pool] = true
		}
	}
	for name, p := range state.Pools.All() {
		hasOutage[name] = hasOutage[name] || release.HasRecentlyFailed(state, p, now) || release.IsUnderReview(state, p)
		hasOutage[name] = hasOutage[name] || release.IsInOutage(state.Rollouts.Get(name))
	}
	rates := map[string]inventory.ErrorRate{}
	for pool, w := range c.outcomes.pools {
		rate := w.rate(now)
		latest := w.all.Since(now.Add(-verdict.Health.Span))
		rate.LatestRequests, rate.LatestFailures = latest.Requests, latest.Failures
		w.failedAt = w.lastFailure(state, pool, verdict.Report(rate), now)
		c.outcomes.pools[pool], rate.IsUnconfirmed = w, !w.failedAt.IsZero()
		failsMost := verdict.Report(rate).IsBad(verdict.Gross) // without a pager, no incident shows that outage
		if !hasOutage[pool] && !rate.IsUnconfirmed && !failsMost {
			if !isElevated(rate) && !elsewhere[pool] && !w.isContested(state, pool, now) {
				continue
			}
			rate.LatestRequests, rate.LatestFailures = 0, 0
		}
		if isElevated(rate) { // a request that hung counts one period after it is logged
			rate.Paths = c.paths.since(pool, verdict.Health.Judge(w.all, now).Start.Add(-2*minPeriod))
			rate.Burst = verdict.CountBurst(w.all, now)
		}
		if last := c.reported[pool]; isSimilar(rate, last) && hasMainPath(last.Paths, rate.Paths) {
			rate = last
		}
		rates[pool] = rate
	}
	return rates
}

// isContested reports whether the comparison of nodes needs to know that the pool has requests.
func (w poolOutcomes) isContested(state *inventory.State, pool string, now time.Time) bool {
	return w.all.Since(now.Add(-recentRequests)).Requests > 0 && eligibility.DividesNodes(state, pool)
}

// lastFailure returns the next value of failedAt. Successes on any node end it. Health checks show the recovery of a pool that is down.
func (w poolOutcomes) lastFailure(state *inventory.State, pool string, own verdict.Report, now time.Time) time.Time {
	if w.failedAt.IsZero() && own.Latest() != verdict.Bad {
		return time.Time{}
	}
	switch all := verdict.ReportOf(state, pool); {
	case own.Latest() == verdict.Bad && (own.IsBad(verdict.Health) || all.IsBad(verdict.Health)) && serving.IsHealthy(state, pool):
		return now
	case own.Latest() == verdict.Good, all.Latest() == verdict.Good, now.Sub(w.failedAt) > verdict.Expiry:
		return time.Time{}
	}
	return w.failedAt
}

// rate returns the rates in the window that verdict.Health judges.
func (w poolOutcomes) rate(now time.Time) inventory.ErrorRate {
	r := verdict.Health.Judge(w.all, now)
	if r.Counts.Requests == 0 {
		return inventory.ErrorRate{}
	}
	seconds := max(verdict.ReportSeconds, (now.Sub(r.Start) + minPeriod).Seconds())
	perSecond := func(n int64) float64 { return math.Round(1e4*float64(n)/seconds) / 1e4 }
	proxy := w.proxy.Since(r.Start).Failures
	return inventory.ErrorRate{
		Requests: perSecond(r.Counts.Requests), AppErrors: perSecond(r.Counts.Failures - proxy), ProxyErrors: perSecond(proxy),
		CutOff: perSecond(w.cutOff.Since(r.Start).Failures), Abandoned: perSecond(w.abandoned.Since(r.Start).Failures),
		Failures: r.Counts.Failures,
	}
}

func isElevated(r inventory.ErrorRate) bool { return verdict.Report(r).Ratio() > 0.01 }

// isSimilar reports whether two rates are close, and lead to the same verdicts.
func isSimilar(now, last inventory.ErrorRate) bool {
	a, b := verdict.Report(now), verdict.Report(last)
	// The message about a failing pool has its percentage.
	isFigureStale := a.IsBad(verdict.Health) && math.Round(100*a.Ratio()) != math.Round(100*b.Ratio())
	if isFigureStale || a.Burst != b.Burst {
		return false
	}
	return isElevated(now) == isElevated(last) && a.IsBad(verdict.Health) == b.IsBad(verdict.Health) && a.Latest() == b.Latest() &&
		isClose(a.Requests, b.Requests) && isClose(a.AppErrors, b.AppErrors) && isClose(a.ProxyErrors, b.ProxyErrors) &&
		isClose(a.CutOff, b.CutOff) && isClose(a.Abandoned, b.Abandoned) &&
		isClose(a.Failures, b.Failures) && isClose(a.LatestRequests, b.LatestRequests) && a.IsUnconfirmed == b.IsUnconfirmed
}

func isClose[T int64 | float64](now, last T) bool { return max(now-last, last-now) <= last/4 }

func (o *outcomes) failingDroplets(state *inventory.State, now time.Time) (names []string) {
	isFailing := map[string]bool{}
	for key, w := range o.servers {
		if verdict.Gross.Judge(w, now).Verdict == verdict.Bad {
			isFailing[key] = true
		}
	}
	if len(isFailing) == 0 {
		return nil
	}
	for _, d := range state.SortedDroplets() {
		if len(names) < maxFailing && isFailing[d.Pool+"/"+haproxy.ServerName(d.ID)] {
			names = append(names, d.Name)
		}
	}
	return names
}
