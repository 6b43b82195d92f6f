package observe

import (
	"time"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/control"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/scalein"
)

// rebuildFor is how long after a rebuild tags substitute for missing records.
const rebuildFor = time.Hour

// adoptFor is how long after a rebuild lists may still omit droplets whose creation the lost store had begun.
const adoptFor = 2 * time.Minute

// View is everything that is known at one instant. The planning stages only read it.
type View struct {
	Input

	Nodes *Nodes
	// ListTrust is set by Survey.
	ListTrust ListTrust

	// These are copied from the Facts.
	Term           time.Time
	List           *List
	ThrottledUntil time.Time
	API            API
	Verification   Verification

	facts *Facts
	names map[int64]string // built on first use by RecordOf
	// recordsLost caches the time that MayOmitLostCreates finds.
	recordsLost *time.Time
}

// Input is what a View needs besides the Facts. See fleet.Input.
type Input struct {
	Now      time.Time
	Ahead    time.Duration
	Settings Settings
	State    *inventory.State
	Floor    map[string]int64
}

// repairFor is how long `verify --repair` accepts changes to many droplets.
const repairFor = 2 * time.Minute

// NewView returns a view, which is valid until the facts change.
func NewView(in Input, f *Facts) *View {
	in.Now = in.Now.Round(0).UTC() // as it reads back from a record
	return &View{
		Input: in, Nodes: NewNodes(in.State), facts: f,
		Term: f.Term, List: f.List, ThrottledUntil: f.ThrottledUntil, API: f.api, Verification: f.verify,
	}
}

// Lookup returns the latest response about a droplet.
func (v *View) Lookup(id int64) *Lookup { return &v.facts.calls(id).lookup }

// FoundSinceList returns a droplet from a GET that is at least as recent as the list, or nil.
func (v *View) FoundSinceList(id int64) *cloud.Droplet {
	if lookup := v.Lookup(id); lookup.Result == Found && !lookup.SentAt.Before(v.List.Sent) {
		return &lookup.Droplet
	}
	return nil
}

// Deletion returns the status of a droplet's delete calls.
func (v *View) Deletion(id int64) Deletion { return v.facts.calls(id).deletion }

// Tagging returns the status of a droplet's tag calls.
func (v *View) Tagging(id int64) Tagging { return v.facts.calls(id).tagging }

// PoweredOnAt returns when this leader powered a droplet on, or zero.
func (v *View) PoweredOnAt(id int64) time.Time { return v.facts.calls(id).poweredOn }

// IsBusy reports whether a call about a droplet is in flight.
func (v *View) IsBusy(id int64) bool { return v.facts.calls(id).isBusy }

// Batch returns the status of a delete batch.
func (v *View) Batch(name string) Batch { return v.facts.batches[name] }

// Catalog returns the sizes and SSH keys that were fetched in this term.
func (v *View) Catalog() *inventory.Sizes { return &v.facts.Sizes }

// Backoff returns the delay after a number of consecutive failures.
func (v *View) Backoff(failures int) time.Duration {
	return control.Backoff(failures, v.Settings.RetryMin, v.Settings.RetryMax)
}

// RecordOf returns the name of the record with an ID, or "".
func (v *View) RecordOf(id int64) string {
	if v.names == nil {
		v.names = v.facts.recordedIDs(v.State)
	}
	return v.names[id]
}

// HasList reports whether a list has succeeded in this term.
func (v *View) HasList() bool {
	return v.List != nil && !v.List.Sent.Before(v.Term)
}

// IsListed reports whether the latest list contains a droplet.
func (v *View) IsListed(id int64) bool { return v.List.Find(id) != nil }

// IsThrottled reports whether the cloud's rate limit blocks calls.
func (v *View) IsThrottled() bool { return v.Now.Before(v.ThrottledUntil) }

// IsJustRebuilt reports whether droplets that the rebuilt inventory does not know may still appear.
func (v *View) IsJustRebuilt() bool { return v.IsRecent(v.State.Meta.Rebuilt, adoptFor) }

// IsRebuilding reports whether the inventory was rebuilt recently.
func (v *View) IsRebuilding() bool { return v.IsRecent(v.State.Meta.Rebuilt, rebuildFor) }

// IsRepairing reports whether `verify --repair` ran recently.
func (v *View) IsRepairing() bool {
	return !v.facts.repair.IsZero() && v.Now.Before(v.facts.repair.Add(repairFor))
}

// IsPaused reports whether the cluster or the pool is paused. Drains still finish, but delete calls wait.
func (v *View) IsPaused(pool string) bool {
	if v.State.Pause != nil {
		return true
	}
	record := v.State.Pools.Get(pool)
	return record != nil && record.Paused != nil
}

// Limits returns the cluster's limits.
func (v *View) Limits() inventory.Limits {
	if v.State.Settings == nil {
		return inventory.Limits{}
	}
	return v.State.Settings.Limits
}

// IsConfirmed reports whether an operator has confirmed a droplet's removal.
func (v *View) IsConfirmed(d *inventory.Droplet) bool {
	return scalein.IsConfirmed(v.State, d) && v.IsRecent(v.State.Confirms.Get(d.Pool).Since, scalein.ConfirmationLife)
}
