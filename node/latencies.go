package node

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/inventory"
)

// regionLatencies are how long the health checks of droplets take, by pool and region, for pools that serve in more than one
// region. They follow HAProxy's figures only when these have changed by much: a report is written for each change.
type regionLatencies struct {
	complete time.Time
	reported map[string]map[string]inventory.Duration
}

const (
	// A latency is reported anew when it has changed by more than this share of it and by more than this time.
	latencyShare = 4 // a quarter
	latencyStep  = 5 * time.Millisecond
)

func (r *regionLatencies) update(state *inventory.State, sample haproxy.Sample) map[string]map[string]inventory.Duration {
	if r.complete.Equal(sample.Complete) {
		return r.reported
	}
	r.complete = sample.Complete
	var now map[string]map[string]inventory.Duration
	for pool := range state.Pools.Keys() {
		droplets := state.PoolDroplets(pool)
		if !servesInRegions(droplets) {
			continue
		}
		latencies := map[string]inventory.Duration{}
		for region, times := range checkTimes(droplets, sample) {
			slices.Sort(times)
			latencies[region] = steadyLatency(r.reported[pool][region], inventory.Duration(times[len(times)/2]))
		}
		if now == nil {
			now = map[string]map[string]inventory.Duration{}
		}
		now[pool] = latencies
	}
	if !maps.EqualFunc(now, r.reported, maps.Equal) {
		r.reported = now
	}
	return r.reported
}

// servesInRegions says whether droplets serve in more than one region.
func servesInRegions(droplets []*inventory.Droplet) bool {
	first := ""
	return slices.ContainsFunc(droplets, func(d *inventory.Droplet) bool {
		if d.Phase != inventory.Serving || d.Region == "" {
			return false
		}
		first = cmp.Or(first, d.Region)
		return d.Region != first
	})
}

// checkTimes returns how long the last checks took of the droplets that serve and are up, by region.
func checkTimes(droplets []*inventory.Droplet, sample haproxy.Sample) map[string][]time.Duration {
	regions := map[string][]time.Duration{}
	for _, d := range droplets {
		if h, _ := sample.Server(d.Pool, haproxy.ServerName(d.ID)); d.Phase == inventory.Serving && d.Region != "" && h.Up && h.Checked {
			regions[d.Region] = append(regions[d.Region], h.CheckTime)
		}
	}
	return regions
}

// steadyLatency returns the latency to report: the last one, unless it has changed by much. Zero is none yet. A check of less
// than a millisecond counts as one.
func steadyLatency(last, now inventory.Duration) inventory.Duration {
	now = max(now, inventory.Duration(time.Millisecond))
	if change := max(now-last, last-now); last != 0 && change <= max(last/latencyShare, inventory.Duration(latencyStep)) {
		return last
	}
	return now
}
