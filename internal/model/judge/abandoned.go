package judge

import (
	"slices"
	"time"

	"github.com/doproxy/doproxy/internal/model/verdict"
)

// A client that leaves may have given up on a request that hangs, or may be renewing a long poll. Only the other side can tell which.

// withAbandoned returns the trial with the new side's abandoned requests among its failures, if it has clearly more of them than the old
// side. Those of the old side never become failures, so they make no shared outage.
func (t trial) withAbandoned() trial {
	if !t.hasMoreAbandoned() {
		return t
	}

	intervals := slices.Clone(t.New.Clients)
	for _, i := range t.New.Departures {
		intervals = append(intervals, verdict.Interval{Time: i.Time, Counts: verdict.Counts{Requests: i.Failures, Failures: i.Failures}})
	}
	slices.SortStableFunc(intervals, func(a, b verdict.Interval) int { return a.Time.Compare(b.Time) })
	t.New.Clients = nil
	for _, i := range intervals {
		t.New.Clients = t.New.Clients.Add(i.Time, i.Counts)
	}

	if t.Role == Instead {
		t.abandonedBefore = min(t.Before.Abandoned, t.Before.Clients.Requests-t.Before.Clients.Failures)
	}
	t.New.Abandoned = max(0, t.New.Abandoned-total(t.New.Departures).Failures)
	if len(t.New.FailingPaths) == 0 {
		t.New.FailingPaths = t.New.AbandonedPaths
	}
	if t.MaxAbandonRate > 0 {
		t.MaxErrorRate = min(t.MaxErrorRate, t.MaxAbandonRate)
	}
	return t
}

// hasMoreAbandoned compares the sides from the new one's first abandoned request, because the long polls of both may have fallen silent
// after earlier successes.
func (t trial) hasMoreAbandoned() bool {
	first := slices.IndexFunc(t.New.Departures, func(i verdict.Interval) bool { return i.Failures > 0 })
	if first < 0 {
		return false
	}
	start := t.New.Departures[first].Time
	latest := t.New.Departures.Since(start)
	if t.Role == Instead { // clients leave before slow responses arrive, so the first requests that end overstate their share
		latest.Requests += t.New.Open
	}
	old := t.oldDepartures(start)
	return above(latest, old) >= clearOfOld && !isSimilar(old.Ratio(), latest.Ratio())
}

// oldDepartures returns what the new side's requests from a time on are compared with.
func (t trial) oldDepartures(start time.Time) verdict.Counts {
	if t.Role != Instead {
		// The old side's clients may have begun to leave a little earlier.
		earlier := t.Old.Departures.Since(start.Add(-RecentSpan)).Failures - t.Old.Departures.Since(start).Failures
		return t.Old.Departures.Since(start).Add(verdict.Counts{Requests: earlier, Failures: earlier})
	}

	before := verdict.Counts{Requests: t.Before.Clients.Requests, Failures: t.Before.Abandoned}
	if t.IsLimitBinding && before.Failures == 0 { // a quiet time before the change could never show a difference
		before.Requests = max(before.Requests, manyRequests)
	}
	return before
}
