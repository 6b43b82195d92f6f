package digitalocean

import (
	"context"
	"time"

	"github.com/digitalocean/godo"

	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/inventory"
)

// Sizes returns the hourly price and the vCPUs of each size, and the regions that have any. DigitalOcean omits the sizes above
// the account's tier. What is absent or impossible is left out.
func (c *Client) Sizes(ctx context.Context) (inventory.Sizes, error) {
	type size struct {
		Slug        string
		PriceHourly float64 `json:"price_hourly"`
		VCPUs       int     `json:"vcpus"`
		Regions     []string
	}
	sent := time.Now()
	read := entries[size](c, "v2/sizes", "sizes", nil)
	sizes, err := listAll(ctx, "sizes", false, read, func(s *entry[size]) string { return s.value.Slug })
	if err != nil {
		return inventory.Sizes{}, err
	}
	all := inventory.Sizes{
		Prices: make(map[string]inventory.MicroDollars, len(sizes)), VCPUs: make(map[string]int, len(sizes)), ListedAt: sent,
	}
	for _, s := range sizes {
		if price := s.value.PriceHourly; price > 0 && price <= maxPrice {
			all.Prices[s.value.Slug] = inventory.DollarsOf(price)
		}
		if n := s.value.VCPUs; n > 0 && n <= maxVCPUs {
			all.VCPUs[s.value.Slug] = n
		}
		all.Regions = append(all.Regions, s.value.Regions...)
	}
	all.Regions = lists.Set(all.Regions)
	return all, nil
}

// MonthlyPrices returns what a droplet of each size costs if it runs for a month. Sizes differ in how many hours of it are billed.
func (a *Account) MonthlyPrices(ctx context.Context) (map[string]inventory.MicroDollars, error) {
	const longestMonth = 31 * 24

	sizes, err := listAll(ctx, "sizes", false, a.c.api.Sizes.List, func(s *godo.Size) string { return s.Slug })
	prices := make(map[string]inventory.MicroDollars, len(sizes))
	for _, s := range sizes {
		if s.PriceMonthly > 0 && s.PriceMonthly <= longestMonth*maxPrice {
			prices[s.Slug] = inventory.DollarsOf(s.PriceMonthly)
		}
	}
	return prices, err
}
