package calls

import (
	"fmt"
	"slices"
	"time"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/fleet/internal/draft"
	"github.com/doproxy/doproxy/fleet/internal/observe"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory"
)

const (
	// BatchTimeout bounds each batch call, which consists of several requests.
	BatchTimeout = time.Minute
	// gatherFor is how long a deletable droplet waits for others to form a batch.
	gatherFor = 10 * time.Second
	// batchRetry is how long droplets are deleted individually after a batch fails.
	batchRetry = 10 * time.Minute
	// batchKept is how long a batch's record waits for its droplets to disappear.
	batchKept = 5 * time.Minute
)

// BatchStep is a call for a recorded delete batch.
type BatchStep struct {
	Batch *inventory.DeleteBatch
	// Delete selects the deletion of the droplets rather than of the tag.
	Delete bool
}

// planBatches merges this plan's single deletes into a batch when there are enough of them. A batch therefore has the same
// preconditions: its droplets are Deleting, no HAProxy has them, and their ownership was verified recently.
//
// A batch is recorded, its droplets are tagged, they are deleted by tag if each still qualifies, and finally the tag and the record are
// deleted. A new leader that finds the record deletes the tag.
func (q *Queue) planBatches(pools []*draft.Pool) {
	if q.view.Settings.MinBatch < 0 {
		return
	}
	q.reportBatchFailure()
	q.preferListToOwnershipChecks()
	ready := make(map[int64]bool, len(q.Deletes))
	for _, id := range q.Deletes {
		ready[id] = true
	}
	inBatch := map[int64]bool{}
	for _, name := range slices.Sorted(q.view.State.DeleteBatches.Keys()) {
		if b := q.view.State.DeleteBatches.Get(name); q.continueBatch(b, ready) {
			for _, id := range b.IDs {
				inBatch[id] = true
			}
		}
	}
	q.dropDeletes(inBatch)
	q.beginBatch(pools, ready, inBatch)
}

// dropDeletes takes single deletes out of the plan.
func (q *Queue) dropDeletes(ids map[int64]bool) {
	q.Deletes = slices.DeleteFunc(q.Deletes, func(id int64) bool { return ids[id] })
}

// preferListToOwnershipChecks waits for a new list instead of verifying the ownership of many droplets one by one.
func (q *Queue) preferListToOwnershipChecks() {
	l := q.view.List
	isOld := l == nil || !l.Sent.After(q.view.Now.Add(-ownershipTTL))
	if len(q.ownershipChecks) < q.view.Settings.MinBatch || !isOld || q.view.API.List.Failures > 0 {
		return
	}
	for _, id := range q.ownershipChecks {
		if d := q.view.State.Droplets.Get(q.view.RecordOf(id)); d != nil {
			q.notes.AwaitList(q.view.RecordedTime(d.Since))
		}
	}
	q.ownershipChecks = nil
}

// continueBatch plans the next step of a batch, and reports whether the batch still covers its droplets.
func (q *Queue) continueBatch(b *inventory.DeleteBatch, ready map[int64]bool) bool {
	switch q.view.Batch(b.Name).Stage {
	case observe.BatchTagging, observe.BatchDeleting:
		return true
	case observe.BatchTagged:
		if q.view.IsThrottled() && q.view.Now.Before(q.view.Deadline(b.Requested, 2*BatchTimeout)) {
			q.ReportThrottled()
			return true
		}
		if slices.ContainsFunc(b.IDs, func(id int64) bool { return !ready[id] }) {
			q.untagBatch(b) // something has changed, such as a pause or a protection
			return false
		}
		if q.reserveBatchCalls(cloud.BatchPages(len(b.IDs)) + 1) {
			q.BatchSteps = append(q.BatchSteps, BatchStep{Batch: b, Delete: true})
		}
		return true
	case observe.BatchEnded:
		q.untagBatch(b)
	case observe.BatchUntagged:
		// The record tells a new leader that its droplets may already be deleted.
		if kept := q.view.Deadline(b.Requested, batchKept); q.isUnresolved(b) && q.view.Now.Before(kept) {
			q.notes.WakeAt(kept)
		} else {
			q.Groups = append(q.Groups, draft.Group{Writes: []draft.Write{{Batch: b, Delete: true}}})
		}
	}
	return false
}

