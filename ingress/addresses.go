package ingress

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
)

// addressPlanner decides about all reserved IPs together, since a droplet holds only one of each family.
type addressPlanner struct {
	*pass
	plans map[netip.Addr]*plan
}

// plan is what is decided of one reserved IP.
type plan struct {
	address netip.Addr
	was     *inventory.Assignment // nil while there is no record
	next    *inventory.Assignment // nil while it stays as it was
	forget  bool
	events  []inventory.Event
	with    *plan // goes into the same transaction
	ip      address
	// isStale means that the last read does not count: see showsPreviousHolder.
	isStale bool
}

// assignment is the assignment as it will be, or nil.
func (q *plan) assignment() *inventory.Assignment {
	if q.next != nil {
		return q.next
	}
	return q.was
}

func (q *plan) edit() *inventory.Assignment {
	if q.next == nil {
		next := inventory.Assignment{Address: q.address}
		if q.was != nil {
			next = *q.was
			next.Moves = slices.Clone(next.Moves)
		}
		q.next = &next
	}
	return q.next
}

// node that is to hold the address; empty while none is.
func (q *plan) node() string {
	if a := q.assignment(); a != nil && !q.forget {
		return a.Node
	}
	return ""
}

// isUnassigned says that this cluster has never assigned the address: there is no
// record, or one of nothing but what an operator asked for.
func (q *plan) isUnassigned() bool {
	a := q.assignment()
	return a == nil || a.Node == "" && a.From == ""
}

// isFresh says that the address was seen since the last call that could move it.
func (q *plan) isFresh() bool {
	return !q.ip.seen.sent.IsZero() && !q.ip.seen.sent.Before(q.ip.tried.ended) && !q.isStale
}

// isAt says that the address is at the droplet as far as is known.
func (q *plan) isAt(droplet int64) bool {
	return droplet != 0 && q.isFresh() && !q.ip.seen.missing && q.ip.seen.droplet == droplet
}

// refusal is why the present holder is not to be waited for, if another node is
// free; empty is that it is. See attempt.reasonToGiveUp.
func (q *plan) refusal() string {
	a, t := q.assignment(), q.ip.tried
	if a == nil || a.Droplet == 0 || t.droplet != a.Droplet || !q.isFresh() || q.ip.calling {
		return ""
	}
	return t.reasonToGiveUp(q.ip.seen)
}

// planAddresses decides about all addresses: first what operators asked for, then
// what must move, then what has no node.
func (p *addressPlanner) planAddresses() {
	wanted := map[netip.Addr]bool{}
	for _, a := range p.State.Settings.Ingress.ReservedIPs {
		wanted[a] = true
		p.plans[a] = &plan{address: a, was: p.State.Assignments.Get(a), ip: p.Facts.addresses[a]}
	}
	for a, was := range p.State.Assignments.All() {
		if p.plans[a] == nil {
			p.plans[a] = &plan{address: a, was: was, ip: p.Facts.addresses[a]}
		}
	}
	var all []*plan
	for _, a := range slices.SortedFunc(maps.Keys(p.plans), netip.Addr.Compare) {
		q := p.plans[a]
		q.isStale = p.showsPreviousHolder(q)
		switch {
		case p.unread["ip/"+a.String()]:
		case !wanted[a] && !p.lost:
			if !q.ip.calling {
				q.forget = true
				p.event(q, condition.IngressForgotten, q.was.Node,
					fmt.Sprintf("%s is no longer in ingress.reserved_ips: its assignment is unchanged", a))
			}
		default:
			all = append(all, q)
		}
	}
	p.separateAddresses(all)
	for _, q := range all {
		p.applyManualFailover(q)
	}
	for _, q := range all {
		p.evacuate(q)
		p.expireForce(q)
	}
	for _, q := range all {
		p.assignNode(q)
	}
	for _, q := range all {
		p.ensureAssigned(q)
		p.probeArrival(q)
	}
	p.emitAddresses()
}

