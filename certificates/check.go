package certificates

import (
	"cmp"
	"strings"
	"time"
)

const (
	// checkInterval is the longest time between two checks of what a renewal needs.
	checkInterval = time.Hour
	// firstChecks is the time over which a new leader spreads them. It is less than the time for which its predecessor's conditions stay.
	firstChecks = 30 * time.Second
)

// checkRenewals finds out, long before certificates are due, whether they can be renewed: the CA must accept the account, and each name
// must resolve to the load balancers. Half of the slots are left to orders.
func (p *planner) checkRenewals() {
	if !p.isReady || len(p.current) == 0 {
		return
	}
	shortest := checkInterval
	for _, d := range p.current {
		interval := min(checkInterval, max(d.next.Ends.Sub(d.next.Starts)/24, firstChecks))
		shortest = min(shortest, interval)
		next := d.f.located.Add(interval)
		switch {
		case d.f.elsewhere != "":
			next = d.f.until
		case d.f.located.IsZero():
			next = p.f.Term.Add(spread(d.next.Name, firstChecks))
		}
		isThrottled := p.IsThrottled && strings.HasPrefix(d.next.Name, "*.")
		if !d.f.busy && !d.isInquiring && !isThrottled && p.slots > atOnce/2 && p.waitUntil(next) && p.waitUntil(d.f.until) {
			p.slots--
			p.out.Calls = append(p.out.Calls, Call{Step: StepLocate, Name: d.next.Name, Port: p.httpPort(), Own: p.ownAddresses()})
		}
	}
	r := cmp.Or(p.f.registered[p.directory], &registration{})
	if p.isRegistered(p.directory) && (r.n > 0 || p.waitUntil(r.checked.Add(shortest))) {
		p.register(p.directory, r)
	}
}

// checkAgain has the next plan repeat the checks that succeeded.
func (f *Facts) checkAgain() {
	for _, n := range f.names {
		if n.elsewhere == "" {
			n.located = f.Term.Add(-checkInterval)
		}
	}
	for _, r := range f.registered {
		r.checked = time.Time{}
	}
}
