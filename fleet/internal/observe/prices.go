package observe

import (
	"time"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/control"
	"github.com/doproxy/doproxy/inventory"
)

// Price returns the hourly price of a size.
func (v *View) Price(size string) (price inventory.MicroDollars, known bool) {
	price, known = v.Sizes().Prices[size]
	return price, known
}

// Sizes returns the cloud's sizes, as fetched by this leader or reported by the previous one.
func (v *View) Sizes() inventory.Sizes {
	if v.facts.Prices == nil && v.State.Report != nil {
		return v.State.Report.Sizes
	}
	return v.facts.Sizes
}

// PriceOf returns a droplet's own hourly price, or that of its size.
func (v *View) PriceOf(d *inventory.Droplet) (price inventory.MicroDollars, known bool) {
	if d.PriceHourly > 0 {
		return d.PriceHourly, true
	}
	return v.Price(d.Size)
}

// StartPrices records that prices are about to be fetched.
func (f *Facts) StartPrices(now time.Time) {
	f.api.Prices.InFlight = true
	f.api.Prices.Sent = now
}

// EndPrices records the sizes or the error. It retains the maps.
func (f *Facts) EndPrices(a control.Answer[inventory.Sizes]) {
	f.api.Prices.InFlight = false
	if a.Err != nil {
		f.api.Prices.Failures++
		f.recordThrottling(a.Err, a.Ended)
		return
	}
	a.Value.SSHKeys = f.SSHKeys // they come from another call
	f.api.Prices.Failures, f.Sizes = 0, a.Value
	if f.Prices == nil {
		f.Prices = map[string]inventory.MicroDollars{}
	}
}

// ReportedSizes returns the sizes for the leader's report, or nil if none were fetched.
func (f *Facts) ReportedSizes() *inventory.Sizes {
	if f.Prices == nil {
		return nil
	}
	sizes := f.Sizes
	return &sizes
}

// IsListPrice reports whether a droplet's price matches that of its size.
func (v *View) IsListPrice(c *cloud.Droplet) bool {
	price, known := v.Price(c.Size)
	return known && price == c.PriceHourly
}

// StartSSHKeys records that the account's SSH keys are about to be listed.
func (f *Facts) StartSSHKeys(now time.Time) { f.api.SSHKeys.InFlight, f.api.SSHKeys.Sent = true, now }

// EndSSHKeys records the IDs of the account's SSH keys by fingerprint. It retains the map.
func (f *Facts) EndSSHKeys(a control.Answer[map[string]string]) {
	f.api.SSHKeys.InFlight = false
	if a.Err != nil { // this list has its own rate limit, so its 429 delays no other call
		return
	}
	f.SSHKeys = a.Value
}