// separateAddresses frees addresses of one family that are meant for one node, of which a
// droplet can hold but one.
func (p *addressPlanner) separateAddresses(all []*plan) {
	for _, q := range all {
		for _, other := range all {
			if q == other || q.node() == "" || q.node() != other.node() || !sameFamily(q.address, other.address) {
				continue
			}
			// The one that is there stays, or if neither is, the first.
			if there, others := q.isAt(q.assignment().Droplet), other.isAt(other.assignment().Droplet); there != others && there ||
				there == others && q.address.Less(other.address) {
				continue
			}
			a := q.edit()
			a.From, a.Node, a.Droplet, a.Since, a.Verified = a.Node, "", 0, p.now, time.Time{}
			a.Reason = fmt.Sprintf("%s holds %s, and %s", a.From, other.address, onlyOne(q.address))
			break
		}
	}
}

func sameFamily(a, b netip.Addr) bool { return a.Is4() == b.Is4() }

func onlyOne(a netip.Addr) string {
	if a.Is4() {
		return "each droplet can hold one reserved IPv4"
	}
	return "each droplet can hold one reserved IPv6"
}

// The reasons of manual failovers. The stored one decides where the address goes if DigitalOcean rejects the move.
const (
	reasonNamedNode = "manual failover"
	reasonAnyNode   = "manual failover to any node"
)

func isRequested(a *inventory.Assignment) bool {
	return a.Reason == reasonNamedNode || a.Reason == reasonAnyNode
}

// applyManualFailover carries out what an operator asked for, when it can be.
func (p *addressPlanner) applyManualFailover(q *plan) {
	a := q.assignment()
	if a == nil || a.Want == "" {
		return
	}
	if a.Want == a.Node {
		isSeen := q.ip.seen.sure && !q.ip.seen.sent.Before(q.ip.requested)
		switch {
		case a.Verified.IsZero(), isSeen && q.isAt(a.Droplet): // it is on its way there, or has arrived
			q.edit().Want = ""
			return
		case !isSeen || !q.isFresh(): // someone else may have moved it since the last list
			p.locateForRequest(q)
			return
		}
	}
	to := a.Want
	reason := reasonNamedNode
	var why, fix string
	if to == inventory.AnyNode {
		reason = reasonAnyNode
		to, why = p.chooseNode(q, a.Node)
		fix = p.nodes.fixForNoHolder(q)
	} else {
		why = p.obstacle(q, to)
	}
	if why == "" && p.isPaused() {
		why, fix = whyPaused, inventory.ResumeFix("")
	}
	if why != "" {
		p.addressCondition(q.address, "want", condition.IngressWaiting, a.Node,
			fmt.Sprintf("the requested failover of %s is not possible: %s", q.address, why)).Fix = fix
		return
	}
	p.setNode(q, to, reason, false)
	q.next.Moves = nil // somebody has looked at it
}

// locateForRequest reads an address, unless a call is in progress.
func (p *addressPlanner) locateForRequest(q *plan) {
	if !q.ip.calling {
		p.getAddress(q)
	}
}

// obstacle says why a node cannot get the address; empty is that it can.
func (p *addressPlanner) obstacle(q *plan, name string) string {
	st := p.nodes.holderStatusFor(q, name)
	switch {
	case !st.MayTake() && !q.isForced(name, st):
		return st.Reason
	case st.node.Droplet == 0:
		return name + " has an unknown droplet id"
	case q.node() != "" && p.nodes.sameDroplet(name, q.node()):
		return fmt.Sprintf("%s has the same droplet id as %s", name, q.node())
	}
	return p.otherAddressOf(q, name, st.node.Droplet)
}

