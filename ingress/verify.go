package ingress

import (
	"fmt"
	"net/netip"
	"time"

	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
)

// isVerifyPending says that a Verify waits for its answer.
func (p *pass) isVerifyPending() bool {
	return p.Facts.verify != "" && p.Facts.verify != p.Facts.verified
}

// answerVerify answers a Verify once everything was listed since it was seen.
func answerVerify(p *pass, addresses *addressPlanner) {
	if !p.isVerifyPending() {
		return
	}
	since := p.Facts.verifySeen
	if len(addresses.plans) > 0 && (p.Facts.listing || p.Facts.listTried.Before(since)) {
		return
	}
	names := p.State.Settings.Ingress.DNS
	for _, n := range names {
		if r := p.Facts.names[n.FQDN()]; !p.lost && !p.unread["dns/"+n.FQDN()] && (r.listing || r.listTried.Before(since)) {
			return
		}
	}
	p.out.Verified = p.Facts.verify
	if len(addresses.plans) > 0 && p.Facts.listed.Before(since) {
		p.differ(condition.ReservedIPUnknown, "reserved IPs", "", "they cannot be listed: "+p.Facts.listError)
	} else {
		addresses.addressDifferences()
	}
	for _, n := range names {
		newNamePlanner(p, n).nameDifferences(since)
	}
}

func (p *pass) differ(kind inventory.EventType, subject, node, message string) {
	p.out.Differences = append(p.out.Differences, inventory.Difference{Kind: kind, Subject: subject, Node: node, Message: message})
}

func (p *addressPlanner) addressDifferences() {
	for _, q := range p.sorted() {
		a, seen := q.was, q.ip.seen
		switch {
		case q.forget:
		case seen.missing:
			p.differ(condition.ReservedIPMissing, q.address.String(), "", "the account has no such reserved IP")
		case a == nil || a.Node == "":
			p.differ(condition.ReservedIPUnassigned, q.address.String(), "", "no node is selected for it")
		case seen.droplet != a.Droplet:
			p.differ(condition.ReservedIPHolder, q.address.String(), a.Node,
				fmt.Sprintf("it is assigned to droplet %d instead of %s, droplet %d", seen.droplet, a.Node, a.Droplet))
		}
	}
}

func (d *namePlanner) nameDifferences(since time.Time) {
	fqdn, f := d.FQDN, d.f
	if f.list == nil || f.list.sent.Before(since) {
		d.differ(condition.DNSUnknown, fqdn, "", "its records cannot be listed: "+f.listError)
		return
	}
	ours := map[int64]inventory.DNSRecord{}
	if d.was != nil {
		for _, r := range d.was.Records {
			ours[r.ID] = r
		}
	}
	for _, x := range d.foreignRecords() {
		d.differ(condition.DNSForeign, fqdn, "", foreignText(x))
	}
	there := map[netip.Addr]bool{}
	for _, x := range f.list.all {
		r, mine := ours[x.ID]
		data, _ := netip.ParseAddr(x.Data)
		there[data] = true
		switch {
		case !mine: // another's, see foreignRecords
		case !shows(x, r.Address):
			d.differ(condition.DNSChanged, fqdn, r.Node, fmt.Sprintf("%s is now %s", text(r), x.Data))
		case r.Leaving:
			d.differ(condition.DNSLeaving, fqdn, r.Node, fmt.Sprintf("%s is pending removal: %s", text(r), r.Reason))
		case x.TTL != d.ttl:
			d.differ(condition.DNSTTL, fqdn, r.Node, fmt.Sprintf("%s has TTL %d instead of %d", text(r), x.TTL, d.ttl))
		}
	}
	for _, name := range d.nodes.order {
		st := d.nodes.status(name)
		if !st.isSettled() {
			continue
		}
		for _, a := range boundAddresses(st.node) {
			if !there[a] && d.nodes.addressConflict(name, a) == "" {
				d.differ(condition.DNSMissing, fqdn, name, fmt.Sprintf("%s %s (%s) is missing", recordType(a), a, name))
			}
		}
	}
}
