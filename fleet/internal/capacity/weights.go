package capacity

import (
	"cmp"
	"slices"

	"github.com/doproxy/doproxy/fleet/internal/draft"
	"github.com/doproxy/doproxy/fleet/internal/observe"
	"github.com/doproxy/doproxy/inventory"
)

// updateWeights updates each droplet's variant name, capacity and weight from the template.
func updateWeights(p *draft.Proposal, variants []draft.Variant) {
	hasVariants := len(p.Record().Template.Variants) > 0
	for _, m := range p.Droplets() {
		if m.Phase.Leaving() || m.State() != observe.Exists {
			continue
		}
		if !hasVariants && m.Variant == "" && m.Capacity == 0 && m.Weight == 0 {
			continue
		}
		name := m.Variant // the variant may have been named or renamed since
		if i := slices.IndexFunc(variants, func(v draft.Variant) bool { return v.Hash() == m.TemplateHash }); i >= 0 {
			name = variants[i].Name
		}
		if capacity, weight := serverWeight(p.Pool, m.Droplet, variants); capacity != m.Capacity || weight != m.Weight || name != m.Variant {
			d := p.Edit(m)
			d.Variant, d.Capacity, d.Weight = name, capacity, weight
		}
	}
}

// serverWeight returns a droplet's capacity and HAProxy weight relative to the variants. The weight is 0 with a single variant, and the
// capacity too if that has no name. Both stay unchanged while sizes are unknown.
func serverWeight(p *draft.Pool, d *inventory.Droplet, variants []draft.Variant) (capacity, weight int) {
	if len(variants) < 2 {
		capacity, weight = d.Capacity, d.Weight
		if draft.IsOfTemplate(d, variants) {
			capacity, weight = 0, 0
		}
		if variants[0].Name != "" {
			capacity = cmp.Or(capacityIn(p.View, d, variants), capacity)
		}
		return capacity, weight
	}
	var known []draft.Variant // the variants with a known capacity
	for _, v := range variants {
		v.Capacity = capacityOf(p.View, &v.Variant)
		if v.Capacity == 0 {
			p.Notes.RequestPrices()
			if len(p.View.Sizes().VCPUs) == 0 || v.Hash() == d.TemplateHash {
				return d.Capacity, d.Weight
			}
			continue // an unknown size must not block the other weights
		}
		known = append(known, v)
	}
	if len(known) == 0 {
		return d.Capacity, d.Weight
	}
	of := slices.IndexFunc(known, func(v draft.Variant) bool { return v.Hash() == d.TemplateHash })
	if of < 0 { // it has another template
		capacity = capacityIn(p.View, d, variants)
		of = slices.IndexFunc(known, func(v draft.Variant) bool { return v.Size == d.Size })
	} else {
		capacity = known[of].Capacity
	}
	if of >= 0 {
		weight = known[of].Weight
	}
	scale := newWeightScale(known, favoursRegions(p))
	return capacity, scale.raise(cmp.Or(weight, scale.weightOf(capacity)))
}

// favoursRegions reports whether the servers of the pool have inventory.RemoteWeight on some nodes.
func favoursRegions(p *draft.Pool) bool {
	return p.Record().Backend.Locality == inventory.LocalityPrefer && len(p.Record().Template.Regions()) > 1
}

// weightScale turns capacities into weights.
type weightScale struct {
	least, most int // capacities
	// All weights are multiplied by factor and divided by divisor.
	factor, divisor int
}

// newWeightScale returns the scale for variants of known capacity. If nodes prefer their own region, it raises all weights, including
// manual ones, until the smallest remote server has inventory.MinWeight or HAProxy's range is exhausted.
func newWeightScale(variants []draft.Variant, favoursRegions bool) weightScale {
	s := weightScale{least: variants[0].Capacity, factor: 1, divisor: 1}
	for i := range variants {
		s.least, s.most = min(s.least, variants[i].Capacity), max(s.most, variants[i].Capacity)
	}
	if !favoursRegions {
		return s
	}
	lowest, highest := inventory.MaxWeight, 0
	for i := range variants {
		weight := cmp.Or(variants[i].Weight, s.weightOf(variants[i].Capacity))
		lowest, highest = min(lowest, weight), max(highest, weight)
	}
	const wanted = inventory.MinWeight * inventory.RemoteShare
	switch {
	case lowest >= wanted:
	case wanted*highest <= inventory.MaxWeight*lowest:
		s.factor, s.divisor = wanted, lowest
	default:
		s.factor, s.divisor = inventory.MaxWeight, highest
	}
	return s
}

// weightOf returns the weight that follows from a capacity. The highest capacity has inventory.DefaultWeight, or more if the lowest
// would have less than inventory.MinWeight otherwise.
func (s weightScale) weightOf(capacity int) int {
	top := min(inventory.MaxWeight, max(inventory.DefaultWeight, (inventory.MinWeight*s.most+s.least-1)/s.least))
	return max(inventory.MinWeight, min(inventory.MaxWeight, (2*capacity*top+s.most)/(2*s.most)))
}

// raise scales a computed or manual weight.
func (s weightScale) raise(weight int) int {
	return min(inventory.MaxWeight, (2*weight*s.factor+s.divisor)/(2*s.divisor))
}