// otherAddressOf says which other address keeps a node's droplet from holding this one.
func (p *addressPlanner) otherAddressOf(q *plan, name string, droplet int64) string {
	for _, other := range p.sorted() {
		if other != q && sameFamily(other.address, q.address) && (other.node() == name || other.node() == "" && other.isAt(droplet)) {
			return fmt.Sprintf("%s holds %s, and %s", name, other.address, onlyOne(q.address))
		}
	}
	for _, other := range p.Facts.others[droplet] {
		if o := p.plans[other]; (o == nil || o.node() == "" && o != q) && sameFamily(other, q.address) {
			return fmt.Sprintf("%s holds %s, and %s", name, other, onlyOne(q.address))
		}
	}
	return ""
}

func (p *addressPlanner) sorted() []*plan {
	return slices.SortedFunc(maps.Values(p.plans), func(a, b *plan) int { return a.address.Compare(b.address) })
}

// chooseNode picks the node for an address, other than those named, or says why
// there is none: those fit for long before others, then those that lack least, then where the address is already,
// then the one with the fewest addresses, then by name.
func (p *addressPlanner) chooseNode(q *plan, not ...string) (to, why string) {
	type candidate struct {
		name      string
		doubtful  bool // another node has its droplet id
		refused   bool
		unstable  bool
		elsewhere bool
		deficits  int
		load      int
	}
	var all []candidate
	fit := 0
	for _, name := range p.nodes.order {
		st := p.nodes.holderStatus(name)
		if !st.MayTake() || slices.Contains(not, name) {
			continue
		}
		fit++
		if !bindsReservedIP(st.node, q.address) {
			why = cmp.Or(why, notBound(name, q.address))
			continue
		}
		r, refused := q.ip.refused[name]
		if until := r.at.Add(p.refusalLasts(q, r)); refused && !p.waitUntil(until) {
			why = fmt.Sprintf("DigitalOcean rejected the assignment to %s: %s", name, r.message)
			continue
		}
		if p.obstacle(q, name) != "" {
			if (st.node.Droplet == 0 || q.node() != "" && p.nodes.sameDroplet(name, q.node())) && why == "" {
				why = p.obstacle(q, name)
			}
			continue
		}
		doubtful := slices.ContainsFunc(p.nodes.duplicates(name), func(d inventory.Duplicate) bool { return d.Droplet != 0 })
		c := candidate{name: name, doubtful: doubtful, unstable: !st.isSettled(), refused: refused, elsewhere: !q.isAt(st.node.Droplet)}
		c.deficits = st.Deficits
		for _, other := range p.plans {
			if other != q && other.node() == name {
				c.load++
			}
		}
		all = append(all, c)
	}
	switch {
	case len(all) > 0:
		flag := func(b bool) int {
			if b {
				return 1
			}
			return 0
		}
		best := slices.MinFunc(all, func(a, b candidate) int {
			return cmp.Or(cmp.Compare(flag(a.doubtful), flag(b.doubtful)), cmp.Compare(flag(a.refused), flag(b.refused)),
				cmp.Compare(flag(a.unstable), flag(b.unstable)), cmp.Compare(a.deficits, b.deficits),
				cmp.Compare(flag(a.elsewhere), flag(b.elsewhere)),
				cmp.Compare(a.load, b.load), cmp.Compare(a.name, b.name))
		})
		return best.name, ""
	case fit == 0 && len(not) > 0:
		return "", "no other node is eligible"
	case fit == 0:
		return "", "no node is eligible"
	case why != "":
		return "", why
	}
	return "", "no node is free: " + onlyOne(q.address)
}

// addNode is what a person can do when chooseNode finds none.
const addNode = "add a node, or return a drained one to service with `doproxy node undrain NAME`"

// refusalLasts is how long a refusal keeps an address from a node. It is brief while the address must leave its holder.
func (p *addressPlanner) refusalLasts(q *plan, r refusal) time.Duration {
	switch {
	case q.node() != "" && p.nodes.holderStatus(q.node()).MustLeave():
		return busyRetry
	case !r.passing:
		return p.Settings.RefusedFor
	}
	return min(p.Settings.RefusedFor, time.Minute)
}

