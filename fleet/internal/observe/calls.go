package observe

import (
	"cmp"
	"errors"
	"time"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/control"
)

// dropletCalls tracks all calls about one droplet ID. At most one is in flight.
type dropletCalls struct {
	isBusy    bool
	lookup    Lookup
	deletion  Deletion
	tagging   Tagging
	poweredOn time.Time
}

func (c *dropletCalls) isEmpty() bool {
	return !c.isBusy && c.lookup.SentAt.IsZero() && c.deletion == Deletion{} && c.tagging == Tagging{} && c.poweredOn.IsZero()
}

var noCalls dropletCalls

// calls returns a droplet's calls for reading.
func (f *Facts) calls(id int64) *dropletCalls { return cmp.Or(f.droplets[id], &noCalls) }

// edit returns a droplet's calls for writing.
func (f *Facts) edit(id int64) *dropletCalls {
	if f.droplets[id] == nil {
		f.droplets[id] = new(dropletCalls)
	}
	return f.droplets[id]
}

func (f *Facts) setBusy(id int64, isBusy bool) {
	c := f.edit(id)
	switch {
	case isBusy && !c.isBusy:
		f.api.InFlight++
	case !isBusy && c.isBusy:
		f.api.InFlight--
	}
	c.isBusy = isBusy
}

// Lookup is the latest response about a single droplet.
type Lookup struct {
	SentAt   time.Time // zero if there was no call
	Result   LookupResult
	Droplet  cloud.Droplet // for Found and Untagged
	Failures int           // consecutive
}

// LookupResult classifies a Lookup.
type LookupResult uint8

// Results of a lookup.
const (
	NoResponse LookupResult = iota
	Found
	Untagged // it exists without the cluster's tag
	Retagged // its tag was restored at SentAt
	NotFound // final, since IDs are not reused, unless a later response contradicts it
)

// deleteRetries is the number of failed calls after which a delete counts as rejected.
const deleteRetries = 4

// Deletion tracks the delete calls for a droplet.
type Deletion struct {
	Attempts  int
	Sent      time.Time // of the last call
	Accepted  time.Time // when the cloud last accepted one
	Rejection string    // the error, if the last call was rejected
	// Failure is a rejection, or the last of several errors. Only an accepted call clears it.
	Failure string
	InBatch bool // the last call was for a batch

	// absent counts the consecutive lists that omit a batch-deleted droplet. Before absentFrom, it may be too new to be listed.
	absent     int
	absentFrom time.Time
}

// Tagging tracks the calls that tag a droplet.
type Tagging struct {
	Sent      time.Time // of the last call
	Attempts  int
	IsDone    bool
	Rejection string // the error, if that call was rejected
	// NeedsConfirmation means that the rejection was for a missing pool tag, which an operator can waive.
	NeedsConfirmation bool
}

// StartGet records a get that is about to be sent.
func (f *Facts) StartGet(id int64, _ time.Time) {
	f.setBusy(id, true)
	f.api.Gets++
}

// StartDelete records a delete that is about to be sent.
func (f *Facts) StartDelete(id int64, now time.Time) {
	f.setBusy(id, true)
	a := f.calls(id).deletion
	a.Attempts++
	a.Sent = now
	a.InBatch = false
	f.edit(id).deletion = a
}

// StartAdopt records a call that is about to tag a droplet.
func (f *Facts) StartAdopt(req cloud.AdoptRequest, now time.Time) {
	f.setBusy(req.ID, true)
	t := f.calls(req.ID).tagging
	t.Sent = now
	t.Attempts++
	f.edit(req.ID).tagging = t
}

// EndGet records the response to a GET.
func (f *Facts) EndGet(id int64, a control.Answer[cloud.Droplet]) {
	f.setBusy(id, false)
	f.api.Gets--
	before := f.calls(id).lookup
	if before.Result == NotFound && !a.Sent.After(before.SentAt) {
		return
	}
	var rejected *cloud.RefusedError
	switch {
	case a.Err == nil:
		f.edit(id).lookup = Lookup{SentAt: a.Sent, Result: Found, Droplet: a.Value}
	case errors.Is(a.Err, cloud.ErrNotFound):
		f.edit(id).lookup = Lookup{SentAt: a.Sent, Result: NotFound}
	case errors.As(a.Err, &rejected) && rejected.ID == cloud.NotOurs:
		f.edit(id).lookup = Lookup{SentAt: a.Sent, Result: Untagged, Droplet: a.Value}
	default:
		f.recordThrottling(a.Err, a.Ended)
		next := Lookup{SentAt: a.Sent, Failures: before.Failures + 1}
		if before.Result == NotFound {
			next.Result = NotFound
		}
		f.edit(id).lookup = next
	}
}

// EndDelete records the response to a delete.
func (f *Facts) EndDelete(id int64, a control.Answer[control.None]) {
	f.setBusy(id, false)
	d := f.calls(id).deletion
	d.Rejection = ""
	var rejected *cloud.RefusedError
	switch {
	case a.Err == nil:
		d.Accepted, d.Failure = a.Ended, ""
	case errors.Is(a.Err, cloud.ErrNotFound):
		f.edit(id).lookup = Lookup{SentAt: a.Ended, Result: NotFound}
	case errors.As(a.Err, &rejected):
		d.Rejection, d.Failure = rejectionText(rejected), rejectionText(rejected)
	default:
		if d.Attempts >= deleteRetries && !errors.Is(a.Err, cloud.ErrThrottled) && !errors.Is(a.Err, control.ErrNotSent) {
			d.Failure = a.Err.Error()
		}
		f.recordThrottling(a.Err, a.Ended)
	}
	f.edit(id).deletion = d
}

// EndAdopt records the response to an adoption.
func (f *Facts) EndAdopt(req cloud.AdoptRequest, a control.Answer[control.None]) {
	id := req.ID
	f.setBusy(id, false)
	t := f.calls(id).tagging
	t.Rejection, t.NeedsConfirmation = "", false
	var rejected *cloud.RefusedError
	switch {
	case a.Err == nil:
		t.IsDone = true
		switch f.calls(id).lookup.Result {
		case NotFound:
		case Untagged:
			f.edit(id).lookup = Lookup{SentAt: a.Ended, Result: Retagged}
		default:
			f.edit(id).lookup = Lookup{} // its tags have changed
		}
	case errors.Is(a.Err, cloud.ErrNotFound):
		t.Rejection = notAtDigitalOcean
		f.edit(id).lookup = Lookup{SentAt: a.Ended, Result: NotFound}
	case errors.As(a.Err, &rejected):
		t.Rejection, t.NeedsConfirmation = rejectionText(rejected), rejected.ID == cloud.NotOptedIn
	default:
		f.recordThrottling(a.Err, a.Ended)
	}
	f.edit(id).tagging = t
}

// StartPowerOn records that a droplet is about to be powered on.
func (f *Facts) StartPowerOn(id int64, now time.Time) {
	f.setBusy(id, true)
	f.edit(id).poweredOn = now
}

// EndPowerOn records the response to a power-on. It is not retried: a droplet that stays off is replaced.
func (f *Facts) EndPowerOn(id int64, a control.Answer[control.None]) {
	f.setBusy(id, false)
	if a.Err != nil {
		f.recordThrottling(a.Err, a.Ended)
	}
}

func rejectionText(r *cloud.RefusedError) string {
	if r.Message == "" {
		return r.ID
	}
	return r.Message
}
