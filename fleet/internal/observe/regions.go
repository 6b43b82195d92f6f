package observe

import (
	"slices"
	"time"

	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
)

// RegionHealth counts a region's droplets that serve or are overdue.
type RegionHealth struct {
	up, down int // on a quorum of the nodes
	Unknown  int // neither
	late     int // booting for unusually long
	excused  int // those of down that their release may explain
	unproven int // those of excused whose release was never fully rolled out

	// UnreachableSince is when the last droplet went down, or zero until that is recorded for all.
	UnreachableSince time.Time
}

// minUnreachable is the number of unreachable droplets that indicates an outage. A single one is replaced, and its replacement may
// become the second.
const minUnreachable = 2

// isUnreachable reports whether none of a region's droplets can be reached.
func (h *RegionHealth) isUnreachable() bool {
	return h != nil && h.down > 0 && h.up+h.Unknown == 0 && h.down+h.late >= max(minUnreachable, h.excused+1)
}

// IsStillDown reports whether a region's outage continues.
func (h *RegionHealth) IsStillDown() bool { return h != nil && h.up == 0 && h.down+h.late > 0 }

// IsDownByRelease reports whether a bad release explains an open outage better than the region does. A release that was fully rolled
// out is only blamed if the region has been reachable since the outage began.
func (h *RegionHealth) IsDownByRelease(wasBack bool) bool {
	return h.IsStillDown() && h.late+h.Unknown == 0 && (h.unproven == h.down || wasBack && h.excused == h.down)
}

// HasDropletUp reports whether a droplet in the region is up.
func (h *RegionHealth) HasDropletUp() bool { return h != nil && h.up > 0 }

// IsReachable reports whether a droplet in the region is up, or none is left to check.
func (h *RegionHealth) IsReachable() bool {
	return h == nil || h.up > 0 || h.down+h.late+h.Unknown == 0
}

// add merges the counts of other droplets.
func (h *RegionHealth) add(others RegionHealth) {
	if others.down > 0 && (h.down == 0 || !h.UnreachableSince.IsZero() &&
		(others.UnreachableSince.IsZero() || others.UnreachableSince.After(h.UnreachableSince))) {
		h.UnreachableSince = others.UnreachableSince
	}
	h.up += others.up
	h.down += others.down
	h.Unknown += others.Unknown
	h.late += others.late
	h.excused += others.excused
	h.unproven += others.unproven
}

// regionHealthOf returns one droplet's contribution to the health of its region.
func (v surveyor) regionHealthOf(pool *inventory.Pool, d *inventory.Droplet) (h RegionHealth) {
	switch {
	case d.Phase != inventory.Serving && d.Phase != inventory.Booting || d.ID == 0:
	case IsOff(d) && pool.Healing.WithDefaults().PoweredOff == inventory.ActionNone: // powered off on purpose
	case v.Nodes.HasQuorum(d, inventory.Up):
		h.up = 1
	case d.Phase == inventory.Booting:
		usual := time.Duration(pool.Policy.WithDefaults().BootDeadline) / 2
		if !v.Now.Before(v.RecordedTime(d.Since).Add(usual)) {
			h.late = 1
		}
	case v.Nodes.WasDown(d):
		h.down, h.UnreachableSince = 1, d.UnhealthySince
		if v.mayBeBadRelease(pool, d) {
			h.excused = 1
			if d.Generation > v.State.Rollouts.Get(pool.Name).Stable {
				h.unproven = 1
			}
		}
	default:
		h.Unknown = 1
	}
	return h
}

// mayBeBadRelease reports whether a rollout is replacing a droplet whose generation works nowhere, while the new one does. Such droplets
// alone do not start an outage, which would keep them and stall the rollout. If the region is at fault, their replacements show it.
func (v surveyor) mayBeBadRelease(pool *inventory.Pool, d *inventory.Droplet) bool {
	r := v.State.Rollouts.Get(pool.Name)
	if !release.IsReplacing(pool, r) || !r.IsOutdated(d, pool.Template.Hashes()) {
		return false
	}
	works := func(generation int64) bool {
		return slices.ContainsFunc(v.State.PoolDroplets(pool.Name), func(other *inventory.Droplet) bool {
			return other.Generation == generation && v.Nodes.HasQuorum(other, inventory.Up)
		})
	}
	return !works(d.Generation) && works(r.Generation)
}

