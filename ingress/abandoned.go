package ingress

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
)

// The records of a name that leaves ingress.dns stay at DigitalOcean, because clients may still use them. They no longer follow the nodes,
// and DigitalOcean gives a deleted node's address to another customer, so each is a condition until someone deletes it.

// abandonRecords stops managing the records of a name.
func (d *namePlanner) abandonRecords(why string) {
	next := *d.was
	next.Records = nil
	next.Error = ""
	next.Abandoned = slices.Clone(d.was.Abandoned)
	for _, r := range d.was.Records {
		next.Abandoned = append(next.Abandoned, inventory.DNSRecord{Address: r.Address, Node: r.Node, ID: r.ID, Asked: r.Asked, Since: d.now})
	}

	event := inventory.Event{Time: d.now, Type: condition.DNSForgotten, Message: remainText(d.was, why)}
	d.out.Groups = append(d.out.Groups, Group{Writes: []Write{{DNS: &next}}, Events: []inventory.Event{event}})
}

// watchAbandoned reports the abandoned records of a name, and forgets the name once none is left.
func (d *namePlanner) watchAbandoned() {
	remaining := d.remainingRecords()
	if d.f.missing || len(remaining) == 0 {
		d.out.Groups = append(d.out.Groups, Group{Writes: []Write{{DNS: d.was, Delete: true}}})
		return
	}

	if len(remaining) < len(d.was.Abandoned) { // a record that has been edited is no longer the cluster's
		next := *d.was
		next.Abandoned = remaining
		d.out.Groups = append(d.out.Groups, Group{Writes: []Write{{DNS: &next}}})
	}
	for _, r := range remaining {
		if r.ID != 0 {
			d.reportAbandoned(r)
		}
	}
	d.listRecords()
}

// remainingRecords returns the abandoned records that still exist. Until a list can show them all, that is assumed of each.
func (d *namePlanner) remainingRecords() (remaining []inventory.DNSRecord) {
	for _, r := range d.was.Abandoned {
		if d.f.list == nil || !d.f.list.sent.After(d.visibleAfter(r.Since)) {
			remaining = append(remaining, r)
			continue
		}
		i := slices.IndexFunc(d.f.list.all, func(x cloud.DNSRecord) bool { return shows(x, r.Address) && (r.ID == 0 || r.ID == x.ID) })
		if i >= 0 {
			r.ID = d.f.list.all[i].ID
			remaining = append(remaining, r)
		}
	}
	return remaining
}

func (d *namePlanner) reportAbandoned(r inventory.DNSRecord) {
	c := d.condition(fmt.Sprintf("dns %s %s abandoned", d.FQDN, r.Address), condition.DNSAbandoned, "", fmt.Sprintf(
		"%s is no longer in ingress.dns, but still has %s: another customer may get that address once the node is deleted", d.FQDN, text(r)))
	c.Fix = fmt.Sprintf("run `doctl compute domain records delete %s %d`, or add the name to ingress.dns again", d.Domain, r.ID)
	c.Parameters = map[string]string{
		inventory.ParameterAddress:  r.Address.String(),
		condition.ParameterDomain:   d.Domain,
		condition.ParameterHost:     d.FQDN,
		condition.ParameterRecordID: strconv.FormatInt(r.ID, 10),
	}
}

// reclaimAbandoned manages the records of a name again that has returned to ingress.dns.
func (d *namePlanner) reclaimAbandoned() {
	for _, r := range d.next.Abandoned {
		d.next.Records = append(d.next.Records, r)
		d.ours[r.ID] = true
		d.changed = true
	}
	d.next.Abandoned = nil
}
