package ingress

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
)

// namePlanner decides about the records of one DNS name.
type namePlanner struct {
	*pass
	Name
	ttl     int
	was     *inventory.DNSRecords // nil while there is no record
	next    inventory.DNSRecords
	changed bool
	f       records
	events  []inventory.Event
	creates []Create
	urgent  bool // a new list is wanted before the next audit

	listed map[int64]cloud.DNSRecord // the last list, by id
	ours   map[int64]bool            // ids on record
	// sound are addresses that the list shows in a record that is not leaving and
	// whose node is fit now.
	sound map[netip.Addr]bool
}

// planNames decides about all DNS names.
func planNames(p *pass) {
	if p.lost {
		return
	}
	wanted := map[string]bool{}
	for _, n := range p.State.Settings.Ingress.DNS {
		fqdn := n.FQDN()
		if wanted[fqdn] {
			continue
		}
		wanted[fqdn] = true
		if !p.unread["dns/"+fqdn] {
			newNamePlanner(p, n).planName()
		}
	}
	for _, fqdn := range slices.Sorted(p.State.DNS.Keys()) {
		if !wanted[fqdn] && !p.unread["dns/"+fqdn] && !p.Facts.names[fqdn].isBusy() {
			planRemovedName(p, p.State.DNS.Get(fqdn))
		}
	}
}

// awaitsSettings reports whether a restore has just written the records of a name: its settings follow.
func awaitsSettings(p *pass, was *inventory.DNSRecords) bool {
	return !p.State.Meta.Rebuilt.IsZero() && slices.ContainsFunc(was.Records, func(r inventory.DNSRecord) bool {
		return r.ID == 0 && !r.Asked.IsZero() && !p.waitUntil(p.visibleAfter(r.Asked))
	})
}

func forgetName(p *pass, was *inventory.DNSRecords, why string) {
	p.out.Groups = append(p.out.Groups, Group{
		Writes: []Write{{DNS: was, Delete: true}},
		Events: []inventory.Event{{Time: p.now, Type: condition.DNSForgotten, Message: remainText(was, why)}},
	})
}

func remainText(was *inventory.DNSRecords, why string) string {
	return fmt.Sprintf("%s %s: its %d records remain at DigitalOcean", was.FQDN, why, len(was.Records))
}

func newNamePlanner(p *pass, n inventory.DNSName) *namePlanner {
	fqdn := n.FQDN()
	d := &namePlanner{
		pass: p, Name: Name{fqdn, n.Domain, cmp.Or(n.Name, "@")}, ttl: cmp.Or(n.TTL, inventory.DefaultTTL),
		was: p.State.DNS.Get(fqdn), f: p.Facts.names[fqdn], ours: map[int64]bool{},
	}
	if d.was != nil {
		for _, r := range d.was.Records {
			d.ours[r.ID] = true
		}
	}
	return d
}

func (d *namePlanner) planName() {
	d.next = inventory.DNSRecords{FQDN: d.FQDN, Domain: d.Domain}
	if d.was != nil {
		if d.was.Domain != d.Domain {
			if !d.f.isBusy() {
				forgetName(d.pass, d.was, fmt.Sprintf("is now in domain %s instead of %s", d.Domain, d.was.Domain))
			}
			return
		}
		d.next = *d.was
		d.next.Records = slices.Clone(d.was.Records)
		d.reclaimAbandoned()
	}
	if l := d.f.list; l != nil {
		d.listed = map[int64]cloud.DNSRecord{}
		for _, x := range l.all {
			d.listed[x.ID] = x
		}
	}
	d.resolveCreates()
	if d.f.list != nil {
		d.compareRecords()
		d.adoptRecords()
		d.findSoundAddresses()
		d.markLeaving()
		d.deleteLeaving()
		d.addRecords()
		d.correctTTLs()
		d.reportForeignRecords()
		d.reportUnbound()
	}
	if d.changed {
		if len(d.creates) == 0 && !slices.ContainsFunc(d.next.Records, func(r inventory.DNSRecord) bool { return r.ID == 0 }) {
			d.next.Error = ""
		}
		d.out.Groups = append(d.out.Groups, Group{Writes: []Write{{DNS: &d.next}}, Creates: d.creates, Events: d.events})
	}
	if d.next.Error != "" {
		d.condition("dns "+d.FQDN+" failing", condition.DNSFailing, "", fmt.Sprintf("%s: %s", d.FQDN, d.next.Error))
	}
	d.listRecords()
}

