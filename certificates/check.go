package certificates

import (
	"cmp"
	"slices"
	"time"

	"github.com/doproxy/doproxy/control"
	"github.com/doproxy/doproxy/inventory"
)

const (
	// checkInterval is the longest time between two checks of what a renewal needs.
	checkInterval = time.Hour
	// firstChecks is the time over which a new leader spreads them. It is less than the time for which its predecessor's conditions stay.
	firstChecks = 30 * time.Second
)

// checkRenewals finds out, long before certificates are due, whether they can be renewed: the CA must accept the account, and each name
// must resolve to the load balancers. The checks use up to half of the slots, if orders have left them.
func (p *planner) checkRenewals() {
	if !p.isReady {
		return
	}
	if len(p.current) == 0 {
		if r := p.f.registered[p.directory]; r != nil && r.n > 0 && p.usesCA() { // only a success ends its condition
			p.register(p.directory, r)
		}
		return
	}
	for _, d := range p.current {
		if d.f.isCheckingOverHTTP() {
			p.slots--
		}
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
		isThrottled := p.IsThrottled && p.https.UsesDNSChallenge(d.next.Name)
		if !d.f.busy && !d.isInquiring && !isThrottled && p.slots > atOnce/2 && p.waitUntil(next) && p.waitUntil(d.f.until) {
			p.slots--
			p.out.Calls = append(p.out.Calls, Call{Step: StepLocate, Name: d.next.Name, Port: p.httpPort(), Own: p.ownAddresses(), isRoutine: true})
		}
	}
	r := cmp.Or(p.f.registered[p.directory], &registration{})
	if p.isRegistered(p.directory) && (r.n > 0 || p.waitUntil(r.checked.Add(shortest))) {
		p.register(p.directory, r)
	}
}

// usesCA reports whether the settings allow orders.
func (p *planner) usesCA() bool {
	https := p.State.Settings.Ingress.HTTPS
	return https != nil && !https.CustomOnly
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
	for host, l := range f.lookups {
		l.due = time.Time{}
		f.lookups[host] = l
	}
}

// verifyTime is how long a verify waits for the checks. With many names, later ones become conditions after it.
const verifyTime = 8 * time.Second

// observeVerify notes a verify that waits for the checks. It gets no grace period for a name that has had a certificate.
func (f *Facts) observeVerify(s *inventory.State, now time.Time) {
	if f.verified == f.answered {
		return
	}
	if s.Report != nil && s.Report.Verified >= f.verified { // by the previous leader
		f.answered = f.verified
		return
	}
	if f.verifying != f.verified {
		f.verifying, f.verifyBy = f.verified, now.Add(verifyTime)
	}
	for name, n := range f.names {
		if c := s.SiteCertificates.Get(name); c != nil && c.Chain != "" && n.elsewhere != "" && now.Sub(n.elsewhereSince) < elsewhereGrace {
			n.elsewhereSince = now.Add(-elsewhereGrace)
		}
	}
}

// answerVerify returns the id of the last verify whose checks are done.
func (f *Facts) answerVerify(plan *control.Plan, calls []Call, now time.Time) string {
	isChecking := slices.ContainsFunc(calls, func(c Call) bool {
		return c.Step == StepLocate || c.Step == StepRegister || c.Step == stepResolve
	})
	isChecking = isChecking || f.countRunningLookups() > 0
	for _, n := range f.names {
		isChecking = isChecking || n.isChecking()
	}
	for _, r := range f.registered {
		isChecking = isChecking || r.busy
	}
	if f.answered == f.verified || !isChecking || !now.Before(f.verifyBy) {
		f.answered = f.verified
	} else if plan.Next.IsZero() || f.verifyBy.Before(plan.Next) {
		plan.Next = f.verifyBy
	}
	return f.answered
}
