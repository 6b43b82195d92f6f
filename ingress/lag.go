package ingress

import (
	"time"

	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory"
)

// After an assignment, DigitalOcean's API first shows the previous holder, and then may respond with 404 for the address. Neither is a
// reason for an alarm during assignLag, and neither may delay the next failover.

const (
	// assignLag is how long reads may be wrong after an assignment. DigitalOcean's Terraform provider waits as long.
	assignLag = 90 * time.Second
	// promptRetry bounds the pause before an assign is repeated that got a 404 during that time, or that clients wait for.
	promptRetry = 2 * time.Second
)

// acceptance is the last assign of an address that the cloud accepted.
type acceptance struct {
	droplet int64
	at      time.Time
	// unconfirmedSince is when the first one was accepted since the address last had a confirmed holder, or zero.
	unconfirmedSince time.Time
	trail            trail
}

func (a *acceptance) record(droplet int64, at time.Time) {
	a.droplet = droplet
	a.at = at
	a.unconfirmedSince = timing.Sooner(a.unconfirmedSince, at)
}

// isRecent reports whether reads may still be wrong.
func (a acceptance) isRecent(now time.Time) bool { return now.Before(a.at.Add(assignLag)) }

// isAwaited reports whether it is still normal that no read has confirmed the assignment to a droplet.
func (a acceptance) isAwaited(droplet int64, now time.Time) bool {
	return a.droplet == droplet && now.Before(a.unconfirmedSince.Add(assignLag))
}

// contradicts reports whether a read that shows a droplet may be outdated, because the address was just assigned to another one.
func (a acceptance) contradicts(droplet int64, now time.Time) bool {
	isLastElsewhere := a.isRecent(now) && a.droplet != 0 && a.droplet != droplet
	return isLastElsewhere || a.trail.mayHaveLeft(droplet, now)
}

// inheritMoves assumes that the previous leader has made the stored moves, and as late as it can have.
func (f *Facts) inheritMoves(s *inventory.State, now time.Time) {
	for at, a := range s.Assignments.All() {
		if a.From == "" {
			continue
		}
		ip := f.addresses[at]
		ip.accepted.record(a.Droplet, timing.Sooner(a.Verified, now))
		ip.accepted.trail = inheritedTrail(s, a, now)
		f.addresses[at] = ip
	}
}

// isLagging reports whether only the API's usual lag keeps the move in progress from being confirmed.
func (p *addressPlanner) isLagging(q *plan) bool {
	tried := q.ip.tried
	last := q.ip.accepted
	switch {
	case last.contradicts(tried.droplet, p.now) && q.isAt(tried.droplet): // the read may be right
		return true
	case tried.outcome == notFound:
		return last.isRecent(p.now)
	}
	return tried.outcome == accepted && last.isAwaited(tried.droplet, p.now)
}

// showsPreviousHolder reports whether the last read has gone back to the previous holder shortly after a move was confirmed.
func (p *addressPlanner) showsPreviousHolder(q *plan) bool {
	a := q.was
	shown := q.ip.seen.droplet
	if a == nil || shown == 0 || shown == a.Droplet {
		return false
	}
	isRequestedAgain := a.Want == a.Node
	if isRequestedAgain || p.now.Sub(a.Verified).Abs() >= assignLag {
		return false
	}

	if a.From == "" { // only an operator takes an address from outside the cluster
		return isRequested(a) && p.nodes.isOutside(shown)
	}
	member := p.State.Members.Get(a.From)
	isItsDroplet := member != nil && member.Droplet == shown
	return isItsDroplet || p.nodes.nodeOfDroplet(shown) == a.From
}

// repeatAssign assigns an address once more for each read that shows the previous holder, because someone may really have moved it back.
// That changes nothing if the read is outdated. An address outside the cluster is left alone.
func (p *addressPlanner) repeatAssign(q *plan) {
	isNewRead := q.ip.seen.sent.After(q.ip.tried.ended)
	if !isNewRead || q.ip.seen.locked {
		return
	}
	if q.was.From != "" && !p.isPaused() {
		p.assignAddress(q)
	}
}

// needsList reports whether a get has responded with 404 since the last list, which only another list can explain.
func (p *addressPlanner) needsList() bool {
	for _, q := range p.plans {
		isKnownMissing := q.ip.seen.missing && q.ip.seen.sure
		if q.ip.notFound.After(p.Facts.listTried) && !isKnownMissing {
			return true
		}
	}
	return false
}
