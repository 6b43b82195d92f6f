package release

import (
	"cmp"
	"slices"
	"time"

	"github.com/doproxy/doproxy/internal/model/judge"
	"github.com/doproxy/doproxy/internal/model/withdrawn"
	"github.com/doproxy/doproxy/inventory"
)

// This file decides what becomes of the generation that a new rollout ends.

// isLastStable reports whether the generation that ends has replaced its predecessor. A rollback does not complete what it undoes.
func (s start) isLastStable() bool {
	if !IsInProgress(s.last) {
		return IsRolledOut(s.last)
	}
	return !s.isRollback() && hasTakenOver(s.st, s.current, s.last)
}

// stableNumber returns the stable generation of the new rollout, or zero if no release is known to work.
func (s start) stableNumber() int64 {
	if s.isLastStable() {
		if s.current.IsAwaiting() || !s.hasLastWorked() { // a pool can await a release without a rollout, as after a rebuild
			return 0
		}
		return s.last.Generation
	}
	if restored := restoredBy(s.st, s.last); restored != nil {
		return s.stableOfRollback(restored) // the release that was being rolled back is no fallback
	}
	if s.isLastPromising() && s.isStableInSource() {
		return s.last.Generation
	}
	return s.last.Stable
}

// stableOfRollback returns the generation that an unfinished rollback restores, or its own if that has other secrets.
func (s start) stableOfRollback(restored *inventory.Generation) int64 {
	if len(withdrawn.ChangedSecrets(restored.Template.Container, s.current.Template.Container)) > 0 {
		return s.last.Generation
	}
	return restored.Number
}

// isLastPromising reports whether the last rollout has shown no fault, and either serves or has already stopped the old droplets.
func (s start) isLastPromising() bool {
	if StateOf(s.st, s.current) != Progressing || HasEvidence(s.last) {
		return false
	}
	return ServesLatest(s.st, s.last) || s.countServing() == 0
}

// isStableInSource reports whether the release that ends in a linked pool is the stable one of its source.
func (s start) isStableInSource() bool {
	return s.intent.Source != nil && isStableRelease(s.st, s.intent.Source, s.current.Template.Container)
}

// hasLastWorked reports whether the release that ends has served, in the pool or in its source. That is assumed of an empty pool.
func (s start) hasLastWorked() bool {
	p := s.current
	droplets := s.st.PoolDroplets(p.Name)
	hasHadOthers := p.NextOrdinal > int64(len(droplets))
	switch {
	case len(droplets) == 0, slices.ContainsFunc(droplets, hasServed):
		return true
	case p.Failures > 0:
		return false
	case !s.last.Proven.IsZero(), s.hasCompletedBefore(), s.last.Generation == 1 && hasHadOthers: // the pool is waking from zero
		return true
	}
	return s.isStableInSource()
}

// hasCompletedBefore reports whether an earlier generation has completed with the template that ends, as before a rollback or a restart.
func (s start) hasCompletedBefore() bool {
	return slices.ContainsFunc(s.st.PoolGenerations(s.current.Name), func(g *inventory.Generation) bool {
		hasCompleted := g.Number < s.last.Generation && !g.Completed.IsZero()
		return hasCompleted && g.Template.IsEquivalent(&s.current.Template)
	})
}

// isStableBroken reports whether the pool failed many of its clients before the rollouts that have not finished, and its stable release has
// not been seen to work since.
func (s start) isStableBroken(r *inventory.Rollout) bool {
	isBroken := r.Baseline.IsDown || float64(r.Baseline.ErrorPercent) >= 100*judge.FailingRatio
	if s.isLastStable() {
		return isBroken
	}
	if hasRecovered := !isBroken && s.servesMostlyStable(); hasRecovered { // otherwise an unfinished fix is what works
		return false
	}
	return s.last.IsStableBroken && s.last.Stable == r.Stable
}

func (s start) servesMostlyStable() bool {
	stable := 0
	for _, d := range s.st.PoolDroplets(s.current.Name) {
		if d.Phase == inventory.Serving && hasStableTemplate(s.st, s.last, d) {
			stable++
		}
	}
	return stable > 0 && 2*stable >= s.countServing()
}

// endGeneration returns the generation that ends, with its outcome.
func (s start) endGeneration() *inventory.Generation {
	p := s.current
	ended := new(*cmp.Or(s.st.Generation(p.Name, s.last.Generation), FirstGeneration(p)))
	ended.Number = s.last.Generation
	ended.Template = p.Template // an older doproxy may have changed it without a rollout
	ended.Ended = s.now
	ended.Completed = s.completionOf(ended)
	ended.LastState = string(lastState(s.st, p))
	ended.Guard = s.last.Guard
	if s.isLastStable() {
		ended.Guard = finalGuard(p, s.last, s.last.Guard)
	}
	ended.Service = s.finalService(ended)

	if ended.Failure != "" && StateOf(s.st, p) != Failed { // an operator has resumed it since
		clearFailure(ended)
	}
	if ended.Completed.IsZero() && len(ended.FailureLog) == 0 {
		ended.FailureLog = startLog(p, ended) // the pool's own copy is cleared now
	}
	return ended
}

// isStillOnFirstBoot reports whether a container pool still waits for its first healthy droplet, as it does with a wrong port.
func (s start) isStillOnFirstBoot() bool {
	p := s.current
	if p.Template.Container == nil || lastServedBefore(s.st, p.Name, s.last.Generation) != nil {
		return false
	}
	return p.Failures == 0 && !s.hasLastWorked() // after failed creates, hasLastWorked is also false of a pool that has served
}

// hasLostComparison reports whether the release that ends was rejected after its rollout had been reopened.
func (s start) hasLostComparison() bool {
	isRejected := s.intent.Kind == Revert || StateOf(s.st, s.current) == Failed
	return isRejected && IsReopened(s.st, s.last)
}

// completionOf returns when the generation that ends completed, or zero if it is nothing to roll back to.
func (s start) completionOf(ended *inventory.Generation) time.Time {
	p := s.current
	hasFailedToStart := p.BootFailure != nil || p.CurrentRelease().State.NeedsOperator()
	switch {
	case p.AwaitsSpec(): // its template was guessed from tags
		return time.Time{}
	case p.IsAwaiting():
		return time.Time{}
	case hasFailedToStart && !slices.ContainsFunc(s.st.PoolDroplets(p.Name), hasServed):
		return time.Time{}
	case s.isStillOnFirstBoot(), s.hasLostComparison():
		return time.Time{}
	case !ended.Completed.IsZero(), !s.isLastStable():
		return ended.Completed
	case IsInProgress(s.last): // only its drains are left
		return s.now
	}
	return s.last.Since
}
