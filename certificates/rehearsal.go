package certificates

import (
	"time"

	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
)

// After an order has failed, the next is a rehearsal at the CA's staging environment, which does not count against the CA's limits. Its
// outcome only decides how soon production is tried again. Staging has outages, and fails every name whose CAA record has an accounturi.

// rehearsalLife is how long an order at a staging environment may take.
const rehearsalLife = 5 * time.Minute

// shouldRehearse reports whether the next order of a name goes to a staging environment; an empty one is none.
func (p *planner) shouldRehearse(d *draft, staging string) bool {
	if staging == "" || d.next.Failures == 0 || d.next.Rehearsed || p.isNearExpiry(&d.next) {
		return false
	}
	// A registration that has failed is repeated for the next rehearsal, and does not hold up this order.
	if r := p.f.registered[staging]; r != nil && r.n > 0 {
		p.register(staging, r)
		return false
	}
	return !p.isHeld(staging)
}

// isNearExpiry reports whether half of the time for the renewal of a certificate has passed.
func (p *planner) isNearExpiry(c *inventory.SiteCertificate) bool {
	return c.Chain != "" && p.waitUntil(c.RenewAt.Add(c.Ends.Sub(c.RenewAt)/2))
}

// isRehearsalOver reports whether production should no longer wait for the rehearsal in progress.
func (p *planner) isRehearsalOver(d *draft) bool {
	return p.waitUntil(d.next.Order.Began.Add(rehearsalLife)) || p.isNearExpiry(&d.next)
}

// abandonRehearsal ends a rehearsal that was rejected, or has no answer (nil). The record keeps production's reason for the failure.
func (p *planner) abandonRehearsal(d *draft, a *answer) {
	c := &d.next
	if a != nil && !a.refused.Limited {
		d.Events = append(d.Events, event(condition.HTTPSRefused, c.Name, refusal(c.Name, c.Order.Directory, a.refused.Message)))
		c.FailedAt, c.RetryAt = p.now, p.now.Add(p.failureWait(c))
	}
	c.Order, c.Rehearsed, d.changed = nil, true, true
}
