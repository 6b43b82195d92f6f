package certificates

import (
	"crypto/x509"
	"fmt"
	"time"

	"github.com/doproxy/doproxy/control"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
)

// stepOf returns the next step of a record with an order.
func stepOf(c *inventory.SiteCertificate) Step {
	switch {
	case c.Order.URL == "":
		return StepOrder
	case c.Name[0] != '*' && !c.Order.ByDNS:
		return StepFinish
	case c.Record == nil:
		return StepProof
	case c.Record.ID == 0:
		return StepPublish
	}
	return StepFinish
}

// planOrder goes on with the order of a name.
func (p *planner) planOrder(d *draft, isWanted bool) {
	order := *d.next.Order
	if !isWanted || order.Directory != p.directory && order.Directory != p.Staging[p.directory] {
		d.next.Order, d.changed = nil, true
		return
	}
	step := stepOf(&d.next)
	switch a := d.f.answerTo(step, order.Began); {
	case order.Directory != p.directory && (a != nil && a.refused != nil || a == nil && p.isRehearsalOver(d)):
		p.abandonRehearsal(d, a)
	case a != nil && a.refused != nil:
		p.fail(d, a.refused)
	case a != nil:
		p.takeAnswer(d, a)
	case p.now.Sub(order.Began) > orderLife:
		p.fail(d, &RefusedError{Message: "the order took longer than a day: " + d.f.err})
	case p.isAliasContended(step, &d.next): // the end of the other call has this planned again
	case !d.f.busy && p.isReady && p.isRegistered(order.Directory) && p.waitUntil(d.f.until) && !(step == StepPublish && p.IsThrottled):
		p.out.Calls = append(p.out.Calls, Call{Step: step, Name: d.next.Name, Directory: order.Directory, About: d.was})
	}
}

// takeAnswer puts on record what a step has brought.
func (p *planner) takeAnswer(d *draft, a *answer) {
	d.changed = true
	order := *d.next.Order
	switch a.step {
	case StepOrder:
		order.URL = a.url
		d.next.Order = &order
	case StepProof, StepPublish:
		record := a.record
		d.next.Record = &record
	case StepFinish:
		p.finishOrder(d, a)
	}
}

// finishOrder ends an order that has brought a certificate.
func (p *planner) finishOrder(d *draft, a *answer) {
	order := d.next.Order
	if order.Directory != p.directory { // nobody trusts this one: it shows that the next order can succeed
		d.next.Order, d.next.Rehearsed, d.next.RetryAt = nil, true, time.Time{}
		return
	}
	if wrong := p.checkIssued(d.next.Name, a.issued); wrong != "" {
		p.fail(d, &RefusedError{Message: wrong})
		return
	}
	kind, verb := condition.HTTPSRenewed, "has a renewed certificate from "
	if d.next.Chain == "" {
		kind, verb = condition.HTTPSIssued, "has a certificate from "
		d.next.Since = p.now
	}
	p.last++
	next := &d.next
	next.Chain, next.Key, next.Number, next.Directory = a.issued.Chain, order.Key, p.last, order.Directory
	if next.First == 0 || !next.IsServed {
		next.First = p.last
	}
	next.Issued, next.Starts, next.Ends = p.now, a.issued.Starts, a.issued.Ends
	next.RenewAt = renewAt(next, a.issued.Window)
	next.Order = nil
	next.ClearFailures()
	d.Events = append(d.Events, event(kind, next.Name,
		fmt.Sprintf("%s %s%s, valid until %s", next.Name, verb, AuthorityName(next.Directory), next.Ends.Format(time.DateTime+" MST"))))
}

// checkIssued says what is wrong with a certificate that an authority issued for a name.
func (p *planner) checkIssued(name string, c Issued) string {
	leaf, err := leafOf(c.Chain)
	switch {
	case err != nil:
		return "the issued certificate cannot be read: " + err.Error()
	case !hasName(leaf, name):
		return "the issued certificate is for other names"
	case !p.now.Before(c.Ends):
		return "the issued certificate expired on " + c.Ends.Format(time.DateTime+" MST") + ": check this machine's clock"
	}
	return ""
}

func hasName(leaf *x509.Certificate, name string) bool {
	for _, n := range leaf.DNSNames {
		if inventory.CanonicalHost(n) == name {
			return true
		}
	}
	return false
}

// fail ends an order that the authority has refused.
func (p *planner) fail(d *draft, why *RefusedError) {
	next := &d.next
	directory := next.Order.Directory
	next.Order, next.Reason, d.changed = nil, why.Message, true
	next.OrderedFrom = p.directory
	next.IsRateLimited = why.Limited
	wait := why.RetryAfter
	if !why.Limited { // a limit says nothing of the name
		next.Failures++
		next.Rehearsed = false
		wait = max(wait, p.failureWait(next))
	} else if wait == 0 {
		wait = time.Hour
	}
	next.FailedAt, next.RetryAt = p.now, p.now.Add(wait)
	d.Events = append(d.Events, event(condition.HTTPSRefused, next.Name, refusal(next.Name, directory, why.Message)))
}

// failureWait returns the time from a failed order to the next. It is shorter for a certificate that expires soon.
func (p *planner) failureWait(c *inventory.SiteCertificate) time.Duration {
	wait := control.Backoff(c.Failures, shortestWait, longestWait)
	if left := c.Ends.Sub(p.now) / 8; c.Chain != "" && left > 0 {
		wait = min(wait, max(left, shortestWait))
	}
	return wait
}

func refusal(name, directory, words string) string {
	return fmt.Sprintf("%s did not issue a certificate for %s: %s", AuthorityName(directory), name, words)
}

// cleanRecord deletes the DNS record of an order that has ended.
func (p *planner) cleanRecord(d *draft) {
	if d.f.answerTo(StepClean, d.next.Issued) != nil {
		d.next.Record, d.changed = nil, true
		return
	}
	if p.isAliasContended(StepClean, &d.next) {
		return
	}
	if !d.f.busy && p.State.Pause == nil && !p.IsThrottled && p.waitUntil(d.f.until) {
		p.out.Calls = append(p.out.Calls, Call{Step: StepClean, Name: d.next.Name, About: d.was})
	}
}

// event returns one about a name.
func event(kind inventory.EventType, host, message string) inventory.Event {
	return inventory.Event{Type: kind, Message: message, Parameters: map[string]string{condition.ParameterHost: host}}
}
