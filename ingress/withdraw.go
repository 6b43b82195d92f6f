package ingress

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
)

// planRemovedName decides about a name that is no longer in the settings. Its records remain, unless the change marked them all as leaving.
func planRemovedName(p *pass, was *inventory.DNSRecords) {
	name := inventory.DNSName{Domain: was.Domain, Name: "@"}
	if label, isBelow := strings.CutSuffix(was.FQDN, "."+was.Domain); isBelow {
		name.Name = label
	}
	d := newNamePlanner(p, name)

	staysPublished := slices.ContainsFunc(was.Records, func(r inventory.DNSRecord) bool { return !r.Leaving })
	switch {
	case len(was.Records) == 0:
		d.watchAbandoned()
	case !staysPublished:
		d.withdrawRecords()
		d.listRecords()
	case !awaitsSettings(p, was):
		d.abandonRecords("is no longer in ingress.dns")
	}
}

// withdrawRecords deletes the cluster's records of a name while another machine has one, and then forgets the name.
func (d *namePlanner) withdrawRecords() {
	if d.f.missing {
		forgetName(d.pass, d.was, "is no longer in ingress.dns")
		return
	}
	if d.isPaused() {
		d.condition("dns "+d.FQDN+" withdrawn", condition.DNSKept, "", d.FQDN+": its records are kept because "+whyPaused).Fix =
			inventory.ResumeFix("")
		return
	}
	// Only a later list shows a record that was created just before the change.
	settled := d.termTime(d.was.Records[0].Since).Add(d.Settings.Settle)
	if !d.waitUntil(settled) {
		return
	}
	if l := d.f.list; l == nil || l.sent.Before(settled) || d.now.Sub(l.sent) > d.Settings.ListFresh {
		d.urgent = true
		return
	}

	own := d.listedOwnRecords()
	switch {
	case len(own) == 0:
		d.dnsEventf(condition.DNSRemoved, "", "this cluster's records were removed: %s", d.was.Records[0].Reason)
		d.out.Groups = append(d.out.Groups, Group{Writes: []Write{{DNS: d.was, Delete: true}}, Events: d.events})
	case len(d.foreignRecords()) == 0:
		d.abandonRecords("is no longer in ingress.dns, and resolves to no other machine")
	default:
		for _, x := range own {
			d.withdrawRecord(x)
		}
	}
}

// listedOwnRecords returns the listed records that have one of the stored addresses, and that were not deleted since.
func (d *namePlanner) listedOwnRecords() (own []cloud.DNSRecord) {
	for _, x := range d.f.list.all {
		isOwn := slices.ContainsFunc(d.was.Records, func(r inventory.DNSRecord) bool { return shows(x, r.Address) })
		if isOwn && !d.f.deletes[x.ID].gone {
			own = append(own, x)
		}
	}
	return own
}

func (d *namePlanner) withdrawRecord(x cloud.DNSRecord) {
	var retryAt time.Time
	if del := d.f.deletes[x.ID]; del.failures > 0 {
		retryAt = del.ended.Add(d.Settings.backoff(del.failures))
		d.condition(fmt.Sprintf("dns %s %s", d.FQDN, x.Data), condition.DNSFailing, "",
			fmt.Sprintf("%s: %s %s cannot be deleted (will retry): %s", d.FQDN, x.Type, x.Data, del.message))
	}
	if d.waitUntil(retryAt) && d.spendShare(shareDNSDeletes) {
		d.out.Deletes = append(d.out.Deletes, Change{d.Name, cloud.DNSRecord{ID: x.ID}})
	}
}
