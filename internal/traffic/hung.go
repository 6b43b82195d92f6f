package traffic

import (
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/internal/model/accesslog"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/internal/model/routing"
	"github.com/doproxy/doproxy/internal/model/treatment"
	"github.com/doproxy/doproxy/internal/model/verdict"
	"github.com/doproxy/doproxy/inventory"
)

// A node reports the abandoned requests of abandonedSpan, if there are at least minAbandoned. It stops once all requests of
// recoverySpan have got a response, so that a short outage does not raise a warning after its end.
const (
	abandonedSpan = 3 * time.Minute
	recoverySpan  = 30 * time.Second
	minAbandoned  = 3
)

// countAbandoned adds the abandoned requests among the log entries between two samples to HAProxy's counters, from which alerts, rollouts
// and shifts all get them. It returns those that are failures.
func (c *Collector) countAbandoned(entries []accesslog.Entry, last, now *haproxy.Traffic, state *inventory.State) []accesslog.Entry {
	site := sync.OnceValue(func() *treatment.Site { return treatment.NewSite(state) })
	compared := sync.OnceValue(func() map[string]bool { return comparedPools(state) })
	successes := func(pool, server string) int64 {
		counts := increase(last.Apps[pool], now.Apps[pool])
		if server != "" {
			counts = increase(last.Servers[pool+"/"+server], now.Servers[pool+"/"+server])
		}
		return counts.Responses - counts.ServerErrors
	}
	hung, unexplained := c.responses.FindAbandoned(entries, verdict.Period{
		Successes:     successes,
		MayBeSlow:     func(e *accesslog.Entry) bool { return hasOwnTimeout(site(), e) },
		IsCompared:    func(pool string) bool { return compared()[pool] },
		DoesProbeHang: func(pool string) bool { return condition.DoesProbeHang(state, pool) },
	})

	all := slices.Concat(hung, unexplained)
	byPool := map[string]int64{}
	for i := range all {
		e := &all[i] // it shares memory with the whole log
		r := haproxy.HungRequest{
			Pool: strings.Clone(e.Pool), Server: strings.Clone(e.Server), Split: strings.Clone(e.Split), Path: strings.Clone(e.Path),
			MayBeLongPoll: i >= len(hung),
		}
		if !r.MayBeLongPoll {
			c.outcomes.expectAbandoned(r.Pool)
		}
		c.o.HAProxy.CountHung(r)
		byPool[r.Pool]++
	}

	c.abandonedPaths.add(nil, all, state, time.Now())
	for pool, w := range c.outcomes.pools {
		responses := increase(last.Apps[pool], now.Apps[pool]).Responses
		w.departures = w.departures.Add(time.Now(), verdict.Counts{Requests: responses + byPool[pool], Failures: byPool[pool]})
		c.outcomes.pools[pool] = w
	}
	return hung
}

// addAbandoned sets the abandoned requests in the pools' rates. It keeps the reported ones while they are close.
func (c *Collector) addAbandoned(rates map[string]inventory.ErrorRate, now time.Time) {
	start := now.Add(-abandonedSpan)
	for pool, w := range c.outcomes.pools {
		counts := w.departures.Since(start)
		percent := int64(100 * counts.Ratio())
		paths := c.abandonedPaths.since(pool, start)
		latest := w.departures.Since(now.Add(-recoverySpan))
		hasRecovered := latest.Requests > 0 && latest.Failures == 0
		switch last := c.reported[pool]; {
		case counts.Failures < minAbandoned, percent == 0, hasRecovered:
			percent = 0
			paths = ""
		case isClose(percent, last.AbandonedPercent) && hasMainPath(last.AbandonedPaths, paths):
			percent = last.AbandonedPercent
			paths = last.AbandonedPaths
		}

		if rate, isReported := rates[pool]; isReported || percent > 0 {
			rate.AbandonedPercent = percent
			rate.AbandonedPaths = paths
			rates[pool] = rate
		}
	}
}

// hasOwnTimeout reports whether a rule for a part of the pool lets a logged request wait longer than its client did.
func hasOwnTimeout(site *treatment.Site, e *accesslog.Entry) bool {
	path, query, _ := strings.Cut(e.Path, "?")
	t := site.Treat(treatment.Request{Request: routing.Request{Host: e.Host, Path: path, Method: e.Method, Query: query}, IsTLS: true})
	return slices.ContainsFunc(t.Outcomes, func(o treatment.Outcome) bool { return o.HasOwnTimeout && o.Timeout.Value > e.Duration })
}

// comparedPools returns the pools in a rollout or a shift whose requests are judged.
func comparedPools(state *inventory.State) map[string]bool {
	isCompared := map[string]bool{}
	for p := range state.Pools.Values() {
		if release.IsWatched(state, p) {
			isCompared[p.Name] = true
		}
		if !p.Shift.IsActive() {
			continue
		}
		for _, name := range p.SplitPools() {
			isCompared[name] = true
		}
	}
	return isCompared
}
