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

// Plan decides what to do next about every address and name. It is pure: the
// same input gives the same decision, and the input is left as it was.
func Plan(in Input) Decision {
	in.Settings = in.Settings.withDefaults()
	p := &pass{
		Input:  in,
		now:    in.Now.Round(0).UTC(), // as it reads back from a record
		unread: map[string]bool{},
		shared: map[string]int{},
		out:    Decision{listShares: map[string]string{}},
	}
	if p.isDistrusted() {
		p.out.Held = true
		return p.out
	}
	p.holdUnreadable()
	p.nodes = newNodeView(in.State, in.Facts.nodes.Standings(p.now))
	p.nodes.excuseUnreported(in.Facts.excused)
	if len(in.Facts.excused) > 0 { // no change of the state shows when an excuse ends
		p.planAgainAt(p.now.Add(2 * sightingWait)) // any sooner, and locateBeforeMove would keep listing the addresses
	}
	for _, standing := range p.nodes.standings {
		p.planAgainAt(standing.Next)
	}
	p.reportDuplicates()
	p.reportReach()
	addresses := &addressPlanner{p, map[netip.Addr]*plan{}}
	addresses.planAddresses()
	planNames(p)
	addresses.listAddresses()
	answerVerify(p, addresses)
	slices.SortStableFunc(p.out.Conditions, func(a, b inventory.Condition) int { return cmp.Compare(a.Key, b.Key) })
	// Two records of one address have one condition.
	p.out.Conditions = slices.CompactFunc(p.out.Conditions, func(a, b inventory.Condition) bool { return a.Key == b.Key })
	return p.out
}

// pass is what addressPlanner and namePlanner share during one run of Plan: the input, the API budget and the decision.
type pass struct {
	Input
	now    time.Time
	out    Decision
	nodes  *nodeView
	unread map[string]bool // records set aside: ip/<address>, dns/<fqdn>
	lost   bool            // the settings cannot be read, so nothing is forgotten on their word
	spent  int             // calls planned
	shared map[string]int  // those of them that have a share, by its name

}

// isDistrusted says that the inventory is not to be acted upon: it was not read, or
// is no longer what it was. Package fleet reports why: it does not act then
// either.
func (p *pass) isDistrusted() bool {
	meta := p.State.Meta
	return !trusted(p.State) || meta == nil || meta.UID != p.UID || meta.Schema > inventory.Schema
}

// holdUnreadable leaves alone what records are about that could not be read.
func (p *pass) holdUnreadable() {
	for _, key := range slices.Sorted(maps.Keys(p.State.Unreadable)) {
		switch kind, names := inventory.ParseKey(key); kind {
		case inventory.SettingsKind:
			p.lost = true
		case inventory.AssignmentKind:
			p.holdRecord("ip/", names[0], p.State.Unreadable[key])
		case inventory.DNSKind:
			p.holdRecord("dns/", names[0], p.State.Unreadable[key])
		}
	}
	if s := p.State; s.Settings.Mod == 0 && s.Assignments.Len()+s.DNS.Len() > 0 {
		p.lost = true
	}
	if p.lost {
		p.condition("settings", condition.IngressHeld, "",
			"the settings are missing or unreadable: reserved IPs keep their recorded assignments, and "+
				"DNS records are not updated").Fix = "restore them with `doproxy apply`"
	}
}

// holdRecord leaves alone what one record is about, and says why.
func (p *pass) holdRecord(folder, name, why string) {
	p.unread[folder+name] = true
	p.condition("unreadable "+folder+name, condition.IngressHeld, "",
		fmt.Sprintf("the record of %s cannot be read, so it is not managed: %s", name, why))
}

func (p *pass) isPaused() bool { return p.State.Pause != nil }

// whyPaused is why nothing is changed during a pause of everything.
const whyPaused = "all changes are paused"

// condition reports that a condition stands. What a person can do about it is set in the result.
func (p *pass) condition(key string, kind inventory.EventType, node, message string) *inventory.Condition {
	p.out.Conditions = append(p.out.Conditions, inventory.Condition{Key: "ingress " + key, Type: kind, Node: node, Message: message})
	return &p.out.Conditions[len(p.out.Conditions)-1]
}

// planAgainAt asks for another run at t.
func (p *pass) planAgainAt(t time.Time) {
	if t.After(p.now) && (p.out.Next.IsZero() || t.Before(p.out.Next)) {
		p.out.Next = t
	}
}

// waitUntil returns whether t has come. If not, Plan is to run again then.
func (p *pass) waitUntil(t time.Time) bool {
	p.planAgainAt(t)
	return !p.now.Before(t)
}

// spendCall returns whether a call may be sent now, and counts it.
func (p *pass) spendCall(class cloud.Class) bool {
	until := p.Facts.Hold
	if p.Budget != nil && p.Budget[class].N <= p.spent {
		until = p.Budget[class].Until
		if !until.After(p.now) {
			until = p.now.Add(time.Second)
		}
	}
	if until.After(p.now) {
		p.planAgainAt(until)
		if !slices.ContainsFunc(p.out.Conditions, func(c inventory.Condition) bool { return c.Key == "ingress throttled" }) {
			p.condition("throttled", inventory.EventThrottled, "",
				"DigitalOcean's API rate limit is reached: calls are delayed until "+until.UTC().Format(time.RFC3339))
		}
		return false
	}
	p.spent++
	return true
}

// spendShare is spendCall for an urgent call that its share must have room for.
func (p *pass) spendShare(name string) bool {
	if left, more := p.shares.Left(name, p.now); left <= p.shared[name] {
		p.planAgainAt(more)
		return false
	}
	p.shared[name]++
	return p.spendCall(cloud.Failover)
}