// Elsewhere is the health of a pool outside its failed regions.
type Elsewhere uint8

// Values of Elsewhere.
const (
	ElsewhereDown    Elsewhere = iota // mostly down, or there is no outage
	ElsewhereUnknown                  // no droplet serves there
	ElsewhereUp                       // at least half are up
)

// Regions is the health of a pool's regions.
type Regions struct {
	All         map[string]*RegionHealth // from the droplets of all pools
	Own         map[string]*RegionHealth // from this pool's droplets
	Unreachable []string                 // all droplets are down there, but not elsewhere
	Elsewhere   Elsewhere
}

// CanFailOver reports whether a pool may replace a region's droplets in other regions.
func CanFailOver(pool *inventory.Pool, region string) bool {
	regions := pool.Template.Regions()
	return len(regions) > 1 && slices.Contains(regions, region) && !pool.Healing.WithDefaults().IsOff
}

// ongoingOutage returns the outage of a region that has not come back, or nil.
func ongoingOutage(pool *inventory.Pool, region string) *inventory.RegionOutage {
	if o := pool.Outage(region); o != nil && o.BackSince.IsZero() {
		return o
	}
	return nil
}

// FailedLast reports whether all regions of a pool have an ongoing outage, and this region's is the latest.
func FailedLast(pool *inventory.Pool, region string) bool {
	var outages []*inventory.RegionOutage
	for _, r := range pool.Template.Regions() {
		o := ongoingOutage(pool, r)
		if o == nil {
			return false
		}
		outages = append(outages, o)
	}
	latest := slices.MaxFunc(outages, func(a, b *inventory.RegionOutage) int { return a.Since.Compare(b.Since) })
	return latest.Region == region
}

// surveyRegions finds the unreachable regions. All pools count: if only one is down in a region, its application is the cause.
func (v surveyor) surveyRegions(pools []*Pool) {
	if !slices.ContainsFunc(pools, func(p *Pool) bool { return len(p.Record.Outages) > 0 || len(p.Record.Template.Regions()) > 1 }) {
		return
	}
	all := map[string]*RegionHealth{}
	for _, pool := range pools {
		pool.Regions = Regions{All: all, Own: map[string]*RegionHealth{}}
	}
	for d := range v.State.Droplets.Values() {
		pool := v.pools[d.Pool]
		if pool == nil || d.Region == "" {
			continue
		}
		h := v.regionHealthOf(pool.Record, d)
		for _, regions := range []map[string]*RegionHealth{all, pool.Regions.Own} {
			if regions[d.Region] == nil {
				regions[d.Region] = new(RegionHealth)
			}
			regions[d.Region].add(h)
		}
	}
	for _, pool := range pools {
		pool.Regions.Unreachable, pool.Regions.Elsewhere = findUnreachable(pool)
	}
}

// findUnreachable returns a pool's unreachable regions. There are none if most droplets elsewhere are down too, which points to the
// application or to the nodes' own network.
func findUnreachable(pool *Pool) (unreachable []string, elsewhere Elsewhere) {
	regions := pool.Record.Template.Regions()
	for _, region := range regions {
		if pool.Regions.All[region].isUnreachable() && CanFailOver(pool.Record, region) {
			unreachable = append(unreachable, region)
		}
	}
	up, down, hasOutage := 0, 0, len(unreachable) > 0
	for region, h := range pool.Regions.Own {
		switch {
		case slices.Contains(unreachable, region):
		case slices.ContainsFunc(pool.Record.Outages, func(o inventory.RegionOutage) bool { return o.Region == region && o.EndedAt.IsZero() }):
			hasOutage = true
		default:
			up += h.up
			down += h.down
		}
	}
	isAnyLeft := slices.ContainsFunc(regions, func(region string) bool {
		return !slices.Contains(unreachable, region) && ongoingOutage(pool.Record, region) == nil
	})
	switch {
	case !hasOutage || !isAnyLeft || down > up:
		return nil, ElsewhereDown
	case up == 0:
		return unreachable, ElsewhereUnknown
	}
	return unreachable, ElsewhereUp
}
