package capacity

import (
	"cmp"
	"math"

	"github.com/doproxy/doproxy/fleet/internal/draft"
	"github.com/doproxy/doproxy/fleet/internal/observe"
	"github.com/doproxy/doproxy/fleet/internal/rollout"
	"github.com/doproxy/doproxy/fleet/placement"
	"github.com/doproxy/doproxy/inventory"
)

// Composition implements fleet.Composition for a pool that has variants.
func Composition(pool *draft.Pool, usage *Usage) (c *placement.Composition, isKnown bool) {
	view, variants := pool.View, pool.CurrentVariants()
	least := leastCapacity(view, variants)
	if least == 0 {
		return nil, false
	}
	weighted := pool.Propose()
	updateWeights(weighted, variants)
	pool = pool.With(weighted)

	c = &placement.Composition{Unit: inventory.UnitCapacity, Placement: pool.Policy.Placement, CostLeft: math.MaxInt64}
	if variants[0].Capacity == 0 {
		c.Unit = inventory.UnitVCPU
	}
	if limit := view.Limits().CostHourly; limit > 0 {
		c.CostLeft = limit - usage.CostHourly
	}
	for _, m := range surplusOrder(pool, rollout.Target{}, usage) {
		n := capacityIn(view, m.Droplet, variants)
		c.Present = append(c.Present, n)
		if m.Phase == inventory.Serving {
			c.Serving += n
		}
		if m.State() == observe.Queued && c.CostLeft < math.MaxInt64 {
			price, _ := view.Price(m.Size)
			c.CostLeft -= price
		}
	}
	for _, m := range reuseOrder(pool, canReuse) {
		c.Returning = append(c.Returning, capacityIn(view, m.Droplet, variants))
	}
	c.Options = placementOptions(pool, usage, variants, nil)
	c.Next = placement.Next(c.Placement, c.Options)
	for i := range c.Options {
		o := &c.Options[i]
		o.Capacity = cmp.Or(o.Capacity, least)
		o.Unavailable = cmp.Or(unavailability(pool, &variants[i]), explainCost(view, pool.Notes, o.Price, math.MaxInt64))
	}
	return c, true
}

// leastCapacity returns the smallest known capacity of the variants, or 0.
func leastCapacity(view *observe.View, variants []draft.Variant) (least int) {
	for i := range variants {
		if n := capacityOf(view, &variants[i].Variant); n > 0 && (least == 0 || n < least) {
			least = n
		}
	}
	return least
}

// capacityIn returns a droplet's capacity in a pool of these variants. A droplet of another template counts like a variant of its size,
// failing that by its vCPUs if those are the unit, and otherwise like the smallest variant.
func capacityIn(view *observe.View, d *inventory.Droplet, variants []draft.Variant) int {
	ofSize := 0
	for i := range variants {
		n := capacityOf(view, &variants[i].Variant)
		if variants[i].Hash() == d.TemplateHash && n > 0 {
			return n
		}
		if variants[i].Size == d.Size {
			ofSize = n
		}
	}
	if ofSize == 0 && variants[0].Capacity == 0 {
		ofSize = view.Sizes().VCPUs[d.Size]
	}
	return cmp.Or(ofSize, leastCapacity(view, variants))
}
