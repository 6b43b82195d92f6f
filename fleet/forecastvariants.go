package fleet

import (
	"cmp"
	"time"

	"github.com/doproxy/doproxy/fleet/internal/capacity"
	"github.com/doproxy/doproxy/fleet/placement"
	"github.com/doproxy/doproxy/inventory"
)

// PlacedVariant is the number of droplets that a change would create of one variant.
type PlacedVariant struct {
	inventory.Variant
	// Price is the hourly price of one droplet, or 0 if unknown.
	Price inventory.MicroDollars
	// Droplets that would be created.
	Droplets int
	// Reason explains why this variant was first chosen.
	Reason string
}

// PredictPlacement distributes a pool's next n droplets over its variants. A plain template has one unnamed entry. staying are the
// droplets that are not being removed or replaced. The cost limit and later rejections may change the result.
func PredictPlacement(now time.Time, st *inventory.State, pool *inventory.Pool, staying []*inventory.Droplet, n int) []PlacedVariant {
	var sizes inventory.Sizes
	if st.Report != nil {
		sizes = st.Report.Sizes
	}
	counts := map[string]int{}
	for _, d := range staying {
		counts[d.TemplateHash]++
	}
	hashes := pool.Template.Hashes()
	var placed []PlacedVariant
	var options []placement.Option
	for i, v := range pool.Template.Resolve() {
		o := placement.Option{Variant: v, Price: sizes.Prices[v.Size], Droplets: counts[hashes[i]]}
		o.Capacity = sizes.CapacityOf(&v)
		for j := range pool.RefusedVariants {
			if r := &pool.RefusedVariants[j]; r.TemplateHash == hashes[i] {
				o.Unavailable = capacity.ExplainRejection(r, pool.Template.FieldOf(i, r.Field), now)
			}
		}
		options = append(options, o)
		placed = append(placed, PlacedVariant{Variant: v, Price: o.Price})
	}
	for range n {
		choice := placement.Next(pool.Policy.WithDefaults().Placement, options)
		if choice.Option < 0 {
			break
		}
		options[choice.Option].Droplets++
		p := &placed[choice.Option]
		p.Droplets, p.Reason = p.Droplets+1, cmp.Or(p.Reason, choice.Reason)
	}
	return placed
}
