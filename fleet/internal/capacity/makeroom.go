package capacity

import (
	"slices"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/fleet/internal/draft"
	"github.com/doproxy/doproxy/fleet/internal/observe"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
)

// Kept droplets count against every limit, and are the first to go at each. A limit is only reported once none of them is left.

// claim is a pool's need for the room that kept droplets take.
type claim struct {
	n        int
	isOfPool bool // only its own droplets help
}

// canYield reports whether a droplet is kept, and could be deleted now.
func canYield(view *observe.View, d *inventory.Droplet) bool {
	return d.IsKept() && !view.IsPaused(d.Pool) && !view.IsUndeletable(d) && view.State.Pools.Get(d.Pool) != nil
}

func countYielding(p *draft.Pool) (n int) {
	for _, m := range p.Droplets() {
		if m.IsBilled() && canYield(p.View, m.Droplet) {
			n++
		}
	}
	return n
}

func isRejectedByAccount(m *draft.Droplet) bool {
	return m.ReasonType == inventory.ReasonRefused && cloud.IsDropletLimit(m.Reason)
}

// CanMakeRoom reports whether a create was rejected because the account is full, and kept droplets can give up their slots.
func CanMakeRoom(view *observe.View, m *draft.Droplet) bool {
	return isRejectedByAccount(m) && slices.ContainsFunc(view.State.KeptDroplets(), func(d *inventory.Droplet) bool {
		return canYield(view, d)
	})
}

// claimKept returns the kept droplets that would let the pool's blocked creates proceed.
func (gr *grower) claimKept() claim {
	switch b, kind := gr.blocked, gr.blocked.headroom.kind; {
	case b.byAccount: // the cloud does not say how many slots are missing
		return claim{n: gr.usage.kept}
	case kind == condition.LimitMax:
		return claim{n: min(b.byLimit, countYielding(gr.pool.Pool)), isOfPool: true}
	case kind == condition.LimitDroplets, (kind == condition.LimitCostHourly || b.isCostLimited) && gr.usage.Unpriced == "":
		return claim{n: min(b.byLimit+b.forVariant, gr.usage.kept)}
	}
	return claim{}
}

// MakeRoom returns the pools after discarding the kept droplets that exceed a limit or block a create. limits are the results of Grow.
func MakeRoom(view *observe.View, pools []*draft.Pool, limits []Limit, usage *Usage) []*draft.Pool {
	if usage.kept == 0 {
		return pools
	}
	pools = slices.Clone(pools)
	var cluster excess
	if most := valueOf(view.Limits().Droplets); most > 0 {
		cluster.droplets = max(0, usage.Droplets-most)
	}
	if most := view.Limits().CostHourly; most > 0 {
		cluster.cost = usage.CostHourly - most
	}
	for i, p := range pools {
		surge := p.RolloutPolicy.MaxSurge.Of(p.Record().Desired) // the rollout that kept them had it too
		own := excess{droplets: p.Count().Existing - p.Record().Max - surge}
		if c := limits[i].claim; c.isOfPool {
			own.droplets = max(own.droplets, c.n)
		} else {
			cluster.droplets += c.n
		}
		own.discard(view, pools[i:i+1], "its pool has reached its max")
	}
	if view.State.Machines.ClaimsSlot(view.Now) {
		cluster.droplets = usage.kept
	}
	cluster.discard(view, pools, "a limit of the cluster or the account was reached")
	return pools
}

// excess is what must be freed.
type excess struct {
	droplets int
	cost     inventory.MicroDollars
}

// discard frees the excess, and replaces the pools that this changes. Droplets that are already discarded count first.
func (e excess) discard(view *observe.View, pools []*draft.Pool, why string) {
	for _, isDiscarded := range []bool{true, false} {
		for i, pool := range pools {
			if e.droplets <= 0 && e.cost <= 0 {
				return
			}
			p := pool.Propose()
			for _, m := range slices.SortedFunc(slices.Values(p.Droplets()), oldestFirst) {
				if m.IsDiscarded != isDiscarded || !m.IsBilled() || !canYield(view, m.Droplet) || e.droplets <= 0 && e.cost <= 0 {
					continue
				}
				price, _ := view.PriceOf(m.Droplet)
				if e.droplets, e.cost = e.droplets-1, e.cost-price; !isDiscarded {
					p.Discard(m, why)
				}
			}
			pools[i] = pool.With(p)
		}
	}
}

func oldestFirst(a, b *draft.Droplet) int { return draft.NewestFirst(b.Droplet, a.Droplet) }

// Report returns the usage that the leader reports. Kept droplets are in its cost, but not in its count.
func (u *Usage) Report(pools []*draft.Pool) inventory.Usage {
	used := u.Usage
	for _, p := range pools {
		used.Droplets -= countYielding(p)
	}
	return used
}

// ReportedUsage returns the usage in the leader's report, without the cost that kept droplets would give up.
func ReportedUsage(s *inventory.State) inventory.Usage {
	used := s.Report.Usage
	for _, d := range s.KeptDroplets() {
		used.CostHourly = max(0, used.CostHourly-d.PriceHourly)
	}
	return used
}
