package calls

import (
	"fmt"
	"time"

	"github.com/doproxy/doproxy/fleet/internal/observe"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory"
)

// ownershipTTL is how long a sighting of the cluster's tag authorizes a delete. It exceeds the default Settings.PollIdle, so regular
// lists suffice.
const ownershipTTL = 90 * time.Second

// Delete requests a droplet's deletion, with backoff. It verifies ownership first, because anyone who can write to the store could name
// any droplet of the account.
func (q *Queue) Delete(d *inventory.Droplet) {
	deletion := q.view.Deletion(d.ID)
	if deletion.Attempts > 0 {
		again := deletion.Sent.Add(q.view.Backoff(deletion.Attempts))
		if !deletion.Accepted.IsZero() { // an accepted delete takes time
			again = timing.Later(again, deletion.Accepted.Add(q.view.Settings.RemoveDeadline))
		}
		if q.notes.WaitUntil(again) {
			return
		}
		switch list, lookup := q.view.List, q.view.Lookup(d.ID); {
		case deletion.Accepted.IsZero():
		case deletion.InBatch:
			if list.Find(d.ID) == nil || !list.Sent.After(again) {
				return // lists show whether it still exists
			}
		case lookup.Result == observe.NoResponse || !lookup.SentAt.After(deletion.Accepted):
			q.Get(d.ID, again) // repeat the delete only if it still exists
			return
		}
	}
	switch {
	case q.view.IsPaused(d.Pool), !q.confirmOwnership(d), q.view.IsBusy(d.ID):
	case q.view.IsThrottled():
		q.ReportThrottled()
	default:
		q.Deletes = append(q.Deletes, d.ID)
	}
}

// confirmOwnership reports whether a droplet was recently seen with the cluster's tag and is not a load balancer. If that is unknown,
// it requests a GET.
func (q *Queue) confirmOwnership(d *inventory.Droplet) bool {
	if node := q.view.State.LoadBalancer(d.ID); node != "" {
		q.notes.AddCondition("delete "+d.Name, condition.DropletRefused, d.Pool, d.Name, fmt.Sprintf(
			"droplet %d, recorded as %s, is load balancer %s and will not be deleted", d.ID, d.Name, node))
		return false
	}
	oldest := q.view.Now.Add(-ownershipTTL)
	got, list := q.view.Lookup(d.ID), q.view.List
	switch {
	case got.Result == observe.Untagged && (list == nil || !list.Sent.After(got.SentAt) || q.view.List.Find(d.ID) == nil):
		q.RestoreTags(d, true)
		return false
	case got.Result == observe.Found && got.SentAt.After(oldest), list != nil && list.Sent.After(oldest) && q.view.List.Find(d.ID) != nil:
		return true
	case got.Result == observe.NotFound && q.view.Now.Before(got.SentAt.Add(q.view.Settings.PollIdle)): // the list is suspect
		q.notes.WakeAt(got.SentAt.Add(q.view.Settings.PollIdle))
	case got.Failures > 0 && q.view.Now.Before(got.SentAt.Add(q.view.Backoff(got.Failures))):
		q.notes.WakeAt(got.SentAt.Add(q.view.Backoff(got.Failures)))
	case q.view.IsBusy(d.ID):
	case q.view.IsThrottled():
		q.ReportThrottled()
	default:
		q.ownershipChecks = append(q.ownershipChecks, d.ID)
	}
	return false
}
