package fleet

import (
	"fmt"
	"time"

	"github.com/doproxy/doproxy/fleet/internal/draft"
	"github.com/doproxy/doproxy/fleet/internal/observe"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
)

// maxClockSkew is the difference between the wall clock and the term's clock that raises a condition.
const maxClockSkew = 5 * time.Second

// reportPauses reports the cluster's pause and those of single pools.
func reportPauses(view *observe.View, notes *draft.Notes) {
	if pause := view.State.Pause; pause != nil {
		notes.AddCondition("paused", condition.FleetPaused, "", "", pauseText(pause, "")).Fix = inventory.ResumeFix("")
	}
	for name, pool := range view.State.Pools.All() {
		if pool.Paused != nil {
			note := notes.AddCondition("paused "+name, inventory.EventPoolPaused, name, "", "pool "+name+" is "+pauseText(pool.Paused, " for it"))
			note.Fix, note.Recorded = inventory.ResumeFix(name), true // the event came with the pool's record
		}
	}
}

func pauseText(pause *inventory.Pause, whose string) string {
	why := ""
	if pause.Reason != "" {
		why = " (" + pause.Reason + ")"
	}
	return fmt.Sprintf("paused on %s since %s%s: nothing is created, deleted or tagged at DigitalOcean%s",
		pause.Node, pause.Since.UTC().Format(time.RFC3339), why, whose)
}

// reportClock reports that the leader's wall clock was set during its term.
func reportClock(view *observe.View, notes *draft.Notes) {
	if view.Ahead.Abs() < maxClockSkew {
		return
	}
	where := "ahead of"
	if view.Ahead < 0 {
		where = "behind"
	}
	notes.AddCondition("clock", condition.ClockSet, "", "", fmt.Sprintf(
		"the leader's clock jumped: it is %s %s the time used for records, which adjusts gradually",
		view.Ahead.Abs().Round(time.Second), where)).Fix = "restart the leader's agent to use the new time immediately"
}

// isTrusted reports whether the inventory is loaded, current, and still this cluster's.
func isTrusted(s *inventory.State, uid string) bool {
	return s.Listed && s.Err == nil && s.Meta != nil && s.Meta.UID == uid && s.Meta.Schema <= inventory.Schema
}

func reportUntrusted(s *inventory.State, uid string, notes *draft.Notes) {
	switch meta := s.Meta; {
	case !s.Listed:
		notes.AddCondition("mirror", condition.FleetHeld, "", "", "the inventory is not loaded yet: reconciliation is suspended")
	case s.Err != nil:
		// The store is unreachable: either the lease expires or the mirror catches up.
	case meta == nil:
		notes.AddCondition("meta", condition.FleetHeld, "", "",
			"the inventory's meta record is missing: reconciliation is suspended until it is restored")
	case meta.UID != uid:
		notes.AddCondition("meta", condition.FleetHeld, "", "",
			fmt.Sprintf("the inventory now belongs to cluster %s instead of %s: reconciliation "+
				"is suspended", meta.UID, uid))
	default:
		notes.AddCondition("meta", condition.FleetHeld, "", "", fmt.Sprintf(
			"the inventory has schema %d, but this version supports up to %d: reconciliation is suspended", meta.Schema, inventory.Schema))
	}
}

// reportQuarantine reports the pool and droplet records that cannot be read.
func reportQuarantine(view *observe.View, notes *draft.Notes) {
	for key, why := range view.State.Unreadable {
		if kind, names := inventory.ParseKey(key); kind == inventory.PoolKind || kind == inventory.DropletKind {
			notes.AddCondition("unreadable "+key, condition.FleetHeld, names[0], "",
				"a record cannot be read, so nothing is created or adopted in its pool: "+why)
		}
	}
}
