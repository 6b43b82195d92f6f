package ingress

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/control"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/eligibility"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory"
)

// evacuate moves an address away from a holder that is not to have it any more.
func (p *addressPlanner) evacuate(q *plan) {
	a := q.assignment()
	if a == nil || a.Node == "" || q.next != nil && q.next.Since.Equal(p.now) || p.yieldAddress(q) {
		return
	}
	defer p.locateBeforeMove(q, *q)
	st := p.nodes.holderStatusFor(q, a.Node)
	words := q.refusal()
	switch late := p.lateNode(q); {
	case late != "":
		p.setNode(q, late, "the delayed assignment completed", false)
	case p.isMoveObsolete(q):
		p.adopt(q, a.From)
		q.next.From = ""
	case st.MustLeave() && !q.isForced(a.Node, st):
		p.moveFromLostNode(q, st)
	case words != "":
		p.moveFromRefusedNode(q, words)
	case st.node != nil && st.node.Droplet != 0 && st.node.Droplet != a.Droplet:
		// A new machine under its old name.
		if p.isPaused() {
			p.reportStays(q, fmt.Sprintf("%s is now droplet %d", a.Node, st.node.Droplet), whyPaused).Fix = inventory.ResumeFix("")
			return
		}
		p.setNode(q, a.Node, fmt.Sprintf("%s is now droplet %d", a.Node, st.node.Droplet), false)
	}
}

// isMoveObsolete reports whether an automatic move has failed so far, and the holder no longer needs to give up the address.
func (p *addressPlanner) isMoveObsolete(q *plan) bool {
	a := q.assignment()
	if isRequested(a) || !a.Verified.IsZero() {
		return false
	}
	if !q.hasMoveFailed() || p.isLagging(q) {
		return false
	}

	holder := p.nodes.nodeOfDroplet(q.ip.seen.droplet)
	if holder != a.From || holder == a.Node {
		return false
	}
	return p.canKeep(q, holder) && p.nodes.holderStatusFor(q, holder).isSettled()
}

// hasMoveFailed reports whether the last assign failed, and a later read showed no action in progress.
func (q *plan) hasMoveFailed() bool {
	isAtRest := q.isFresh() && q.ip.seen.sure && !q.ip.seen.locked && !q.ip.calling
	if !isAtRest || q.ip.tried.count == 0 || q.ip.tried.droplet != q.assignment().Droplet {
		return false
	}
	return q.ip.tried.outcome != accepted || q.refusal() != ""
}

// lateNode is the fit node at which an address arrived once another one was to get
// it because that took too long; empty is none. Moving it on would cut its clients
// off once more.
func (p *addressPlanner) lateNode(q *plan) string {
	seen := q.ip.seen
	name := p.nodes.nodeOfDroplet(seen.droplet)
	if _, gaveUp := q.ip.refused[name]; !gaveUp || !q.assignment().Verified.IsZero() || name == q.assignment().Node || !q.isFresh() ||
		!seen.sure || q.ip.calling ||
		p.isPaused() || p.obstacle(q, name) != "" {
		return ""
	}
	// The cloud has accepted the next move, so the read may only be catching up.
	if q.ip.accepted.contradicts(seen.droplet, p.now) && q.refusal() == "" {
		return ""
	}
	return name
}

// moveFromLostNode finds a new holder for an address whose holder is lost.
func (p *addressPlanner) moveFromLostNode(q *plan, st nodeStatus) {
	a := q.assignment()
	to, why := p.chooseNode(q, a.Node)
	if why != "" && !st.IsLastResort() && !st.isDrained() {
		if last := p.lastResort(q, a.Node); last != "" {
			to, why = last, ""
		}
	}
	fix := p.nodes.fixForNoHolder(q)
	if why == "" && p.isPaused() {
		why, fix = whyPaused, inventory.ResumeFix("")
	}
	if why != "" {
		p.reportStays(q, st.Reason, why).Fix = fix
		return
	}
	asked := st.isDrained()
	if moves := p.recentMoves(a.Moves); !asked && len(moves) > 0 {
		last := moves[len(moves)-1]
		holdDown := time.Duration(p.State.Settings.Ingress.WithDefaults().HoldDown)
		if until := last.Add(control.Backoff(len(moves), holdDown, holdDownMax)); !p.waitUntil(until) {
			p.reportStays(q, st.Reason, fmt.Sprintf("it moved %d times recently, so failover is suspended until %s", len(moves),
				until.UTC().Format(time.RFC3339)))
			return
		}
	}
	isFailover := !asked && st.Cause != eligibility.Outranked // only those delay the next one
	p.setNode(q, to, st.Reason, isFailover)
}