// listRecords asks for the records of a name when that is due.
func (d *namePlanner) listRecords() {
	f := d.f
	if f.missing {
		d.condition("dns "+d.FQDN+" missing", condition.DNSMissing, "", fmt.Sprintf(
			"the account has no domain %s", d.Domain)).Fix = fmt.Sprintf("add it at DigitalOcean, or remove %s from ingress.dns", d.FQDN)
	}
	if f.listing {
		return
	}
	next, class := f.listTried.Add(d.Settings.DNSAuditEvery), cloud.Poll
	switch {
	case f.listTried.IsZero(): // no record is created or deleted before it
		next, class = d.now, cloud.Failover
	case d.isVerifyPending() && f.listTried.Before(d.Facts.verifySeen):
		next = d.now
	case f.listFailures > 0:
		next = f.listEnded.Add(max(time.Second, d.Settings.backoff(f.listFailures)))
	case d.urgent && d.waitUntil(f.listEnded.Add(time.Second)) && d.spendShare(shareDNSLists):
		d.out.Names, d.out.listShares[d.FQDN] = append(d.out.Names, d.Name), shareDNSLists
		return
	}
	if d.waitUntil(next) && d.spendCall(class) {
		d.out.Names = append(d.out.Names, d.Name)
	}
}

func (d *namePlanner) dnsEventf(kind inventory.EventType, node, format string, args ...any) {
	d.events = append(d.events, inventory.Event{Time: d.now, Type: kind, Node: node, Message: d.FQDN + ": " + fmt.Sprintf(format, args...)})
}

// text names a record for people.
func text(r inventory.DNSRecord) string {
	return fmt.Sprintf("%s %s (%s)", recordType(r.Address), r.Address, r.Node)
}

// shows says that a listed record is what one of ours is to be.
func shows(x cloud.DNSRecord, a netip.Addr) bool {
	data, err := netip.ParseAddr(x.Data)
	return err == nil && data == a && x.Type == recordType(a)
}

// termTime is a time on record by the clock of this term. One of another leader's
// clock is taken as the beginning of the term.
func (p *pass) termTime(t time.Time) time.Time {
	if t.Before(p.Facts.Term) || t.After(p.now) {
		return p.Facts.Term
	}
	return t
}

// visibleAfter is when a change that was sent at a time must show in a list sent then.
func (p *pass) visibleAfter(sent time.Time) time.Time {
	return p.termTime(sent).Add(p.Settings.CallTimeout + p.Settings.Settle)
}

// resolveCreates finds out what became of creates.
func (d *namePlanner) resolveCreates() {
	for i := range d.next.Records {
		r := &d.next.Records[i]
		if r.ID != 0 || r.Asked.IsZero() {
			continue
		}
		if asked, flying := d.f.creating[r.Address]; flying && asked.Equal(r.Asked) {
			continue
		}
		o, ok := d.f.created[r.Address]
		ok = ok && o.asked.Equal(r.Asked)
		switch {
		case ok && o.outcome == accepted:
			d.recordCreated(r, o.id)
			continue
		case ok && o.outcome != unknown:
			r.Asked, d.changed = time.Time{}, true
			if o.message != "" {
				message := fmt.Sprintf("DigitalOcean rejected creating %s: %s", text(*r), o.message)
				if d.next.Error != message {
					d.dnsEventf(condition.DNSRefused, r.Node, "%s", message)
				}
				d.next.Error = message
			}
			continue
		}
		// Lists come each second, but after repeated failures only when one can show that the create had no effect.
		d.urgent = d.urgent || d.f.creates[r.Address].failures < 2 || d.waitUntil(d.visibleAfter(r.Asked).Add(time.Millisecond))
		if l := d.f.list; l != nil && (!ok || l.sent.After(o.ended)) {
			if id := d.findUnrecorded(r.Address); id != 0 {
				d.recordCreated(r, id)
			} else if l.sent.After(d.visibleAfter(r.Asked)) {
				r.Asked, d.changed = time.Time{}, true
			}
		}
	}
}

// findUnrecorded is the newest listed record with this address that is not on record.
func (d *namePlanner) findUnrecorded(a netip.Addr) (id int64) {
	for _, x := range d.f.list.all {
		if shows(x, a) && !d.ours[x.ID] && !d.f.deletes[x.ID].gone {
			id = max(id, x.ID)
		}
	}
	return id
}

