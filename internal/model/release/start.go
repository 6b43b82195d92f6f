package release

import (
	"cmp"
	"slices"
	"time"

	"github.com/doproxy/doproxy/internal/model/running"
	"github.com/doproxy/doproxy/internal/model/verdict"
	"github.com/doproxy/doproxy/inventory"
)

// start chooses the records with which one rollout follows another.
type start struct {
	origin

	st     *inventory.State
	intent Intent
	now    time.Time

	current, next *inventory.Pool
	last          *inventory.Rollout // of current
}

// isNewTemplate distinguishes a deploy or an edit from a restart and a rollback.
func (s start) isNewTemplate() bool { return s.trigger == inventory.TriggerTemplate }

func (s start) isRollback() bool { return s.restored != 0 }

// mayBeStale reports whether adopted droplets may run a later release than the template: it is from a backup, or from the first file after
// a rebuild.
func (s start) mayBeStale() bool {
	isFirstSpec := s.current.AwaitsSpec() && s.isNewTemplate()
	return isFirstSpec || s.intent.Kind == Restore
}

func (s start) writes() Writes {
	begun := &inventory.Generation{
		Pool: s.next.Name, Number: inventory.NextGeneration(s.st, s.current), Trigger: s.trigger, Restored: s.restored,
		Template: s.next.Template, Created: s.now, Cause: s.intent.Cause,
	}
	ended := s.endGeneration()
	r := &inventory.Rollout{
		Pool: s.next.Name, Generation: begun.Number, Stable: s.stableNumber(), Phase: inventory.RolloutProgressing,
		Since: s.now, Started: s.now, SkipsGuard: s.intent.SkipsGuard, Baseline: inheritBaseline(s.st, s.current, s.now),
		PeakSize: s.peakSize(), Mod: s.last.Mod,
	}
	if s.mayBeStale() {
		r.RecoveredRelease = running.Compare(s.st, s.next).Release()
	}
	r.IsStableBroken = s.isStableBroken(r)
	s.markOutdated(r)

	stable := s.st.Generation(r.Pool, r.Stable)
	if r.Stable == ended.Number {
		stable = ended
	}
	s.chooseFirstState(r, stable)
	if IsRolledOut(r) {
		begun.Completed = s.now
	}
	if s.needsWatch(r) {
		r = Reopen(r, s.now)
	}
	return Writes{Pool: s.next, Rollout: r, Generation: begun, Ended: ended, Expired: s.st.ExpiredGenerations(begun, ended, r.Stable)}
}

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
	if restored := restoredBy(s.st, s.last); restored != nil && restored.Template.Container != nil {
		return restored.Number // the release that was being rolled back is no fallback
	}
	return s.last.Stable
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
	case !s.last.Proven.IsZero(), s.last.Generation == 1 && hasHadOthers: // the pool is waking from zero
		return true
	}
	return s.intent.Source != nil && isStableRelease(s.st, s.intent.Source, p.Template.Container)
}

// isStableBroken reports whether the pool fails many of its clients, and did so before the rollouts that have not finished.
func (s start) isStableBroken(r *inventory.Rollout) bool {
	isBroken := r.Baseline.IsDown || float64(r.Baseline.ErrorPercent) >= 100*working.Ratio
	if !isBroken || s.isLastStable() {
		return isBroken
	}
	return s.last.IsStableBroken && s.last.Stable == r.Stable
}

// peakSize returns the first Rollout.PeakSize. It is inherited, so that each further command does not remove max_unavailable more.
func (s start) peakSize() int {
	peak := 0
	for _, d := range s.st.PoolDroplets(s.current.Name) {
		if d.Phase == inventory.Serving {
			peak++
		}
	}
	if IsInProgress(s.last) {
		peak = max(peak, s.last.PeakSize)
	}
	return min(peak, s.next.Desired)
}

// markOutdated records which droplets the rollout replaces besides those with another template.
func (s start) markOutdated(r *inventory.Rollout) {
	replacesAdopted := !s.mayBeStale() && s.st.HasAdopted(r.Pool)
	switch s.trigger {
	case inventory.TriggerRestart:
		r.ReplaceBefore = r.Generation
	case inventory.TriggerUndo: // undoing an unfinished rollout returns to the adopted droplets
		r.ReplacesDiverged = replacesAdopted && !IsInProgress(s.last)
	case inventory.TriggerTemplate:
		r.ReplacesDiverged = replacesAdopted
		if replacesAdopted && s.current.Template.Container != nil {
			r.ReplaceBefore = r.Generation // they would keep running the previous image
		} else if IsInProgress(s.last) {
			r.ReplaceBefore = s.last.ReplaceBefore // an unfinished restart
		}
	}
}

