package launch

import (
	"cmp"

	"github.com/doproxy/doproxy/internal/ui/view"
	"github.com/doproxy/doproxy/inventory"
)

// monthlyCost has the plan's costs of the same names, for a month. They are no multiples of those, because not every size has a cap.
type monthlyCost struct{ before, after, mostPooled inventory.MicroDollars }

// priceMonth returns the plan's cost at the sizes' monthly prices.
func (p *plan) priceMonth(w *spec, s *observed, nodes int) (cost monthlyCost) {
	prices := s.monthlyPrices()
	for _, d := range p.keep {
		cost.before += cmp.Or(prices[d.Size], d.PriceHourly*view.MonthHours)
	}
	price := prices[w.template.Size]
	cost.after = cost.before + price*inventory.MicroDollars(len(p.create))
	if w.stored != nil {
		cost.after = price * inventory.MicroDollars(nodes)
	}
	if w.isNew {
		_, cost.mostPooled = w.pricePools(inventory.Sizes{Prices: prices})
	}
	return cost
}

// monthlyPrices returns what each size costs a month.
func (s *observed) monthlyPrices() map[string]inventory.MicroDollars {
	prices := map[string]inventory.MicroDollars{}
	for size, hourly := range s.sizes.Prices {
		prices[size] = cmp.Or(s.monthly[size], hourly*view.MonthHours)
	}
	return prices
}
