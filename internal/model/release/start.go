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
	s.next.Service = s.firstService(begun, ended)
	r := &inventory.Rollout{
		Pool: s.next.Name, Generation: begun.Number, Stable: s.stableNumber(), Phase: inventory.RolloutProgressing,
		Since: s.now, Started: s.now, SkipsGuard: s.intent.SkipsGuard, Baseline: s.inheritBaseline(),
		PeakSize: s.peakSize(), NewChecks: s.newChecks(), Mod: s.last.Mod,
	}
	if s.mayBeStale() {
		r.RecoveredRelease = running.Compare(s.st, s.next).Release()
	}
	r.Errors = s.firstErrors(r.Baseline, ended)
	r.IsStableBroken = s.isStableBroken(r)
	s.markOutdated(r)

	stable := s.st.Generation(r.Pool, r.Stable)
	if r.Stable == ended.Number {
		stable = ended
	}
	forwarded, waking := forwardStable(s.st, s.next, stable)
	s.chooseFirstState(r, cmp.Or(forwarded, stable))
	if IsRolledOut(r) {
		begun.Completed = s.now
	}
	if s.needsWatch(r) {
		r = Reopen(r, s.now)
	}

	w := Writes{Pool: s.next, Rollout: r, Generation: begun, Ended: ended, Expired: s.st.ExpiredGenerations(begun, ended, r.Stable)}
	switch {
	case forwarded == nil, forwarded.Number != r.Stable: // the pool will not wake with it
	case forwarded.Number == ended.Number:
		w.Pool = waking
		w.Ended = forwarded
	default:
		w.Pool = waking
		w.Stable = forwarded
	}
	return w
}

func (s start) countServing() (n int) {
	for _, d := range s.st.PoolDroplets(s.current.Name) {
		if d.Phase == inventory.Serving {
			n++
		}
	}
	return n
}

// peakSize returns the first Rollout.PeakSize. It is inherited, so that each further command does not remove max_unavailable more.
func (s start) peakSize() int {
	peak := s.countServing()
	if IsInProgress(s.last) {
		peak = max(peak, s.last.PeakSize)
	}
	return min(peak, s.next.Desired)
}

// markOutdated records which droplets the rollout replaces besides those with another template.
func (s start) markOutdated(r *inventory.Rollout) {
	// After a restore of the store or a loss of records, the leader may have yet to adopt the droplets that it lacks.
	mayHaveAdopted := s.st.HasAdopted(r.Pool) || !s.current.RestoredAt.IsZero() || s.mayHaveLostRecords()
	replacesAdopted := mayHaveAdopted && !s.mayBeStale()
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

// mayHaveLostRecords reports whether a pool that should have droplets, and has had some, has no record of any. A pool whose
// creates are held back has a reason to be empty.
func (s start) mayHaveLostRecords() bool {
	shouldHaveDroplets := s.current.Desired > 0 && s.hasHadDroplets() && s.current.Reason == ""
	return shouldHaveDroplets && len(s.st.PoolDroplets(s.current.Name)) == 0
}

// expectsOutdated reports whether the leader may yet adopt droplets that the rollout replaces. They would stay if it were complete by then.
func (s start) expectsOutdated(r *inventory.Rollout, stable *inventory.Generation) bool {
	if !s.mayHaveLostRecords() {
		return false
	}
	if s.trigger == inventory.TriggerRestart {
		return true
	}
	returnsToStable := stable != nil && stable.Template.Hash() == s.next.Template.Hash()
	return r.ReplacesDiverged && !returnsToStable
}

// chooseFirstState sets the phase and the pause with which a rollout begins. stable may be nil.
func (s start) chooseFirstState(r *inventory.Rollout, stable *inventory.Generation) {
	hasFallback := stable != nil && stable.Template.Hash() != s.next.Template.Hash()
	isWithheld := hasFallback && s.withholdsTemplate()
	switch {
	case isWithheld, s.hasOutdated(r), s.expectsOutdated(r, stable):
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
		mayServe := !d.Phase.Leaving() || s.mayReuse(d)
		return mayServe && r.IsOutdated(d, hashes)
	})
}

// mayReuse reports whether a pool that grows again may return a scaled-in droplet to service, beside those of a new template.
func (s start) mayReuse(d *inventory.Droplet) bool {
	isScaledIn := d.Phase == inventory.Draining && d.ReasonType == inventory.ReasonSurplus
	wantsServers := s.next.Desired > 0 && !s.next.Worker
	return isScaledIn && wantsServers && s.isNewTemplate()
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

// needsWatch reports whether a rollback, or a deploy of the release that still serves, has nothing to replace, and so would succeed
// although the pool's requests fail.
func (s start) needsWatch(r *inventory.Rollout) bool {
	isRedeploy := s.intent.Kind == Deploy && s.countServing() > 0 && IsRolledOut(r)
	returnsToEarlier := s.intent.Kind == Undo || isRedeploy
	if !returnsToEarlier || IsInProgress(r) {
		return false
	}
	return verdict.ReportOf(s.st, r.Pool).IsBad(verdict.Gross)
}