// setNode puts a new holder on record. Failovers count towards the hold-down.
func (p *addressPlanner) setNode(q *plan, to, reason string, counts bool) {
	a := q.edit()
	from := a.Node
	if q.was == nil {
		from = p.nodes.nodeOfDroplet(q.ip.seen.droplet)
	} else if a.Verified.IsZero() && a.From != "" && a.From != to {
		from = a.From // it never came to where it was meant to be
	}
	a.Moves = p.recentMoves(a.Moves)
	if counts {
		a.Moves = append(a.Moves, p.now)
	}
	a.Node, a.Droplet = to, p.State.Nodes.Get(to).Droplet
	a.Since, a.Reason, a.From = p.now, reason, from
	a.Verified, a.Want = time.Time{}, ""
	message := fmt.Sprintf("%s moves from %s to %s: %s", q.address, from, to, reason)
	if from == "" || from == to {
		message = fmt.Sprintf("assigning %s to %s: %s", q.address, to, reason)
	}
	p.event(q, condition.IngressMoved, to, message)
}

// recentMoves are the moves that are not yet forgotten.
func (p *addressPlanner) recentMoves(moves []time.Time) []time.Time {
	return slices.DeleteFunc(slices.Clone(moves), func(t time.Time) bool {
		return p.now.Sub(t) > movesKept || t.Sub(p.now) > holdDownMax // or of a clock that runs ahead
	})
}

func (p *addressPlanner) event(q *plan, kind inventory.EventType, node, message string) {
	q.events = append(q.events, inventory.Event{Time: p.now, Type: kind, Node: node, Message: message})
}

// emitAddresses turns what was decided into transactions. Addresses that take the place
// of one another move in one, so that no node is meant to hold two of a family.
func (p *addressPlanner) emitAddresses() {
	done := map[*plan]bool{}
	for _, q := range p.sorted() {
		var g Group
		for together := []*plan{q}; len(together) > 0; together = together[1:] {
			q := together[0]
			if q == nil || done[q] {
				continue
			}
			done[q] = true
			switch {
			case q.forget:
				g.Writes = append(g.Writes, Write{Assignment: q.was, Delete: true})
			case q.next != nil:
				g.Writes = append(g.Writes, Write{Assignment: q.next})
				together = append(together, q.with, p.predecessorOf(q))
			}
			g.Events = append(g.Events, q.events...)
		}
		if len(g.Writes) > 0 {
			p.out.Groups = append(p.out.Groups, g)
		}
	}
}

// predecessorOf is the address that leaves the node which this one is to get, or nil.
func (p *addressPlanner) predecessorOf(q *plan) *plan {
	for _, other := range p.sorted() {
		if other != q && other.was != nil && other.was.Node != "" && other.was.Node == q.node() && sameFamily(other.address, q.address) {
			return other
		}
	}
	return nil
}

// addressCondition reports that a condition of a reserved IP stands.
func (p *addressPlanner) addressCondition(ip netip.Addr, what string, kind inventory.EventType, node, message string) *inventory.Condition {
	c := p.condition(fmt.Sprintf("ip %s %s", ip, what), kind, node, message)
	c.Parameters = map[string]string{inventory.ParameterAddress: ip.String()}
	return c
}

// listAddresses lists all reserved IPs when that is due.
func (p *addressPlanner) listAddresses() {
	if len(p.plans) == 0 || p.Facts.listing {
		return
	}
	next, class := p.Facts.listTried.Add(p.Settings.AuditEvery), cloud.Poll
	switch {
	case p.Facts.listTried.IsZero(): // no address is given away before it
		next, class = p.now, cloud.Failover
	case p.isVerifyPending() && p.Facts.listTried.Before(p.Facts.verifySeen):
		next = p.now
	case p.Facts.listFailures > 0:
		next = p.Facts.listEnded.Add(max(time.Second, p.Settings.backoff(p.Facts.listFailures)))
	case p.needsList():
		next = p.now
		class = cloud.Failover
	}
	if p.waitUntil(next) && p.spendCall(class) {
		p.out.List = true
	}
}