// lastResort returns a node that serves clients although it is not eligible; empty if there is none. That is
// better than a holder that serves nobody.
func (p *addressPlanner) lastResort(q *plan, not string) string {
	for _, name := range p.nodes.order {
		st := p.nodes.holderStatusFor(q, name)
		if name == not || !st.IsLastResort() {
			continue
		}
		if r, isRefused := q.ip.refused[name]; isRefused && !p.waitUntil(r.at.Add(p.refusalLasts(q, r))) {
			continue
		}
		isOtherDroplet := st.node.Droplet != 0 && !p.nodes.sameDroplet(name, not)
		if isOtherDroplet && p.otherAddressOf(q, name, st.node.Droplet) == "" {
			return name
		}
	}
	return ""
}

func (p *addressPlanner) reportStays(q *plan, though, why string) *inventory.Condition {
	a := q.assignment()
	return p.addressCondition(q.address, "stays", condition.IngressStays, a.Node,
		fmt.Sprintf("%s stays on %s although %s: %s", q.address, a.Node, though, why))
}

// moveFromRefusedNode finds another node for an address that the cloud refuses the one it
// is meant for. If there is none, the call is tried again.
func (p *addressPlanner) moveFromRefusedNode(q *plan, words string) {
	a := q.assignment()
	if p.isPaused() {
		return
	}
	areClientsServed := p.isServing(q) || p.canKeep(q, p.nodes.nodeOfDroplet(q.ip.seen.droplet))
	if p.isLagging(q) && areClientsServed {
		return
	}
	node := a.Node
	if p.acceptExchange(q, words) {
		return
	}
	to := p.nodeAfterRefusal(q)
	if to == "" {
		p.recordFailure(q, words)
		return
	}
	q.edit().Error = words
	if words == notShown {
		p.setNode(q, to, fmt.Sprintf("DigitalOcean does not show the assignment to %s after %s", node, giveUpAfter), false)
		return
	}
	p.setNode(q, to, fmt.Sprintf("DigitalOcean rejected the assignment to %s: %s", node, words), false)
	p.event(q, condition.IngressRefused, node, fmt.Sprintf("DigitalOcean rejected assigning %s to %s: %s", q.address, node, words))
}

// nodeAfterRefusal returns the node that gets an address in place of the rejected one, or "" to keep trying that one.
func (p *addressPlanner) nodeAfterRefusal(q *plan) string {
	a := q.assignment()
	holder := p.nodes.nodeOfDroplet(q.ip.seen.droplet)
	// The operator asked for one node. A move to a third one would cut the holder's connections for nothing.
	if a.Reason == reasonNamedNode && p.canKeep(q, holder) {
		if q.ip.seen.locked { // the move may still complete
			return ""
		}
		return holder
	}

	to, why := p.chooseNode(q, a.Node, a.From) // it was to leave that one
	if why != "" {
		to, _ = p.chooseNode(q, a.Node)
	}
	return to
}

// acceptExchange takes two addresses as they are that each stand at the node of the other:
// neither droplet could take the one meant for it while it holds the other.
func (p *addressPlanner) acceptExchange(q *plan, words string) bool {
	a := q.assignment()
	there := p.nodes.nodeOfDroplet(q.ip.seen.droplet)
	if there == "" || !p.nodes.holderStatusFor(q, there).MayTake() {
		return false
	}
	for _, other := range p.sorted() {
		if other == q || other.node() != there || !sameFamily(q.address, other.address) || other.next != nil || q.next != nil ||
			!other.isAt(a.Droplet) || p.unread["ip/"+other.address.String()] {
			continue
		}
		node := a.Node
		reason := fmt.Sprintf("%s and %s were swapped at DigitalOcean, which rejected swapping them back: %s", q.address, other.address, words)
		p.setNode(q, there, reason, false)
		p.setNode(other, node, reason, false)
		q.with, other.with = other, q
		return true
	}
	return false
}

