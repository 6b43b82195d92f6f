package certificates

import (
	"cmp"
	"slices"
	"time"

	"github.com/doproxy/doproxy/inventory"
)

// begin announces orders for those that need one, as far as they may begin now. Certificates that end go before new ones, and names just
// found to lead here before others: that is known for a short time only.
func (p *planner) begin() {
	if len(p.candidates) > 0 && !p.waitUntil(p.f.unsettled.Add(returnGrace)) {
		return
	}
	slices.SortStableFunc(p.candidates, func(a, b *draft) int {
		return cmp.Or(-compareBools(a.next.Chain != "", b.next.Chain != ""), a.next.Ends.Compare(b.next.Ends),
			-compareBools(p.isLocated(a.f), p.isLocated(b.f)), compareBools(a.f.elsewhere != "", b.f.elsewhere != ""),
			a.f.located.Compare(b.f.located))
	})
	for _, d := range p.candidates {
		p.beginOrder(d)
	}
}

// isLocated says whether a name is known to lead here now.
func (p *planner) isLocated(f *nameFacts) bool {
	if f.dns == dnsUnchecked {
		return false
	}
	return f.elsewhere == "" && !f.located.IsZero() && p.now.Sub(f.located) <= locatedFor
}

func compareBools(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return 1
	}
	return -1
}

func (p *planner) beginOrder(d *draft) {
	if d.f.busy || !p.isReady || !p.waitUntil(d.next.RetryAt) || !p.waitUntil(d.f.until) {
		return
	}
	directory := p.directory
	if staging := p.Staging[directory]; p.shouldRehearse(d, staging) {
		directory = staging
	}
	byDNS := p.https.UsesDNSChallenge(d.next.Name)
	if !p.isRegistered(directory) || p.isHeld(directory) || directory == p.directory && !p.pace.allows(p, d) ||
		byDNS && (p.State.Pause != nil || p.IsThrottled) {
		return
	}
	if p.slots == 0 {
		return // an order that ends has this planned again
	}
	if !p.isLocated(d.f) {
		p.planCheck(d)
		return
	}
	p.slots--
	d.next.OrderedFrom = p.directory
	d.next.Order = &inventory.CertificateOrder{Directory: directory, Began: p.now, ByDNS: byDNS && d.f.dns != dnsReplaced}
	if directory == p.directory {
		d.next.Orders = append(slices.DeleteFunc(slices.Clone(d.next.Orders), func(t time.Time) bool {
			return !p.isWithin(t, paceWindow)
		}), p.now)
		p.pace.add(d)
	}
	d.changed, d.NeedsKey = true, true
}
