package ingress

import (
	"errors"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/control"
)

// records is what is known of one name's DNS records.
type records struct {
	listing      bool
	list         *nameList // nil before the first
	listTried    time.Time
	listEnded    time.Time
	listFailures int
	listError    string
	missing      bool // the account has no such domain

	creating map[netip.Addr]time.Time   // creates under way, by their Asked
	created  map[netip.Addr]created     // what became of the last
	creates  map[netip.Addr]backoff     // creates that failed in a row
	lately   map[netip.Addr][]time.Time // when the last createsHourly that went well were over
	made     map[int64]time.Time        // records made in this term: when that was known
	changing map[int64]bool             // deletes and TTL changes under way
	deletes  map[int64]change
	ttls     map[int64]change
	eager    bool // nothing is held back until the next failure
}

// nameList is the answer to one list call.
type nameList struct {
	sent time.Time
	all  []cloud.DNSRecord
}

// created is what became of a create. While the outcome is unknown, the record's Asked
// stays, until lists show whether there is a DNS record.
type created struct {
	asked   time.Time // that of the record when the call was sent
	ended   time.Time
	id      int64
	outcome outcome
	message string
}

type backoff struct {
	failures int
	last     time.Time
}

// change is a delete or a change of the TTL of one record.
type change struct {
	failures int // in a row
	tries    int
	sent     time.Time
	ended    time.Time
	gone     bool // the cloud said so
	message  string
}

func (r records) isBusy() bool { return r.listing || len(r.creating) > 0 || len(r.changing) > 0 }

// edit calls do with a copy whose maps may be changed, and stores it.
func (f *Facts) edit(fqdn string, do func(r *records)) {
	r := f.names[fqdn]
	r.creating, r.created, r.creates, r.lately = own(r.creating), own(r.created), own(r.creates), own(r.lately)
	r.made, r.changing = own(r.made), own(r.changing)
	r.deletes, r.ttls = own(r.deletes), own(r.ttls)
	do(&r)
	f.names[fqdn] = r
}

func own[K comparable, V any](m map[K]V) map[K]V {
	if m == nil {
		return map[K]V{}
	}
	return maps.Clone(m)
}

// StartRecords notes that the records of a name are about to be listed.
func (f *Facts) StartRecords(n Name, now time.Time) {
	f.edit(n.FQDN, func(r *records) { r.listing, r.listTried = true, now })
}

// EndRecords takes in the records of a name, or why there are none.
func (f *Facts) EndRecords(n Name, a control.Answer[[]cloud.DNSRecord]) {
	f.edit(n.FQDN, func(r *records) {
		r.listing, r.listEnded = false, a.Ended
		if a.Err != nil {
			r.listFailures++
			_, r.listError = f.classify(a.Err)
			r.missing = errors.Is(a.Err, cloud.ErrNotFound)
			return
		}
		r.listFailures, r.listError, r.missing = 0, "", false
		r.list = &nameList{sent: a.Sent, all: a.Value}
		there := map[int64]bool{}
		for _, x := range a.Value {
			there[x.ID] = true
		}
		for id := range r.deletes { // ids are not used again
			if !there[id] && !r.changing[id] {
				d := r.deletes[id]
				d.gone = true
				r.deletes[id] = d
			}
		}
	})
}

// StartCreate notes that a create is about to be sent.
func (f *Facts) StartCreate(c Create, _ time.Time) {
	f.edit(c.FQDN, func(r *records) { r.creating[c.Address] = c.Asked })
}

// EndCreate takes in what became of a create.
func (f *Facts) EndCreate(c Create, a control.Answer[cloud.DNSRecord]) {
	f.edit(c.FQDN, func(r *records) {
		delete(r.creating, c.Address)
		if errors.Is(a.Err, control.ErrNotSent) {
			r.created[c.Address] = created{asked: c.Asked, outcome: failed}
			return
		}
		o := created{asked: c.Asked, ended: a.Ended}
		o.outcome, o.message = f.classify(a.Err)
		if a.Err == nil {
			o.id = a.Value.ID
			r.made[o.id] = a.Ended
			last := append(slices.Clone(r.lately[c.Address]), a.Ended)
			r.lately[c.Address] = last[max(0, len(last)-createsHourly):]
			delete(r.creates, c.Address)
		} else {
			b := r.creates[c.Address]
			r.creates[c.Address] = backoff{b.failures + 1, a.Ended}
			r.eager = false
		}
		r.created[c.Address] = o
	})
}

// StartDelete and StartTTL note a change that is about to be sent.
func (f *Facts) StartDelete(c Change, now time.Time) {
	f.edit(c.FQDN, func(r *records) {
		r.changing[c.Record.ID] = true
		d := r.deletes[c.Record.ID]
		d.sent = now
		r.deletes[c.Record.ID] = d
	})
}

// StartTTL records that a change of a record's TTL is sent.
func (f *Facts) StartTTL(c Change, now time.Time) {
	f.edit(c.FQDN, func(r *records) {
		r.changing[c.Record.ID] = true
		d := r.ttls[c.Record.ID]
		d.sent = now
		r.ttls[c.Record.ID] = d
	})
}

// EndDelete takes in what became of a delete.
func (f *Facts) EndDelete(c Change, a control.Answer[control.None]) {
	f.edit(c.FQDN, func(r *records) {
		delete(r.changing, c.Record.ID)
		d := r.deletes[c.Record.ID]
		d.ended, d.message = a.Ended, ""
		if a.Err == nil || errors.Is(a.Err, cloud.ErrNotFound) && !f.mayBeTooNew(a.Sent) {
			d.gone, d.failures = true, 0
		} else {
			d.failures++
			_, d.message = f.classify(a.Err)
			r.eager = false
		}
		r.deletes[c.Record.ID] = d
	})
}

// EndTTL takes in what became of a change of a TTL.
func (f *Facts) EndTTL(c Change, a control.Answer[control.None]) {
	f.edit(c.FQDN, func(r *records) {
		delete(r.changing, c.Record.ID)
		d := r.ttls[c.Record.ID]
		d.ended, d.message, d.failures = a.Ended, "", 0
		d.tries++
		if a.Err != nil {
			d.failures = r.ttls[c.Record.ID].failures + 1
			_, d.message = f.classify(a.Err)
			r.eager = false
		}
		r.ttls[c.Record.ID] = d
	})
}