func (d *namePlanner) recordCreated(r *inventory.DNSRecord, id int64) {
	r.ID, r.Asked, r.Since = id, time.Time{}, d.now
	d.ours[id], d.changed = true, true
	d.dnsEventf(condition.DNSAdded, r.Node, "%s was added", text(*r))
}

// compareRecords compares what is on record with what the list shows.
func (d *namePlanner) compareRecords() {
	list := d.f.list
	d.next.Records = slices.DeleteFunc(d.next.Records, func(r inventory.DNSRecord) bool {
		if !r.Leaving || !d.f.deletes[r.ID].gone {
			return false
		}
		d.changed = true
		d.dnsEventf(condition.DNSRemoved, r.Node, "%s was removed: %s", text(r), r.Reason)
		return true
	})
	for i := range d.next.Records {
		r := &d.next.Records[i]
		if r.ID == 0 {
			continue
		}
		x, there := d.listed[r.ID]
		if !there {
			known := d.termTime(r.Since)
			if made := d.f.made[r.ID]; made.After(known) {
				known = made
			}
			if shown := known.Add(d.Settings.Settle); !list.sent.After(shown) {
				d.urgent = d.urgent || d.waitUntil(shown.Add(time.Millisecond))
				continue
			}
			if !r.Leaving {
				d.dnsEventf(condition.DNSRepaired, r.Node, "%s was deleted externally: recreating it", text(*r))
			}
			r.ID, r.Asked, d.changed = 0, time.Time{}, true
			continue
		}
		if !r.Leaving && !shows(x, r.Address) && list.sent.After(d.f.made[r.ID]) {
			d.dnsEventf(condition.DNSRepaired, r.Node, "%s was changed to %s externally: recreating it", text(*r), x.Data)
			r.Leaving, r.Reason, r.Since, d.changed = true, "it was changed to "+x.Data, d.now, true
		}
	}
	// One that left and is there no more has no use.
	d.next.Records = slices.DeleteFunc(d.next.Records, func(r inventory.DNSRecord) bool {
		gone := r.Leaving && r.ID == 0 && r.Asked.IsZero()
		if gone {
			d.changed = true
			d.dnsEventf(condition.DNSRemoved, r.Node, "%s is gone: %s", text(r), r.Reason)
		}
		return gone
	})
}

// adoptRecords takes records over that point at a node of the cluster and are on record
// nowhere: the name was out of the settings for a while, or the inventory was
// lost. Left alone they would keep clients coming to a node that has died.
func (d *namePlanner) adoptRecords() {
	for _, name := range d.nodes.order {
		for _, a := range publicAddresses(d.State.Nodes.Get(name)) {
			d.adoptRecord(name, a)
		}
	}
	// Unresponsive nodes come last, because a live one may have their address now.
	for _, name := range slices.Sorted(d.State.Members.Keys()) {
		if m := d.State.Members.Get(name); d.State.Nodes.Get(name) == nil {
			d.adoptRecord(name, m.PublicIPv4.Unmap())
			d.adoptRecord(name, m.PublicIPv6)
		}
	}
}

// adoptRecord stores the listed record with a node's address, if there is one and it is not stored yet.
func (d *namePlanner) adoptRecord(node string, a netip.Addr) {
	if !a.IsValid() || slices.ContainsFunc(d.next.Records, func(r inventory.DNSRecord) bool { return r.Address == a }) {
		return
	}
	if id := d.findUnrecorded(a); id != 0 && !d.f.changing[id] {
		r := inventory.DNSRecord{Address: a, Node: node, ID: id, Since: d.now}
		d.next.Records = append(d.next.Records, r)
		d.ours[id], d.changed = true, true
		d.dnsEventf(condition.DNSAdopted, node, "%s already exists", text(r))
	}
}

// findSoundAddresses finds the addresses that the list shows in a record whose node is fit.
func (d *namePlanner) findSoundAddresses() {
	d.sound = map[netip.Addr]bool{}
	leaving := map[int64]bool{}
	for _, r := range d.next.Records {
		leaving[r.ID] = r.Leaving
	}
	for _, name := range d.nodes.order {
		st := d.nodes.status(name)
		if !st.MayTake() {
			continue
		}
		for _, a := range boundAddresses(st.node) {
			if d.nodes.addressConflict(name, a) != "" {
				continue
			}
			for _, x := range d.f.list.all {
				if shows(x, a) && !leaving[x.ID] && !d.f.changing[x.ID] && !d.f.deletes[x.ID].gone {
					d.sound[a] = true
				}
			}
		}
	}
}

