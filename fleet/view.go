package fleet

import (
	"time"

	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/scalein"
)

// view is what a plan is made from: the input, and what follows from it alone. The observe
// pass completes it; later passes only read it. Its methods change nothing.
type view struct {
	Input
	now   time.Time // Input.Now as it reads back from a record
	f     *Facts
	nodes liveNodes

	listTrust listTrust
	// unreadableDroplets are those whose record cannot be read, unreadablePools the pools
	// that have one or cannot be read themselves.
	unreadableDroplets, unreadablePools map[string]bool

	names map[int64]string // see recordOf; nil until it is needed
}

func newView(in Input) view {
	return view{Input: in, now: in.Now.Round(0).UTC(), f: in.Facts}
}

// recordOf returns the name under which an id is on record; empty if it is not.
func (v *view) recordOf(id int64) string {
	if v.names == nil {
		v.names = v.f.recordedIDs(v.State)
	}
	return v.names[id]
}

// hasList says whether the cloud's list was read whole in this term.
func (v *view) hasList() bool {
	return v.f.List != nil && !v.f.List.Sent.Before(v.f.Term)
}

// isListed says whether the cloud's last list has a droplet.
func (v *view) isListed(id int64) bool { return v.f.List != nil && v.f.List.byID[id] != nil }

// isThrottled says whether the cloud refuses calls now.
func (v *view) isThrottled() bool { return v.now.Before(v.f.ThrottledUntil) }

// isRebuilding says whether the inventory was begun anew a short while ago.
func (v *view) isRebuilding() bool { return v.isRecent(v.State.Meta.Rebuilt, rebuildFor) }

// isRepairing says whether an operator asked a short while ago for differences to be repaired.
func (v *view) isRepairing() bool {
	return !v.f.repair.IsZero() && v.now.Before(v.f.repair.Add(repairFor))
}

// isPaused says whether an operator wants no change at the cloud, or none for this pool.
// Droplets that are draining go on to Deleting in the records; their delete calls wait.
func (v *view) isPaused(pool string) bool {
	if v.State.Pause != nil {
		return true
	}
	record := v.State.Pools.Get(pool)
	return record != nil && record.Paused != nil
}

func (v *view) limits() inventory.Limits {
	if v.State.Settings == nil {
		return inventory.Limits{}
	}
	return v.State.Settings.Limits
}

// valueOf returns a limit, or 0 if nobody has set it; both 0 and less are no limit.
func valueOf(limit *int) int {
	if limit == nil {
		return 0
	}
	return *limit
}

// isConfirmed says whether an operator has confirmed that this very droplet may leave.
func (v *view) isConfirmed(m *dropletDraft) bool {
	return scalein.IsConfirmed(v.State, m.d) && v.isRecent(v.State.Confirms.Get(m.d.Pool).Since, scalein.ConfirmationLife)
}

// isAbsent says whether the droplet is certainly not at the cloud, or gone in the cloud's
// words, which HAProxy does not contradict.
func (v *view) isAbsent(m *dropletDraft) bool {
	return m.cloudState == notRequested || m.cloudState == goneFromCloud && !v.nodes.hasQuorum(m.d, inventory.Up)
}

// mayServe says whether losing the droplet may cost clients something. One that boots may
// serve too: an older copy of the inventory has it as it once was. It serves nobody only if a
// quorum of HAProxies has checked it and none finds it up.
func (v *view) mayServe(m *dropletDraft) bool {
	switch {
	case v.isAbsent(m):
		return false
	case m.d.Phase == inventory.Serving:
		return true
	case m.d.Phase != inventory.Booting || !reachable(m.d):
		return false
	}
	return m.d.Adopted || !v.nodes.hasQuorum(m.d, inventory.Down) || v.nodes.countHealth(m.d, inventory.Up) > 0
}
