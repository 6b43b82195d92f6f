package ingress

import (
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/control"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
)

// deleteLeaving deletes records that are leaving, each only while a fresh list shows
// that the name can do without it.
func (d *namePlanner) deleteLeaving() {
	for _, r := range d.next.Records {
		if !r.Leaving || r.ID == 0 || d.f.changing[r.ID] {
			continue
		}
		if _, there := d.listed[r.ID]; !there {
			d.urgent = true // the list is from before the record
			continue
		}
		key := fmt.Sprintf("dns %s %s", d.FQDN, r.Address)
		del := d.f.deletes[r.ID]
		switch {
		case !d.isLeavingOnRecord(r): // not yet
		case !d.admitRemoval(r, r.Reason, d.canRemove(r) || d.sound[r.Address]):
		case !d.f.eager && del.failures > 0 && !d.waitUntil(del.ended.Add(d.Settings.backoff(del.failures))):
			d.condition(key, condition.DNSFailing, r.Node, fmt.Sprintf("%s: %s cannot be deleted (will retry): %s", d.FQDN, text(r), del.message))
		case d.now.Sub(d.f.list.sent) > d.Settings.ListFresh || !d.f.list.sent.After(del.ended):
			d.urgent = true
		case d.spendShare(shareDNSDeletes):
			d.out.Deletes = append(d.out.Deletes, Change{d.Name, cloud.DNSRecord{ID: r.ID}})
		}
	}
}

// isLeavingOnRecord says that a record that is leaving is so in the inventory already.
func (d *namePlanner) isLeavingOnRecord(r inventory.DNSRecord) bool {
	return d.was != nil && slices.ContainsFunc(d.was.Records, func(x inventory.DNSRecord) bool { return x.ID == r.ID && x.Leaving })
}

// addRecords asks for the records that are missing, and drops those that never came to
// be and are not wanted.
func (d *namePlanner) addRecords() {
	wanted := d.wantedAddresses()
	d.next.Records = slices.DeleteFunc(d.next.Records, func(r inventory.DNSRecord) bool {
		if r.ID != 0 || !r.Asked.IsZero() {
			return false
		}
		_, want := wanted[r.Address]
		drop := !want || d.findUnrecorded(r.Address) != 0 // somebody else made it
		d.changed = d.changed || drop
		return drop
	})
	for _, name := range d.nodes.order {
		st := d.nodes.status(name)
		if st.node == nil {
			continue
		}
		for _, a := range boundAddresses(st.node) {
			if wanted[a] == name {
				d.addRecord(a, name)
			}
		}
	}
}

// wantedAddresses are the addresses that are to have a record, with their nodes: those of
// stable nodes, and where a family has neither those nor a record of a node that keeps its
// traffic, those of any fit node.
func (d *namePlanner) wantedAddresses() map[netip.Addr]string {
	all := map[netip.Addr]string{}
	for _, four := range []bool{true, false} {
		sound := slices.ContainsFunc(d.next.Records, func(r inventory.DNSRecord) bool {
			return r.Address.Is4() == four && d.isPublished(r) && d.nodes.reasonToLeave(&r) == ""
		})
		for a := range d.sound {
			sound = sound || a.Is4() == four
		}
		for _, stable := range []bool{true, false} {
			found := false
			for _, name := range d.nodes.order {
				st := d.nodes.status(name)
				if !st.MayTake() || st.isSettled() != stable {
					continue
				}
				for _, a := range boundAddresses(st.node) {
					if _, taken := all[a]; !taken && a.Is4() == four && d.nodes.addressConflict(name, a) == "" {
						all[a] = name
						found = true
					}
				}
			}
			if found || sound {
				break
			}
		}
	}
	// What a node has and need not lose it is to have.
	for i := range d.next.Records {
		r := &d.next.Records[i]
		if _, ok := all[r.Address]; !ok && !r.Leaving && d.nodes.status(r.Node).MayTake() && d.nodes.reasonToLeave(r) == "" {
			all[r.Address] = r.Node
		}
	}
	return all
}

