package fleet

import (
	"errors"
	"time"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/control"
	"github.com/doproxy/doproxy/inventory"
)

// errTooNew replaces a 404 about a droplet that was just created, so that the call is retried. The cloud's client knows only of
// its own creates, and not of those of the previous leader.
var errTooNew = errors.New("not found, which DigitalOcean may report right after a create")

// doubtNotFound returns end for calls about a droplet, with errTooNew in place of a 404 that does not prove that it is gone.
func doubtNotFound[Q, A any](c *controller, id func(Q) int64, end func(Q, control.Answer[A])) func(Q, control.Answer[A]) {
	return func(about Q, a control.Answer[A]) {
		in := Input{Now: a.Ended, Settings: c.Settings, Facts: c.facts}
		if errors.Is(a.Err, cloud.ErrNotFound) && in.isTooNew(id(about), a.Sent) {
			a.Err = errTooNew
		}
		end(about, a)
	}
}

// isTooNew says whether the cloud may not have found a droplet by its id yet at a time. That lasts at most as long as lists may lack it.
func (in *Input) isTooNew(id int64, at time.Time) bool {
	f := in.Facts
	if !f.deletes[id].done.IsZero() {
		return false
	}
	isNew := func(d *inventory.Droplet) bool {
		return d != nil && d.ID == id && at.Before(in.recordedTime(later(existsSince(d), d.Asked)).Add(in.Settings.ListLag))
	}
	if name := f.resting.names[id]; name != "" {
		return isNew(f.resting.state.Droplets.Get(name))
	}
	for _, d := range f.vanished {
		if isNew(d) {
			return true
		}
	}
	c := f.resting.unmatched[id]
	return c != nil && at.Sub(c.Created).Abs() < in.Settings.ListLag
}

// existsSince returns a time at which a droplet on record existed already.
func existsSince(d *inventory.Droplet) time.Time {
	if !d.Active.IsZero() && d.Active.Before(d.Since) {
		return d.Active
	}
	return d.Since
}