// untagBatch deletes a batch's tag once no call can still create it.
func (q *Queue) untagBatch(b *inventory.DeleteBatch) {
	a := q.view.Batch(b.Name)
	due := q.view.Now
	if a.MayTagLate {
		due = q.view.Deadline(b.Requested, BatchTimeout+q.view.Settings.RecreateDelay)
	}
	if a.UntagFailures > 0 {
		due = timing.Later(due, a.UntagTried.Add(q.view.Backoff(a.UntagFailures)))
	}
	switch {
	case q.view.State.Pause != nil:
	case q.view.Now.Before(due):
		q.notes.WakeAt(due)
	case q.view.IsThrottled():
		q.ReportThrottled()
	case q.reserveBatchCalls(1):
		q.BatchSteps = append(q.BatchSteps, BatchStep{Batch: b})
	}
}

// reserveBatchCalls reserves all n calls or none.
func (q *Queue) reserveBatchCalls(n int) bool {
	if q.callsLeft(cloud.Delete) < n {
		q.reportBudgetUsed(cloud.Delete, "deletes")
		q.notes.WakeAt(q.view.Now.Add(q.view.Settings.PollBusy))
		return false
	}
	q.reserved += n
	return true
}

// beginBatch records a batch if enough droplets are ready, after a short wait for others that are about to be. It skips those that are
// already inBatch.
func (q *Queue) beginBatch(pools []*draft.Pool, ready, inBatch map[int64]bool) {
	if at := q.view.API.BatchFailure.At; q.view.IsThrottled() || !at.IsZero() && q.view.Now.Before(at.Add(batchRetry)) {
		return
	}
	leaving := 0
	var ids []int64
	var first time.Time // when the first became deletable
	for _, pool := range pools {
		for _, m := range pool.Droplets() {
			if !m.Phase.Leaving() || m.State() != observe.Exists || m.Protected || inBatch[m.ID] {
				continue
			}
			switch {
			case ready[m.ID] && q.isBatchable(m):
				ids = append(ids, m.ID)
				first = timing.Sooner(first, q.view.RecordedTime(m.Since))
			case q.view.Deletion(m.ID).Attempts > 0:
				continue
			}
			leaving++
		}
	}
	if leaving < q.view.Settings.MinBatch || len(ids) == 0 {
		return
	}
	gathered := first.Add(gatherFor)
	isGathering := len(ids) < leaving && len(ids) < cloud.MaxBatch && q.view.Now.Before(gathered)
	if !isGathering && len(ids) < q.view.Settings.MinBatch {
		return
	}
	waiting := make(map[int64]bool, len(ids))
	for _, id := range ids {
		waiting[id] = true
	}
	q.dropDeletes(waiting)
	slices.Sort(ids)
	ids = ids[:min(len(ids), cloud.MaxBatch)]
	switch {
	case isGathering:
		q.notes.WakeAt(gathered)
	case len(inBatch) > 0: // one batch at a time; its end triggers a plan
	case q.reserveBatchCalls(2 + cloud.BatchPages(len(ids))):
		b := &inventory.DeleteBatch{IDs: ids, Requested: q.view.Now}
		q.Groups = append(q.Groups, draft.Group{Writes: []draft.Write{{Batch: b}}, Batch: b})
	}
}

// isBatchable reports whether a droplet may join a batch: lists can confirm its deletion, and no earlier delete was rejected.
func (q *Queue) isBatchable(m *draft.Droplet) bool {
	return m.Droplet == m.Stored() && q.view.IsListed(m.ID) && q.view.Deletion(m.ID).Rejection == ""
}

// reportBatchFailure reports why droplets are deleted individually. The condition outlasts the next attempt, so that it does not flap.
func (q *Queue) reportBatchFailure() {
	f := q.view.API.BatchFailure
	if f.At.IsZero() || !q.view.Now.Before(f.At.Add(2*batchRetry)) {
		return
	}
	q.notes.WakeAt(f.At.Add(2 * batchRetry))
	q.notes.AddCondition("batch", condition.BatchFailed, "", "", "bulk deletion failed, so droplets are deleted one by one: "+
		f.Message).Fix = fmt.Sprintf("no action is needed: it is retried after %s. If the token lacks scopes, create one with those in "+
		"`doproxy help docs/configuration.md#token-scopes`", batchRetry)
}

// isUnresolved reports whether any droplet of a batch still has a record.
func (q *Queue) isUnresolved(b *inventory.DeleteBatch) bool {
	return slices.ContainsFunc(b.IDs, func(id int64) bool { return q.view.Deletion(id).InBatch && q.view.RecordOf(id) != "" })
}