// assignNode finds a holder for an address that has none.
func (p *addressPlanner) assignNode(q *plan) {
	a := q.assignment()
	if a != nil && a.Node != "" || q.isUnassigned() && p.adoptOrLeave(q) {
		return
	}
	to, why := p.chooseNode(q)
	fix := p.nodes.fixForNoHolder(q)
	if why == "" && p.isPaused() {
		why, fix = whyPaused, inventory.ResumeFix("")
	}
	if why != "" {
		p.addressCondition(q.address, "stays", condition.IngressStays, "", fmt.Sprintf("%s has no node: %s", q.address, why)).Fix = fix
		return
	}
	reason := "first assignment"
	if a != nil && a.Reason != "" {
		reason = a.Reason
	}
	p.setNode(q, to, reason, false)
}

// adoptOrLeave says that an address which this cluster has never assigned, or has
// yielded, is left where it is for now. One that is at a fit node stays with it. One
// at a droplet outside the cluster may serve others' clients, such as those of a
// cluster with the same configuration: it comes only when an operator asks for it.
func (p *addressPlanner) adoptOrLeave(q *plan) bool {
	seen := q.ip.seen
	switch {
	case seen.sent.IsZero():
		if (!p.Facts.listed.IsZero() || p.Facts.listFailures > 0) && !q.ip.calling {
			p.getAddress(q)
		}
		return true
	case q.ip.calling:
		return true
	case seen.missing:
		p.reportMissing(q)
		return true
	case seen.droplet == 0 && seen.locked: // it may be moving between another cluster's nodes
		p.getAddress(q)
		return true
	case seen.droplet == 0:
		return false
	}
	name := p.nodes.nodeOfDroplet(seen.droplet)
	switch {
	case p.nodes.isOutside(seen.droplet):
		p.reportForeign(q)
	case p.canKeep(q, name):
		p.adopt(q, name)
	default:
		return false
	}
	return true
}

// canKeep says whether the node at which an address was seen may stay its holder.
func (p *addressPlanner) canKeep(q *plan, name string) bool {
	return name != "" && !p.nodes.holderStatus(name).MustLeave() && p.otherAddressOf(q, name, q.ip.seen.droplet) == ""
}

// adopt puts the node at which an address was seen on record as its holder.
func (p *addressPlanner) adopt(q *plan, name string) {
	n := q.edit()
	n.Node, n.Droplet, n.Since, n.Reason, n.Verified = name, q.ip.seen.droplet, p.now, "it was already assigned there", time.Time{}
	p.event(q, condition.IngressAdopted, name, fmt.Sprintf("%s is already assigned to %s", q.address, name))
}

// reportForeign reports that a droplet which is no node holds an address, unless it is
// reported already why the address does not move as asked.
func (p *addressPlanner) reportForeign(q *plan) {
	if a := q.assignment(); a != nil && a.Want != "" {
		return
	}
	p.addressCondition(q.address, "foreign", inventory.EventForeignReservedIP, "",
		fmt.Sprintf("%s is assigned to droplet %d, which is not a node of this cluster", q.address, q.ip.seen.droplet)).Fix =
		fmt.Sprintf("to move it to this cluster, run `doproxy failover %s`; if it belongs there, remove it from ingress.reserved_ips", q.address)
}

func (p *addressPlanner) reportMissing(q *plan) {
	p.addressCondition(q.address, "missing", condition.IngressMissing, "",
		fmt.Sprintf("the account has no reserved IP %s", q.address)).Fix = "create it at DigitalOcean, or remove it from ingress.reserved_ips"
}

func (p *addressPlanner) reportFailing(q *plan, words string) {
	if p.isLagging(q) {
		return
	}
	p.addressCondition(q.address, "failing", condition.IngressFailing, q.assignment().Node,
		fmt.Sprintf("%s cannot be assigned to %s (will retry): %s", q.address, q.assignment().Node, words))
}

