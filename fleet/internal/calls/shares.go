package calls

import (
	"cmp"
	"slices"
	"time"

	"github.com/doproxy/doproxy/cloud"
)

// The control.Shares of the calls that may repeat for any number of droplets. Lists and creates need none: their intervals bound them.
const (
	ShareDeletes = "deletes"
	ShareGets    = "gets"
	ShareTags    = "tags"
)

// RequestsPerTag is what tagging a droplet usually takes: it is read first.
const RequestsPerTag = 2

// withinShare returns how many of n calls fit in their share, and raises a condition if the others must wait.
func (q *Queue) withinShare(name string, class cloud.Class, n, requestsEach int) int {
	left, more := q.shares.Left(name, q.view.Now)
	if n <= left/requestsEach {
		return n
	}
	q.notes.WakeAt(more)
	if left/requestsEach < q.view.Settings.CallParallel {
		q.notes.AddCondition("share "+name, budgetType(class), "", "", name+" are throttled: they have used their share of the account's "+
			"DigitalOcean API rate limit, and the rest is reserved for other calls")
	}
	return left / requestsEach
}

// longestWaiting returns up to n of the calls in the order of their IDs. Those that were tried last are left out, so that calls which keep
// failing do not displace the others.
func longestWaiting[T any](calls []T, n int, id func(T) int64, tried func(int64) time.Time) []T {
	byID := func(a, b T) int { return cmp.Compare(id(a), id(b)) }
	slices.SortFunc(calls, byID)
	if calls = slices.CompactFunc(calls, func(a, b T) bool { return id(a) == id(b) }); len(calls) <= n {
		return calls
	}
	slices.SortStableFunc(calls, func(a, b T) int { return tried(id(a)).Compare(tried(id(b))) })
	calls = calls[:max(0, n)]
	slices.SortFunc(calls, byID)
	return calls
}

func itself(id int64) int64 { return id }

func taggedID(a cloud.AdoptRequest) int64 { return a.ID }

func (q *Queue) lastGet(id int64) time.Time { return q.view.Lookup(id).SentAt }

func (q *Queue) lastDelete(id int64) time.Time { return q.view.Deletion(id).Sent }

func (q *Queue) lastTag(id int64) time.Time { return q.view.Tagging(id).Sent }

// applyShares drops the deletes, tag calls and ownership checks that exceed their shares.
func (q *Queue) applyShares() {
	q.Deletes = longestWaiting(q.Deletes, q.withinShare(ShareDeletes, cloud.Delete, len(q.Deletes), 1), itself, q.lastDelete)
	q.Adopts = longestWaiting(q.Adopts, q.withinShare(ShareTags, cloud.Delete, len(q.Adopts), RequestsPerTag), taggedID, q.lastTag)
	gets := slices.Concat(q.ownershipChecks, q.Gets)
	if n := q.withinShare(ShareGets, cloud.Poll, len(gets), 1); n < len(gets) {
		gets = longestWaiting(gets, n, itself, q.lastGet)
		q.ownershipChecks = slices.DeleteFunc(q.ownershipChecks, func(id int64) bool {
			_, isKept := slices.BinarySearch(gets, id)
			return !isKept
		})
	}
}
