package capacity

import (
	"cmp"
	"time"

	"github.com/doproxy/doproxy/control"
	"github.com/doproxy/doproxy/fleet/internal/draft"
	"github.com/doproxy/doproxy/inventory"
)

// overdueAfter is when a single failure is reported. No second one comes while lists cannot show that the first had no effect, as for
// five minutes after a cluster has lost its last droplet.
const overdueAfter = 2 * time.Minute

// awaitRetry schedules a plan for the end of a droplet's backoff after failed create calls. It returns false if it has none.
func (gr *grower) awaitRetry(m *draft.Droplet) bool {
	settings := gr.view.Settings
	return gr.notes.WaitUntil(gr.view.FailedCreates(m.Droplet).RetryAt(settings.RetryMin, settings.RetryMax))
}

// awaitExpiry schedules a plan for when a failure says nothing about the API any more. It returns false if that time has come: a retry
// that is long overdue waits for something else, such as a limit.
func (gr *grower) awaitExpiry(failed time.Time) bool {
	return gr.notes.WaitUntil(failed.Add(gr.view.Settings.RetryMax + overdueAfter))
}

// reportFailingCreates raises a condition while the pool waits for a droplet whose create calls keep failing.
func (gr *grower) reportFailingCreates() {
	var longest control.Streak
	var inherited *inventory.Condition
	for _, m := range gr.pool.Droplets() {
		if m.Phase != inventory.Requested || !m.IsStaying() {
			continue
		}
		inherited = cmp.Or(inherited, gr.view.InheritedFailure(m.Droplet))
		if streak := gr.view.FailedCreates(m.Droplet); gr.awaitExpiry(streak.Ended) && streak.Failures > longest.Failures {
			longest = streak
		}
	}

	isOverdue := longest.Failures == 1 && !gr.notes.WaitUntil(longest.Ended.Add(overdueAfter))
	switch {
	case longest.IsLasting() || isOverdue:
		c := longest.Condition(inventory.EventCloudUnavailable, "create droplets")
		c.Pool = gr.pool.Name()
		c.Key += " " + c.Pool
		gr.notes.Conditions = append(gr.notes.Conditions, c)
	case inherited != nil && gr.awaitExpiry(gr.view.Term):
		gr.notes.Conditions = append(gr.notes.Conditions, *inherited)
	}
}
