package release

import (
	"github.com/doproxy/doproxy/internal/model/judge"
	"github.com/doproxy/doproxy/inventory"
)

// A rollout stores what the clients of its two sides got, so that advice and a later rollback can compare them after one side is gone.

// allFail is the percentage for a release that is down.
const allFail = 100

// recordErrors updates the rollout's comparison of its two sides.
func (m *machine) recordErrors() {
	if m.Watch == nil || m.IsFrozen {
		return
	}
	next := judge.UpdateErrors(m.Rollout.Errors, m.Watch.Evidence(m.Now))
	haveOldLeftDown := m.Rollout.Errors.OldPercent == allFail && !m.servesOld()
	areOldDown := m.areMostOldDown() || m.Watch.doOnlyOldFail() // they may get no requests that could fail
	if haveOldLeftDown || (areOldDown && m.isAnyNewUp()) {
		next.OldPercent = allFail
	}
	if next != m.Rollout.Errors {
		m.editRollout().Errors = next
	}
}

// firstErrors returns what is known of both sides when a rollout begins. ended is the generation that it follows.
func (s start) firstErrors(baseline inventory.Baseline, ended *inventory.Generation) inventory.RolloutErrors {
	if !s.isRollback() {
		if baseline.IsDown {
			return inventory.RolloutErrors{OldPercent: allFail}
		}
		return inventory.RolloutErrors{OldPercent: baseline.ErrorPercent}
	}

	swapped := inventory.RolloutErrors{OldPercent: s.last.Errors.NewPercent, NewPercent: s.last.Errors.OldPercent}
	switch {
	case baseline.IsDown, ended.Failure != "":
		swapped.OldPercent = allFail
	case !IsInProgress(s.last):
		swapped.OldPercent = baseline.ErrorPercent
	case !HasNewServed(s.st, s.last): // clients would have kept what they had before it
		swapped.OldPercent = s.last.Baseline.ErrorPercent
	}
	return swapped
}

// HasNewServed reports whether one of a rollout's existing droplets has been in service.
func HasNewServed(st *inventory.State, r *inventory.Rollout) bool {
	for _, d := range st.PoolDroplets(r.Pool) {
		hasServed := d.Phase == inventory.Serving || !d.Served.IsZero()
		if hasServed && IsNew(st, r, d) {
			return true
		}
	}
	return false
}

// DidRollbackTargetBetter reports whether LastGood, when it last served, failed clearly less than a share of its clients.
func DidRollbackTargetBetter(st *inventory.State, r *inventory.Rollout, ratio float64) bool {
	wasCompared := LastGood(st, r) == lastServedBefore(st, r.Pool, r.Generation)
	if !wasCompared || r.Errors.OldPercent == 0 {
		return true
	}
	return judge.IsWorse(ratio, r.Errors.OldPercent)
}
