package ingress

import (
	"fmt"
	"time"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/internal/model/eligibility"
)

// Two clusters may have the same reserved IP in their settings, after a restore or a rebuild. They never fight over it: the one that loses
// the address forgets its holder, and then treats it like one that it has never assigned.

const (
	// sightingLife is how old the last sighting of an address may be when a failover begins.
	sightingLife = 3 * time.Second
	// sightingWait is how long a failover waits for a list, from when that was sent.
	sightingWait = time.Second
)

// isOutside reports whether a droplet is not one of the cluster's load balancers, alive or dead.
func (v *nodeView) isOutside(droplet int64) bool {
	if droplet == 0 || v.nodeOfDroplet(droplet) != "" {
		return false
	}
	for m := range v.state.Members.Values() {
		if m.Droplet == droplet {
			return false
		}
	}
	if v.state.Machines != nil {
		for _, m := range v.state.Machines.ByName {
			if m.Droplet == droplet {
				return false
			}
		}
	}
	return true
}

// yieldAddress reports whether someone else has moved an address to a droplet outside the cluster, and then removes its holder from the
// record. A move in progress is completed instead: it may be an operator's request to take the address from that droplet.
func (p *addressPlanner) yieldAddress(q *plan) bool {
	a, seen := q.assignment(), q.ip.seen
	hasLeftHolder := !a.Verified.IsZero() && q.isFresh() && seen.droplet != a.Droplet
	if !hasLeftHolder || !p.nodes.isOutside(seen.droplet) {
		return false
	}
	if !seen.sure || seen.locked {
		return true // repairAddress reads it again
	}

	next := q.edit()
	next.Reason = fmt.Sprintf("it was moved from %s to droplet %d, outside the cluster", next.Node, seen.droplet)
	next.Since = p.now
	next.Node, next.Droplet, next.From = "", 0, ""
	next.Verified = time.Time{}
	next.Want, next.Error = "", "" // a waiting request is older than that move
	return true
}

// locateBeforeMove withdraws an automatic move that was planned since before, while the address may have left the cluster unseen. The
// list is requested when the holder is about to fail, so that it has usually arrived by then.
func (p *addressPlanner) locateBeforeMove(q *plan, before plan) {
	if q.was.Verified.IsZero() || p.now.Sub(q.ip.seen.sent) <= sightingLife {
		return
	}
	holder := p.nodes.holderStatus(q.was.Node)
	isDecidedSoon := !holder.Next.IsZero() && holder.Next.Sub(p.now) <= sightingWait
	isFailing := holder.State == eligibility.Suspect && isDecidedSoon
	isMoving := q.assignment().Droplet != q.was.Droplet
	if !isFailing && !isMoving {
		return
	}

	f := p.Facts
	if !f.listing && !p.out.List && p.now.Sub(f.listTried) > sightingLife {
		p.out.List = p.spendCall(cloud.Failover)
	}
	isListAwaited := p.out.List || (f.listing && !p.waitUntil(f.listTried.Add(sightingWait)))
	if isMoving && isListAwaited {
		*q = before
	}
}
