package capacity

import (
	"cmp"
	"slices"

	"github.com/doproxy/doproxy/fleet/internal/draft"
	"github.com/doproxy/doproxy/fleet/internal/observe"
	"github.com/doproxy/doproxy/fleet/placement"
	"github.com/doproxy/doproxy/inventory"
)

// scaleInOrder returns the comparison that orders equally healthy droplets for removal. Orders by age first give up the variants that
// the placement policy likes least.
func scaleInOrder(p *draft.Pool, usage *Usage) func(a, b *draft.Droplet) int {
	policy := p.Policy
	newest := func(a, b *draft.Droplet) int { return draft.NewestFirst(a.Droplet, b.Droplet) }
	oldest := func(a, b *draft.Droplet) int { return draft.NewestFirst(b.Droplet, a.Droplet) }
	byVariant := func(by string, first func(a, b *draft.Droplet) int) func(a, b *draft.Droplet) int {
		rank := ranksByVariant(p, usage, by, first)
		return func(a, b *draft.Droplet) int { return cmp.Or(rank[a]-rank[b], first(a, b)) }
	}
	switch policy.ScaleInOrder {
	case inventory.OldestFirst:
		return byVariant(policy.Placement, oldest)
	case inventory.DearestFirst:
		cost := func(m *draft.Droplet) float64 {
			price, _ := p.View.PriceOf(m.Droplet)
			return float64(price) / float64(max(1, m.Capacity))
		}
		return func(a, b *draft.Droplet) int { return cmp.Or(cmp.Compare(cost(b), cost(a)), newest(a, b)) }
	case inventory.LeastLoadedFirst:
		load := loads(p.View, p.Name())
		return func(a, b *draft.Droplet) int {
			return cmp.Or(cmp.Compare(load(a.Droplet), load(b.Droplet)), newest(a, b))
		}
	case inventory.KeepSpread:
		return byVariant(inventory.PlaceSpread, newest)
	}
	return byVariant(policy.Placement, newest)
}

// ranksByVariant ranks droplets for removal so that any remainder satisfies by, one of inventory.Placements. first orders the droplets
// within a variant.
func ranksByVariant(p *draft.Pool, usage *Usage, by string, first func(a, b *draft.Droplet) int) map[*draft.Droplet]int {
	variants := p.CurrentVariants()
	if len(variants) < 2 {
		return nil
	}
	options := placementOptions(p, usage, variants, nil)
	of := make([][]*draft.Droplet, len(variants))
	for i := range variants {
		of[i] = stayingOf(p, &variants[i], first)
		options[i].Droplets = len(of[i]) // including those queued for an unavailable variant
	}
	rank := map[*draft.Droplet]int{}
	for _, i := range slices.Backward(placement.Kept(by, options)) {
		rank[of[i][0]] = len(rank) + 1
		of[i] = of[i][1:]
	}
	return rank
}

// loads returns a function for a droplet's sessions per unit of capacity. All loads are equal if a live node has no sample.
func loads(view *observe.View, pool string) func(*inventory.Droplet) float64 {
	sessions := map[string]float64{}
	for node := range view.State.Nodes.Keys() {
		samples := view.State.Samples.Get(node)
		if samples == nil || samples.Pools[pool].Sessions == nil {
			return func(*inventory.Droplet) float64 { return 0 }
		}
		for name, n := range samples.Pools[pool].Sessions {
			sessions[name] += n
		}
	}
	return func(d *inventory.Droplet) float64 { return sessions[d.Name] / float64(max(1, d.Capacity)) }
}
