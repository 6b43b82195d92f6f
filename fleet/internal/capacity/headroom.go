package capacity

import (
	"math"

	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
)

// The limits that Headroom names.
const (
	LimitDroplets   = "droplets"
	LimitCostHourly = "cost_hourly"
)

// Headroom implements fleet.Headroom.
func Headroom(s *inventory.State, pool *inventory.Pool) (n int, limit string) {
	if s.Settings == nil {
		return math.MaxInt, ""
	}
	var used inventory.Usage
	var price inventory.MicroDollars
	if s.Report != nil {
		template := &pool.Template
		if stable := release.Fallback(s, pool); stable != nil {
			template = &stable.Template
		}
		used, price = ReportedUsage(s), cheapest(template, s.Report.Prices)
	}
	n, limit = limitHeadroom(s.Settings.Limits, used, price)
	if limit == "" {
		return n, ""
	}
	if s.Report == nil {
		return 0, limit
	}
	for _, d := range s.PoolDroplets(pool.Name) {
		switch {
		case d.ID == 0 && d.Asked.IsZero() && !d.Phase.Leaving():
			n-- // it will count once it is created
		case d.Phase == inventory.Draining && d.ReasonType == inventory.ReasonSurplus:
			n++ // it can be reused
		}
	}
	return max(0, n), limit
}

// cheapest returns the lowest known price of a template's variants, or 0.
func cheapest(t *inventory.Template, prices map[string]inventory.MicroDollars) (least inventory.MicroDollars) {
	for _, v := range t.Resolve() {
		if price := prices[v.Size]; price > 0 && (least == 0 || price < least) {
			least = price
		}
	}
	return least
}

// limitHeadroom returns how many more droplets fit within the limits, and the tightest limit. A price of 0 is unknown.
func limitHeadroom(limits inventory.Limits, used inventory.Usage, price inventory.MicroDollars) (n int, limit string) {
	n = math.MaxInt
	if most := valueOf(limits.Droplets); most > 0 {
		n, limit = most-used.Droplets, LimitDroplets
	}
	if limits.CostHourly > 0 {
		affordable := 0
		if price > 0 && used.Unpriced == "" {
			affordable = int((limits.CostHourly - used.CostHourly) / price)
		}
		if affordable < n {
			n, limit = affordable, LimitCostHourly
		}
	}
	return max(0, n), limit
}

// valueOf returns a limit, or 0 if it is unset. Values below 1 mean no limit.
func valueOf(limit *int) int {
	if limit == nil {
		return 0
	}
	return *limit
}