// chooseFirstState sets the phase and the pause with which a rollout begins. stable may be nil.
func (s start) chooseFirstState(r *inventory.Rollout, stable *inventory.Generation) {
	hasFallback := stable != nil && stable.Template.Hash() != s.next.Template.Hash()
	isWithheld := hasFallback && s.withholdsTemplate()
	switch {
	case isWithheld, s.hasOutdated(r):
		r.Paused = s.firstPause()
		if hasFallback && s.needsCanary() {
			r.Phase = inventory.RolloutCanary
		}
	case hasFallback && s.wakesWithStable():
		r.Phase = inventory.RolloutComplete
		r.IsUntried = true
	default:
		r.Phase = inventory.RolloutComplete
		r.Stable = r.Generation
	}
}

// withholdsTemplate reports whether the template must not reach the pool's next droplets, even if it has none to replace.
func (s start) withholdsTemplate() bool {
	if s.next.IsAwaiting() && s.next.Desired > 0 {
		return true
	}
	isManual := s.isNewTemplate() && s.next.Rollout.WithDefaults().Start == inventory.StartManual
	return isManual && s.hasHadDroplets()
}

func (s start) hasHadDroplets() bool { return s.current.NextOrdinal > 0 }

// hasOutdated reports whether there are droplets to replace. Those of a pool at zero count, because it may want them again.
func (s start) hasOutdated(r *inventory.Rollout) bool {
	hashes := s.next.Template.Hashes()
	return slices.ContainsFunc(s.st.PoolDroplets(r.Pool), func(d *inventory.Droplet) bool {
		return !d.Phase.Leaving() && r.IsOutdated(d, hashes)
	})
}

// wakesWithStable reports whether a pool is at zero, and would grow with its stable release.
func (s start) wakesWithStable() bool {
	switch {
	case s.next.Desired > 0, s.isRollback(), wakesWithLatest(s.next):
		return false
	case s.next.IsAwaiting(): // it may start no other
		return true
	}
	return s.hasHadDroplets()
}

// firstPause returns the pause of a new rollout, or nil. An operator's pause outlasts a new template, but no restart or rollback.
func (s start) firstPause() *inventory.RolloutPause {
	switch {
	case !s.isNewTemplate():
		return nil
	case StateOf(s.st, s.current) == Paused:
		return s.last.Paused
	case s.next.Rollout.WithDefaults().Start == inventory.StartManual:
		return &inventory.RolloutPause{Since: s.now, Reason: inventory.PausedManualStart}
	}
	return nil
}

// needsCanary reports whether a canary is asked for, and has a healthy droplet to be compared with.
func (s start) needsCanary() bool {
	switch {
	case s.next.Rollout.WithDefaults().Canary == nil, s.intent.SkipsGuard, !s.isNewTemplate(), s.next.Desired == 0:
		return false
	default:
		return slices.ContainsFunc(s.st.PoolDroplets(s.next.Name), func(d *inventory.Droplet) bool {
			return d.Phase == inventory.Serving && !isReportedDown(s.st, d)
		})
	}
}

// needsWatch reports whether a rollback has nothing to replace, and so would succeed although the pool's requests fail.
func (s start) needsWatch(r *inventory.Rollout) bool {
	if s.intent.Kind != Undo || IsInProgress(r) {
		return false
	}
	return verdict.ReportOf(s.st, r.Pool).IsBad(verdict.Gross)
}

// endGeneration returns the generation that ends, with its outcome.
func (s start) endGeneration() *inventory.Generation {
	p := s.current
	ended := new(*cmp.Or(s.st.Generation(p.Name, s.last.Generation), inventory.FirstGeneration(p)))
	ended.Number = s.last.Generation
	ended.Template = p.Template // an older doproxy may have changed it without a rollout
	ended.Ended = s.now
	ended.Completed = s.completionOf(ended)
	ended.Guard = s.last.Guard
	if s.isLastStable() {
		ended.Guard = finalGuard(p, s.last, s.last.Guard)
	}

	if ended.Failure != "" && StateOf(s.st, p) != Failed { // an operator has resumed it since
		clearFailure(ended)
	}
	if ended.Completed.IsZero() && len(ended.FailureLog) == 0 {
		ended.FailureLog = startLog(p, ended) // the pool's own copy is cleared now
	}
	return ended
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
	case !ended.Completed.IsZero(), !s.isLastStable():
		return ended.Completed
	case IsInProgress(s.last): // only its drains are left
		return s.now
	}
	return s.last.Since
}
