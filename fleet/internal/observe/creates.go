package observe

import (
	"errors"
	"time"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/control"
	"github.com/doproxy/doproxy/inventory"
)

// Create is a create call for droplets whose records carry Asked. It must end by Asked plus Settings.CreateTimeout.
type Create struct {
	Pool     string
	Names    []string
	Template inventory.Template
	Asked    time.Time
	// Generation and TemplateHash are those of the droplets' records.
	Generation   int64
	TemplateHash string
}

// createCall tracks the create call for one name. An ambiguous call is not tracked: the record keeps its Asked time until lists show what
// happened.
type createCall struct {
	result *CreateResult // nil while the call is in flight
}

// CreateResult is the definite result of a create call for one name.
type CreateResult struct {
	Asked          time.Time // identifies the call
	Created        *cloud.Droplet
	Rejection      string // the cloud's error message
	Field          string // see cloud.RefusedError
	IsSoldOut      bool
	ThrottledUntil time.Time
	IsUnsent       bool
}

// StartCreate records that a create call is about to be sent.
func (f *Facts) StartCreate(c Create, _ time.Time) {
	f.addCreateCalls(c.Pool, 1)
	for _, name := range c.Names {
		f.creates[name] = createCall{}
	}
}

// EndCreate records the response to a create call. Names that it leaves in doubt get no result.
func (f *Facts) EndCreate(c Create, a control.Answer[[]cloud.Droplet]) {
	f.addCreateCalls(c.Pool, -1)
	for _, name := range c.Names {
		delete(f.creates, name)
		streak := f.failedCreates[name]
		streak.Record(a.Err, a.Sent, a.Ended)
		f.failedCreates[name] = streak
	}
	var rejected *cloud.RefusedError
	var throttled *cloud.ThrottledError
	failure := &CreateResult{Asked: c.Asked}
	switch {
	case a.Err == nil:
		for i := range a.Value {
			f.creates[a.Value[i].Name] = createCall{&CreateResult{Asked: c.Asked, Created: &a.Value[i]}}
		}
		return
	case errors.Is(a.Err, control.ErrNotSent):
		failure.IsUnsent = true
	case errors.As(a.Err, &rejected):
		failure.Rejection, failure.Field, failure.IsSoldOut = rejectionText(rejected), rejected.Field, errors.Is(a.Err, cloud.ErrCapacity)
	case errors.As(a.Err, &throttled):
		f.recordThrottling(a.Err, a.Ended)
		failure.ThrottledUntil = throttled.Until
	default:
		return
	}
	for _, name := range c.Names {
		f.creates[name] = createCall{failure}
	}
}

func (f *Facts) addCreateCalls(pool string, n int) {
	p := f.pools[pool]
	p.createCalls = max(0, p.createCalls+n)
	f.pools[pool] = p
}

// CreateCalls returns the number of a pool's create calls in flight.
func (v *View) CreateCalls(pool string) int { return v.facts.pools[pool].createCalls }

// IsCreating reports whether this leader's create call for a droplet is in flight.
func (v *View) IsCreating(d *inventory.Droplet) bool {
	c, ok := v.facts.creates[d.Name]
	return ok && c.result == nil
}

// FailedCreates returns this term's consecutive create calls for a droplet whose outcome was unknown. Each droplet has its own, so that
// an outage of one region delays no other.
func (v *View) FailedCreates(d *inventory.Droplet) control.Streak {
	return v.facts.failedCreates[d.Name]
}

// InheritedFailure returns the previous leader's condition about the failing creates of a droplet that it had requested, or nil.
func (v *View) InheritedFailure(d *inventory.Droplet) *inventory.Condition {
	if !d.Created.Before(v.Term) {
		return nil
	}
	return v.facts.pools[d.Pool].failingCreates
}