// recordFailure reports why an address is not where it is to be, and puts it on record.
func (p *addressPlanner) recordFailure(q *plan, words string) {
	if p.isLagging(q) {
		return
	}
	a := q.assignment()
	p.reportFailing(q, words)
	if a.Error != words {
		q.edit().Error = words
		if q.ip.tried.outcome == refused {
			p.event(q, condition.IngressRefused, a.Node, fmt.Sprintf("DigitalOcean rejected assigning %s to %s: %s", q.address, a.Node, words))
		}
	}
}

// ensureAssigned brings an address to the holder on record, and makes sure that it is
// there.
func (p *addressPlanner) ensureAssigned(q *plan) {
	a := q.was
	if a != nil && q.next == nil && a.Verified.IsZero() && q.ip.tried.droplet == a.Droplet && q.ip.tried.count > 1 && a.Error != "" {
		p.reportFailing(q, a.Error) // until the attempt under way has ended otherwise
	}
	if a == nil || a.Node == "" || a.Droplet == 0 || q.ip.calling ||
		q.next != nil && (q.next.Droplet != a.Droplet || q.next.Node != a.Node) {
		return // it is not on record yet, or will be elsewhere
	}
	seen := q.ip.seen
	differs := q.isFresh() && (seen.missing || seen.droplet != a.Droplet)
	mayHaveLeft := a.Verified.IsZero() && q.ip.accepted.contradicts(a.Droplet, p.now)
	switch {
	case q.isFresh() && !differs && !mayHaveLeft:
		if a.Verified.IsZero() || a.Error != "" {
			p.confirmAddress(q)
		}
	case q.isStale:
		p.repeatAssign(q)
	case !a.Verified.IsZero():
		if differs {
			p.repairAddress(q)
		} // if nothing is known, the next list shows it
	case q.ip.tried.count == 0 || q.ip.tried.droplet != a.Droplet:
		p.beginAssign(q)
	case !q.isFresh():
		p.getAddress(q)
	default:
		p.retryAssign(q)
	}
}

// beginAssign sends the first assign of a move, unless both a list and a get lack the address.
func (p *addressPlanner) beginAssign(q *plan) {
	if seen := q.ip.seen; q.isFresh() && seen.missing && seen.sure {
		p.reportMissing(q)
		return
	}
	p.assignAddress(q)
}

// confirmAddress records that the cloud shows the address at its holder.
func (p *addressPlanner) confirmAddress(q *plan) {
	if !q.ip.seen.sure {
		p.getAddress(q)
		return
	}
	a := q.edit()
	a.Error = ""
	if a.Verified.IsZero() {
		a.Verified = p.now
		p.event(q, condition.IngressVerified, a.Node, fmt.Sprintf("%s is assigned to %s", q.address, a.Node))
	}
}

// repairAddress deals with an address that is not at the holder on record. One that somebody else unassigned, or moved within the
// cluster, is assigned again by the next pass. If this leader has seen no such move, the record may be that of an old copy of the store:
// the clients of a node stay with it.
func (p *addressPlanner) repairAddress(q *plan) {
	a, seen := q.was, q.ip.seen
	where := fmt.Sprintf("on droplet %d", seen.droplet)
	name := p.nodes.nodeOfDroplet(seen.droplet)
	if name != "" {
		where = "on " + name
	} else if seen.droplet == 0 {
		where = "unassigned"
	}
	switch {
	case !seen.sure:
		p.getAddress(q)
	case seen.missing:
		p.reportMissing(q)
	case seen.locked: // an action on it is under way
		p.getAddress(q)
	case !q.ip.hasStrayed && p.canKeep(q, name):
		p.adopt(q, name)
	case p.isPaused():
		p.addressCondition(q.address, "differs", condition.IngressDiffers, a.Node, fmt.Sprintf("%s is %s instead of on %s, and %s",
			q.address, where, a.Node, whyPaused)).Fix = inventory.ResumeFix("")
	case p.nodes.holderStatus(a.Node).MustLeave(), p.State.Nodes.Get(a.Node) == nil:
		// Nowhere better is known. A node that has yet to report may be dead.
	default:
		n := q.edit()
		n.Verified, n.Error = time.Time{}, "it was "+where
		p.event(q, condition.IngressRepaired, a.Node, fmt.Sprintf("%s was %s instead of on %s: reassigning it", q.address, where, a.Node))
	}
}

