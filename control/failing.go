package control

import (
	"time"

	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory"
)

// streakMemory is how long a failing call is reported without a retry. It exceeds the usual backoffs, so the call is then no longer needed.
const streakMemory = 6 * time.Minute

// streaks has the failures of one controller's calls, by their kind.
type streaks map[string]Streak

func (all streaks) record(c Call, err error, sent, ended time.Time) {
	if c.IsReportedByPlan {
		return
	}
	streak := all[c.kind]
	streak.Record(err, sent, ended)
	all[c.kind] = streak
}

// conditions returns one for each kind of call that keeps failing, and when the first of them expires.
func (all streaks) conditions(now time.Time) (failing []inventory.Condition, expiry time.Time) {
	for kind, streak := range lists.ByKey(all) {
		if until := streak.Ended.Add(streakMemory); streak.IsLasting() && now.Before(until) {
			failing = append(failing, streak.Condition(inventory.EventCallFailing, kind))
			expiry = timing.Sooner(expiry, until)
		}
	}
	return failing, expiry
}
