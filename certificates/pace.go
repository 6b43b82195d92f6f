package certificates

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"golang.org/x/net/publicsuffix"

	"github.com/doproxy/doproxy/inventory"
)

// Let's Encrypt's limits, and what doproxy allows itself of them: others may have orders for the same domains.
// Source: letsencrypt.org/docs/rate-limits.
const (
	// Of 300 orders in 3 hours.
	paceOrders = 250
	paceWindow = 3 * time.Hour
	// Of 50 certificates for names of one registered domain in 7 days. Renewals do not count.
	paceNew       = 45
	paceNewWindow = 7 * 24 * time.Hour
	// Of 5 failed validations of one name in an hour.
	paceFailures       = 4
	paceFailuresWindow = time.Hour
)

// pace counts what was asked of an authority with known limits.
type pace struct {
	isLimited bool
	orders    count            // in paceWindow
	fresh     map[string]count // names that got, or may get, their first certificate in paceNewWindow, by registered domain

	waiting map[wait]int // names that wait, by why
}

// wait is why a name waits for its certificate, and until when.
type wait struct {
	limit string
	until time.Time
}

func (w wait) String() string {
	return fmt.Sprintf("%s: the next order is possible on %s", w.limit, w.until.Format(time.DateTime+" MST"))
}

// count is how many there are, and when the first of them stops to count.
type count struct {
	n     int
	until time.Time
}

func (c count) with(ends time.Time) count {
	if c.n == 0 || ends.Before(c.until) {
		c.until = ends
	}
	c.n++
	return c
}

// countOrders finds out how much of the authority's limits is used, and how many orders may begin.
func (p *planner) countOrders() {
	p.pace = pace{isLimited: p.directory == inventory.LetsEncrypt, fresh: map[string]count{}, waiting: map[wait]int{}}
	underWay := 0
	for c := range p.State.SiteCertificates.Values() {
		if c.Order != nil {
			underWay++
		}
		for _, began := range c.Orders {
			if ends := began.Add(paceWindow); p.isWithin(began, paceWindow) {
				p.pace.orders = p.pace.orders.with(ends)
			}
		}
		since := c.Since
		if c.Chain == "" && c.Order != nil {
			since = c.Order.Began
		}
		isOfThisCA := c.Order != nil || cmp.Or(c.Directory, p.directory) == p.directory
		if ends := since.Add(paceNewWindow); isOfThisCA && p.isWithin(since, paceNewWindow) {
			domain := registeredDomain(c.Name)
			p.pace.fresh[domain] = p.pace.fresh[domain].with(ends)
		}
	}
	p.countSlots(underWay)
}

// countSlots finds out how many orders and checks may begin beside those in progress.
func (p *planner) countSlots(orders int) {
	p.slots = atOnce - orders
	p.checks = maxChecks
	for _, f := range p.f.names {
		if f.isCheckingOverHTTP() || f.clients.isProbing {
			p.checks--
		} else if f.isChecking() {
			p.slots--
		}
	}
	p.slots = max(0, p.slots)
}

// isWithin reports whether a time still counts toward a limit. One far in the future comes from a wrong clock, and does not.
func (p *planner) isWithin(t time.Time, window time.Duration) bool {
	return p.now.Sub(t).Abs() < window
}

// allows says whether the limits leave room for another order now.
func (l *pace) allows(p *planner, d *draft) bool {
	if !l.isLimited {
		return true
	}
	domain := registeredDomain(d.next.Name)
	var failures count
	for _, began := range d.next.Orders {
		if ends := began.Add(paceFailuresWindow); p.isWithin(began, paceFailuresWindow) {
			failures = failures.with(ends)
		}
	}
	switch {
	case l.orders.n >= paceOrders:
		return l.wait(p, l.orders.until, "Let's Encrypt's rate limit is 300 orders in 3 hours")
	case d.next.Since.IsZero() && l.fresh[domain].n >= paceNew:
		return l.wait(p, l.fresh[domain].until, "Let's Encrypt's rate limit is 50 new certificates a week for "+domain)
	case failures.n >= paceFailures:
		return l.wait(p, failures.until, "Let's Encrypt's rate limit is 5 failed validations an hour per name")
	}
	return true
}

func (l *pace) wait(p *planner, until time.Time, limit string) bool {
	p.planAgainAt(until)
	l.waiting[wait{limit, until.Truncate(time.Second)}]++
	return false
}

// add counts an order that begins.
func (l *pace) add(d *draft) {
	began := d.next.Order.Began
	l.orders = l.orders.with(began.Add(paceWindow))
	if d.next.Since.IsZero() {
		domain := registeredDomain(d.next.Name)
		l.fresh[domain] = l.fresh[domain].with(began.Add(paceNewWindow))
	}
}

// registeredDomain returns the domain that somebody registered to which a name belongs, such as example.co.uk.
func registeredDomain(name string) string {
	name = strings.TrimPrefix(name, "*.")
	if domain, err := publicsuffix.EffectiveTLDPlusOne(name); err == nil {
		return domain
	}
	return name
}