// retryAssign goes on after an assign that the cloud does not show as done.
func (p *addressPlanner) retryAssign(q *plan) {
	tried, seen := q.ip.tried, q.ip.seen
	// An outdated read of the target cannot show whether the assign has failed, so clients do not wait for one that can.
	isBlind := q.isAt(tried.droplet) && p.areClientsWaiting(q)
	isAwaited := tried.outcome == accepted && p.now.Before(tried.ended.Add(p.Settings.VerifyFor))
	switch {
	case seen.missing:
		p.reportMissing(q)
		return
	case seen.locked, isAwaited && !isBlind:
		p.getAddress(q)
		return
	}
	words := cmp.Or(tried.message, notShown)
	if q.refusal() == "" && (tried.count > 1 || tried.outcome == refused || tried.outcome == failed) {
		p.recordFailure(q, words)
	}
	if p.waitUntil(tried.ended.Add(p.retryPause(q))) {
		p.assignAddress(q)
	}
}

// retryPause returns how long after an assign it is repeated.
func (p *addressPlanner) retryPause(q *plan) time.Duration {
	tried := q.ip.tried
	pause := p.Settings.backoff(tried.count)
	switch {
	case p.areClientsWaiting(q), tried.outcome == notFound && p.isLagging(q):
		return min(pause, promptRetry)
	case tried.outcome == occupied, tried.outcome == unknown, tried.outcome == notFound:
		return min(pause, busyRetry)
	}
	return pause
}

// areClientsWaiting reports whether a recent failover is not known to have restored service. The time limit keeps a long outage of the
// API from using up the rate limit.
func (p *addressPlanner) areClientsWaiting(q *plan) bool {
	moves := q.assignment().Moves
	if len(moves) == 0 || p.isServing(q) {
		return false
	}
	return p.now.Sub(moves[len(moves)-1]).Abs() < assignLag
}

func (p *addressPlanner) assignAddress(q *plan) {
	a := q.was
	if p.isPaused() {
		p.addressCondition(q.address, "differs", condition.IngressDiffers, a.Node,
			fmt.Sprintf("%s needs to move to %s, but %s", q.address, a.Node, whyPaused)).Fix = inventory.ResumeFix("")
		return
	}
	if p.spendCall(cloud.Failover) {
		p.out.Assigns = append(p.out.Assigns, Assign{q.address, a.Node, a.Droplet})
	}
}

// getAddress asks for the address, later and later.
func (p *addressPlanner) getAddress(q *plan) {
	if slices.Contains(p.out.Gets, q.address) {
		return
	}
	ip := q.ip
	var next time.Time
	switch {
	case ip.getTried.IsZero():
	case ip.getFailures > 0:
		next = ip.getTried.Add(p.Settings.backoff(ip.getFailures))
		if ip.tried.count > 0 { // the next assign of a move waits for this read
			next = timing.Sooner(next, ip.getTried.Add(longestReadPause))
		}
		if ip.getFailures > 2 {
			p.addressCondition(q.address, "unseen", condition.IngressFailing, "",
				fmt.Sprintf("cannot get the assignment of %s from DigitalOcean: %s", q.address, ip.getError))
		}
	case !ip.notFound.IsZero():
		next = p.nextRead(ip, ip.getTried)
	case ip.seen.sure && !ip.seen.sent.Before(ip.getTried):
		next = p.nextRead(ip, ip.seen.sent)
	}
	if p.waitUntil(next) && p.spendCall(cloud.Failover) {
		p.out.Gets = append(p.out.Gets, q.address)
	}
}

// nextRead returns when to read an address again. One read is due just when the move may be given up.
func (p *addressPlanner) nextRead(ip address, last time.Time) time.Time {
	next := last.Add(control.Backoff(ip.gets, p.Settings.VerifyEvery, longestReadPause))
	if end := ip.tried.began.Add(giveUpAfter); last.Before(end) && end.Before(next) {
		return end
	}
	return next
}
