package traffic

import (
	"slices"
	"strings"
	"sync"

	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/internal/model/accesslog"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/internal/model/routing"
	"github.com/doproxy/doproxy/internal/model/treatment"
	"github.com/doproxy/doproxy/internal/model/verdict"
	"github.com/doproxy/doproxy/inventory"
)

// countHung finds the abandoned requests that are failures among the log entries between two samples. It adds them to HAProxy's
// counters, from which alerts, rollouts and shifts all get their failures, and returns them.
func (c *Collector) countHung(entries []accesslog.Entry, last, now *haproxy.Traffic, state *inventory.State) []accesslog.Entry {
	site := sync.OnceValue(func() *treatment.Site { return treatment.NewSite(state) })
	hung := c.responses.FindHung(entries, verdict.Period{
		Successes: func(pool, server string) int64 {
			counts := increase(last.Apps[pool], now.Apps[pool])
			if server != "" {
				counts = increase(last.Servers[pool+"/"+server], now.Servers[pool+"/"+server])
			}
			return counts.Responses - counts.ServerErrors
		},
		Peers:     func(pool string) []string { return splitPeers(state, pool) },
		MayBeSlow: func(e *accesslog.Entry) bool { return hasOwnTimeout(site(), e) },
		Baselines: baselines(state),
	})

	for i := range hung {
		e := &hung[i] // it shares memory with the whole log
		c.outcomes.expectAbandoned(strings.Clone(e.Pool))
		c.o.HAProxy.CountHung(haproxy.HungRequest{
			Pool: strings.Clone(e.Pool), Server: strings.Clone(e.Server), Split: strings.Clone(e.Split), Path: strings.Clone(e.Path),
		})
	}
	return hung
}

// hasOwnTimeout reports whether a rule for a part of the pool lets a logged request wait longer than its client did.
func hasOwnTimeout(site *treatment.Site, e *accesslog.Entry) bool {
	path, query, _ := strings.Cut(e.Path, "?")
	t := site.Treat(treatment.Request{Request: routing.Request{Host: e.Host, Path: path, Method: e.Method, Query: query}, IsTLS: true})
	return slices.ContainsFunc(t.Outcomes, func(o treatment.Outcome) bool { return o.HasOwnTimeout && o.Timeout.Value > e.Duration })
}

// splitPeers returns the other pools of the splits that a pool is in.
func splitPeers(state *inventory.State, pool string) (peers []string) {
	for owner := range state.Pools.Values() {
		if len(owner.Backend.Split) > 0 && slices.Contains(owner.SplitPools(), pool) {
			peers = append(peers, owner.SplitPools()...)
		}
	}
	slices.Sort(peers)
	return slices.DeleteFunc(peers, func(name string) bool { return name == pool })
}

// baselines returns, for each pool in a rollout or a shift, the pools that served its requests before.
func baselines(state *inventory.State) map[string][]string {
	all := map[string][]string{}
	for p := range state.Pools.Values() {
		if release.IsInProgress(state.Rollouts.Get(p.Name)) {
			all[p.Name] = append(all[p.Name], p.Name)
		}
		if !p.Shift.IsActive() {
			continue
		}
		previous := slices.DeleteFunc(p.SplitPools(), func(name string) bool { return p.Shift.Previous[name] == 0 })
		for _, name := range p.SplitPools() {
			all[name] = append(all[name], previous...)
		}
	}
	return all
}
