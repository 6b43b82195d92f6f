package fleet

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/doproxy/doproxy/fleet/placement"
	"github.com/doproxy/doproxy/inventory"
)

// Composition returns what the droplets of a pool with variants take, and would take if there were more or fewer of them, as
// Plan would create and remove them now. It is nil for a pool whose template has no variants, and isKnown is false while
// capacities are numbers of vCPUs and the cloud has not listed its sizes.
//
// It goes by the records and the leader's report alone.
func Composition(now time.Time, s *inventory.State, pool *inventory.Pool) (c *placement.Composition, isKnown bool) {
	if len(pool.Template.Variants) == 0 {
		return nil, true
	}
	p := &planner{shared: shared{view: newView(Input{Now: now, State: s, Facts: new(Facts)})}}
	p.nodes = observeNodes(s)
	if s.Report != nil {
		p.usage.Usage = s.Report.Usage
	}
	pp := p.recordedDraft(pool)
	variants := pp.currentVariants()
	if p.leastCapacity(variants) == 0 {
		return nil, false
	}
	pp.updateWeights(variants)
	c = &placement.Composition{Unit: inventory.UnitCapacity, Placement: pool.Policy.WithDefaults().Placement, CostLeft: math.MaxInt64}
	if variants[0].Capacity == 0 {
		c.Unit = inventory.UnitVCPU
	}
	if limit := p.limits().CostHourly; limit > 0 {
		c.CostLeft = limit - p.usage.CostHourly
	}
	for _, m := range pp.surplusOrder() {
		n := p.capacityIn(m.d, variants)
		c.Present = append(c.Present, n)
		if m.d.Phase == inventory.Serving {
			c.Serving += n
		}
		if m.cloudState == notRequested && c.CostLeft < math.MaxInt64 {
			price, _ := p.price(m.d.Size)
			c.CostLeft -= price
		}
	}
	for _, m := range pp.returnOrder(pp.canReturn) {
		c.Returning = append(c.Returning, p.capacityIn(m.d, variants))
	}
	c.Options = pp.placementOptions(variants, nil)
	c.Next = placement.Next(c.Placement, c.Options)
	for i := range c.Options {
		c.Options[i].Capacity = cmp.Or(c.Options[i].Capacity, p.leastCapacity(variants))
		c.Options[i].Unavailable = cmp.Or(pp.refusalReason(&variants[i]), pp.explainCost(c.Options[i].Price, math.MaxInt64))
	}
	return c, true
}

// recordedDraft is the draft of a pool as its records have it.
func (p *planner) recordedDraft(pool *inventory.Pool) *poolDraft {
	pp := &poolDraft{snapshot: p.newSnapshot(pool)}
	for _, d := range p.State.PoolDroplets(pool.Name) {
		m := dropletDraft{old: d, d: d, cloudState: existsAtCloud}
		switch {
		case d.ID != 0:
		case d.Asked.IsZero():
			m.cloudState = notRequested
		default:
			m.cloudState = requestInFlight
		}
		_, m.removing = slices.BinarySearch(pool.Remove, d.Name)
		pp.droplets = append(pp.droplets, m)
	}
	return pp
}

// leastCapacity returns the least of the variants' capacities that are known; zero if none is.
func (v *view) leastCapacity(variants []variant) (least int) {
	for i := range variants {
		if n := v.capacityOf(&variants[i].Variant); n > 0 && (least == 0 || n < least) {
			least = n
		}
	}
	return least
}

// capacityIn returns how much a droplet takes in a pool of these variants. One of another template takes as much as one of its
// size. If there is none, that is its number of vCPUs where these count, and otherwise the least.
func (v *view) capacityIn(d *inventory.Droplet, variants []variant) int {
	ofSize := 0
	for i := range variants {
		n := v.capacityOf(&variants[i].Variant)
		if variants[i].hash() == d.TemplateHash && n > 0 {
			return n
		}
		if variants[i].Size == d.Size {
			ofSize = n
		}
	}
	if ofSize == 0 && variants[0].Capacity == 0 {
		ofSize = v.sizes().VCPUs[d.Size]
	}
	return cmp.Or(ofSize, v.leastCapacity(variants))
}
