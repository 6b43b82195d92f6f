package release

import (
	"time"

	"github.com/doproxy/doproxy/internal/model/verdict"
	"github.com/doproxy/doproxy/inventory"
)

// EndedFailing reports whether a rollout, or a first release, has completed with the verdict that its pool is failing. A rollback counts
// only if it EndedInOutage, because it may return to a release from before a check was declared.
func EndedFailing(st *inventory.State, r *inventory.Rollout) bool {
	if r.Phase != inventory.RolloutComplete {
		return false
	}
	return isFailing(r.Guard, IsRollback(st, r))
}

func isFailing(guard *inventory.GuardResult, isRollback bool) bool {
	switch {
	case guard == nil:
		return false
	case guard.IsOutage, guard.IsRegression:
		return true
	}
	return guard.Verdict == inventory.VerdictFailed && !isRollback
}

// HasRecentlyFailed reports whether a pool's release EndedFailing within suspectTime. Nodes then report its requests, even if they succeed.
func HasRecentlyFailed(st *inventory.State, p *inventory.Pool, now time.Time) bool {
	r := CurrentRollout(st, p)
	return EndedFailing(st, r) && now.Sub(completedAt(p, r)) < suspectTime
}

// MayStillFail reports whether a pool HasRecentlyFailed, and nothing shows a recovery. Requests show one if less than a ratio of them
// fails. That is too little for an alert, and enough to deny a command its success.
func MayStillFail(st *inventory.State, p *inventory.Pool, ratio float64, now time.Time) bool {
	switch {
	case !HasRecentlyFailed(st, p, now):
		return false
	case p.Worker:
		return IsHealthFailureShared(st.PoolDroplets(p.Name))
	case now.Sub(completedAt(p, CurrentRollout(st, p))) < MixedReportTime:
		return true
	}
	report := verdict.ReportOf(st, p.Name)
	return report.Requests == 0 || report.Ratio() >= ratio
}

// completedAt returns when a pool's current rollout completed. A first release has no stored rollout, and is as old as its pool.
func completedAt(p *inventory.Pool, r *inventory.Rollout) time.Time {
	if r.Since.IsZero() {
		return p.Created
	}
	return r.Since
}