// addRecord puts the intent of one record on record, and has it created then.
func (d *namePlanner) addRecord(a netip.Addr, node string) {
	at := -1
	for i, r := range d.next.Records {
		if r.Address != a {
			continue
		}
		x, there := d.listed[r.ID]
		switch {
		case r.ID == 0 && r.Asked.IsZero():
			at = i
		case r.Leaving && there && !shows(x, a): // it is another's now
		default:
			if !r.Leaving && r.Node != node {
				d.next.Records[i].Node, d.changed = node, true
			}
			return
		}
	}
	if d.findUnrecorded(a) != 0 || !d.admitCreate(a, node) || !d.spendShare(shareDNSWrites) {
		return
	}
	r := inventory.DNSRecord{Address: a, Node: node, Asked: d.now, Since: d.now}
	if at < 0 {
		d.next.Records = append(d.next.Records, r)
	} else {
		d.next.Records[at] = r
	}
	d.changed = true
	d.creates = append(d.creates, Create{Name: d.Name, Address: a, TTL: d.ttl, Asked: d.now})
}

// admitCreate says whether a record may be asked for now: the cloud's list is newer
// than the last create for that address, and creates that went well have not been
// in vain too often.
func (d *namePlanner) admitCreate(a netip.Addr, node string) bool {
	what := fmt.Sprintf("%s: %s %s (%s)", d.FQDN, recordType(a), a, node)
	_, underWay := d.f.creating[a]
	b, last := d.f.creates[a], d.f.created[a]
	switch {
	case underWay:
		return false
	case d.now.Sub(d.f.list.sent) > d.Settings.DNSAuditEvery+d.Settings.CallTimeout,
		last.outcome == accepted && !d.f.list.sent.After(last.ended):
		d.urgent = true
		return false
	case d.isPaused():
		d.condition(fmt.Sprintf("dns %s %s", d.FQDN, a), condition.DNSWaiting, node, what+" needs to be added, but "+whyPaused).Fix =
			inventory.ResumeFix("")
		return false
	case b.failures > 0 && !d.f.eager && !d.waitUntil(b.last.Add(control.Backoff(b.failures, d.Settings.RetryMin, createPause))):
		return false
	}
	if last := d.f.lately[a]; len(last) == createsHourly && d.now.Sub(last[0]) < time.Hour {
		if again := last[createsHourly-1].Add(createPause); !d.waitUntil(again) {
			d.condition(fmt.Sprintf("dns %s %s", d.FQDN, a), condition.DNSHeld, node, fmt.Sprintf(
				"%s was created %d times within an hour and is missing again: its node is flapping, or another tool changes the domain; it "+
					"will be recreated at %s", what, createsHourly, again.Format(time.RFC3339))).Fix = "`doproxy verify --repair` creates it now"
			return false
		}
	}
	return true
}

// correctTTLs fixes the TTL of records of ours.
func (d *namePlanner) correctTTLs() {
	for _, r := range d.next.Records {
		x, there := d.listed[r.ID]
		c := d.f.ttls[r.ID]
		if !there || r.Leaving || x.TTL == d.ttl || !shows(x, r.Address) || d.f.changing[r.ID] || d.isPaused() {
			continue
		}
		if !d.f.list.sent.After(c.ended) {
			d.urgent = true
			continue
		}
		if c.failures == 0 && c.tries > 0 && !d.f.eager && !d.waitUntil(c.ended.Add(d.Settings.backoff(c.tries))) {
			continue // it was taken, and the list does not show it
		}
		if c.failures > 0 {
			d.condition(fmt.Sprintf("dns %s %s ttl", d.FQDN, r.Address), condition.DNSFailing, r.Node,
				fmt.Sprintf("%s: the TTL of %s cannot be set to %d (will retry): %s", d.FQDN, text(r), d.ttl, c.message))
			if !d.f.eager && !d.waitUntil(c.ended.Add(d.Settings.backoff(c.failures))) {
				continue
			}
		}
		if d.spendShare(shareDNSWrites) {
			x.TTL = d.ttl
			d.out.TTLs = append(d.out.TTLs, Change{d.Name, x})
		}
	}
}