// publicAddresses of a node, those that it has.
func publicAddresses(n *inventory.Node) (all []netip.Addr) {
	for _, a := range []netip.Addr{n.PublicIPv4, n.PublicIPv6} {
		if a.IsValid() {
			all = append(all, a.Unmap())
		}
	}
	return all
}

// hasOther says that the list shows a sound record of the address's family beside it.
func (d *namePlanner) hasOther(a netip.Addr) bool {
	for b := range d.sound {
		if b != a && sameFamily(a, b) {
			return true
		}
	}
	return false
}

// requestList asks for a list soon if that may show a record of a fit node that
// the last one was too early for.
func (d *namePlanner) requestList() {
	for _, r := range d.next.Records {
		if _, listed := d.listed[r.ID]; r.ID != 0 && !r.Leaving && !listed {
			d.urgent = true
		}
	}
}

// markLeaving marks records whose node is not to have them any more.
func (d *namePlanner) markLeaving() {
	for i := range d.next.Records {
		r := &d.next.Records[i]
		if r.Leaving {
			d.restoreRecord(r)
			continue
		}
		why := d.nodes.reasonToLeave(r)
		if why == "" {
			continue
		}
		if r.ID == 0 {
			continue // add drops it unless it may exist
		}
		if d.admitRemoval(*r, why, d.canRemove(*r)) {
			r.Leaving, r.Reason, r.Since, d.changed = true, why, d.now, true
			delete(d.sound, r.Address)
		}
	}
}

// admitRemoval says whether a record that has a reason to leave may do so now. If not, it reports why the record is kept.
func (d *namePlanner) admitRemoval(r inventory.DNSRecord, reason string, isSpare bool) bool {
	key, kept := fmt.Sprintf("dns %s %s", d.FQDN, r.Address), fmt.Sprintf("%s: %s is kept although %s: ", d.FQDN, text(r), reason)
	switch {
	case !isSpare:
		d.requestList()
		d.condition(key, condition.DNSKept, r.Node, kept+"no eligible node has another "+recordType(r.Address)+" record")
	case d.isPaused():
		d.condition(key, condition.DNSKept, r.Node, kept+whyPaused).Fix = inventory.ResumeFix("")
	default:
		return true
	}
	return false
}

// reasonToLeave says why a record's node is not to have it; empty is that it may.
func (v *nodeView) reasonToLeave(r *inventory.DNSRecord) string {
	st := v.status(r.Node)
	if st.MustLeave() {
		return st.Reason
	}
	if why := v.addressConflict(r.Node, r.Address); why != "" || st.node == nil {
		return why
	}
	have := st.node.PublicIPv4
	if r.Address.Is6() {
		have = st.node.PublicIPv6
	}
	if have.IsValid() && have.Unmap() != r.Address {
		return fmt.Sprintf("%s's address is now %s", r.Node, have)
	}
	if !bindsPublicAddress(st.node, r.Address) {
		return notBound(r.Node, r.Address)
	}
	return ""
}

// restoreRecord takes a record back whose node is fit again, unless a delete may be on
// its way.
func (d *namePlanner) restoreRecord(r *inventory.DNSRecord) {
	x, there := d.listed[r.ID]
	st := d.nodes.status(r.Node)
	if !there || !shows(x, r.Address) || !st.isSettled() || d.nodes.reasonToLeave(r) != "" || d.f.changing[r.ID] {
		return
	}
	if del := d.f.deletes[r.ID]; !del.sent.IsZero() || r.Since.Before(d.Facts.Term) {
		if until := d.visibleAfter(del.sent); !d.f.list.sent.After(until) {
			d.planAgainAt(until.Add(time.Millisecond))
			d.urgent = d.urgent || d.now.After(until)
			return
		}
	}
	r.Leaving, r.Reason, r.Since, d.changed = false, "", d.now, true
	d.sound[r.Address] = true
	d.dnsEventf(condition.DNSAdded, r.Node, "the removal of %s was cancelled", text(*r))
}
