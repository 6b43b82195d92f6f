package release

import (
	"slices"

	"github.com/doproxy/doproxy/internal/model/serving"
	"github.com/doproxy/doproxy/inventory"
)

// A declared check stays open until it passes or is removed. If no rollout runs it, the leader does so against the droplets that serve. The
// result stays apart from that of the release, because the check may be what is wrong. See inventory.CheckRun.

// checkRun returns the CheckRun of an existing pool after an intent that begins no rollout.
func (s start) checkRun() *inventory.CheckRun {
	if !s.hasCheckRun() {
		return nil
	}

	run := s.openChecks()
	set := s.next.ChecksSetSince(s.current, nil)
	run.Untried = s.next.ChecksSetSince(s.current, run.Untried)
	run.Failing = slices.DeleteFunc(run.Failing, func(path string) bool { return slices.Contains(set, path) })
	run.IsPending = run.IsPending || s.intent.IsRetry || len(set) > 0
	return unlessEmpty(run)
}

// hasCheckRun reports whether the intent leaves declared checks to a CheckRun.
func (s start) hasCheckRun() bool {
	return isJudgedAsFirst(s.next, s.intent) && s.intent.Kind != Restore && !IsFirstPending(s.next)
}

// RepeatedCheckRun returns the CheckRun of a pool with all its checks pending, unless it has no such runs.
func RepeatedCheckRun(st *inventory.State, p *inventory.Pool) *inventory.CheckRun {
	if !isJudgedAsFirst(p, Intent{}) || IsFirstPending(p) {
		return p.CheckRun
	}
	return unlessEmpty(inventory.CheckRun{Generation: CurrentRollout(st, p).Generation, Untried: checkPaths(p), IsPending: true})
}

// HasOpenChecks reports whether a pool has declared checks that have yet to pass.
func HasOpenChecks(p *inventory.Pool) bool {
	return p.CheckRun != nil && unlessEmpty(*p.CheckRun) != nil
}

// checkRunDuringRollout returns the CheckRun after an intent that begins a rollout. It keeps the checks that this may leave open.
func (s start) checkRunDuringRollout() *inventory.CheckRun {
	if !s.hasCheckRun() {
		return nil
	}

	run := s.openChecks()
	run.IsPending = false
	run.EndsMaintenance = false
	if s.intent.Kind == Revert { // the rejected change has set them, and they stay
		run.Untried = keepDeclared(s.next, slices.Concat(run.Untried, s.last.NewChecks))
	}
	return unlessEmpty(run)
}

// openChecks returns the checks that the pool has yet to pass, without those that the intent removes.
func (s start) openChecks() (run inventory.CheckRun) {
	stored := s.current.CheckRun
	isPassedByRollout := hasPassed(s.last.Guard) && s.last.Guard.Basis == inventory.BasisChecks
	switch {
	case stored != nil && stored.Generation == s.last.Generation:
		run = *stored
	case StaysWithFailedChecks(s.st, s.current):
		run.Failing = checkPaths(s.current)
	case stored != nil && !isPassedByRollout:
		run = *stored
	}

	run.Generation = s.last.Generation
	run.EndsMaintenance = s.current.IsEndingMaintenance()
	run.Untried = keepDeclared(s.next, run.Untried)
	run.Failing = keepDeclared(s.next, run.Failing)
	return run
}

func unlessEmpty(run inventory.CheckRun) *inventory.CheckRun {
	if len(run.Untried)+len(run.Failing) == 0 {
		return nil
	}
	return &run
}

// requiredPaths returns the checks that decide a run's result. Those that failed before only warn while others have their first run.
func requiredPaths(run *inventory.CheckRun) []string {
	if len(run.Untried) > 0 {
		return run.Untried
	}
	return run.Failing
}

// keepDeclared returns those of some paths that a pool checks.
func keepDeclared(p *inventory.Pool, paths []string) []string {
	return slices.DeleteFunc(checkPaths(p), func(path string) bool { return !slices.Contains(paths, path) })
}

func checkPaths(p *inventory.Pool) (paths []string) {
	for _, c := range p.RolloutChecks() {
		paths = append(paths, c.Path)
	}
	return paths
}

func hasPassed(result *inventory.GuardResult) bool {
	return result != nil && result.Verdict == inventory.VerdictPassed
}

// IsCheckRunPending reports whether a pool has checks that await a result.
func IsCheckRunPending(p *inventory.Pool) bool { return p.CheckRun != nil && p.CheckRun.IsPending }

// IsCheckRunDue reports whether the leader works on that result, which takes a pool that serves and has no other change in progress.
// The end of maintenance waits for neither.
func IsCheckRunDue(st *inventory.State, p *inventory.Pool) bool {
	if p.IsEndingMaintenance() {
		return true
	}
	if !IsCheckRunPending(p) || !serving.IsHealthy(st, p.Name) {
		return false
	}
	return StateOf(st, p) == Complete && !st.StagedBackends.Get(p.Name).IsPending()
}

// CheckRunResult returns what a command reports about a run that is not due. It is inconclusive if the run is still pending.
func CheckRunResult(run *inventory.CheckRun) *inventory.GuardResult {
	if !run.IsPending && run.Result != nil {
		return run.Result
	}
	return &inventory.GuardResult{
		Verdict: inventory.VerdictInconclusive,
		Message: "the declared checks have not run, because the pool has no healthy droplet or an unfinished rollout",
	}
}

// StaysWithFailedChecks reports whether a pool's rollout has completed although a declared check failed, as it does if the pool was down
// before. Rollbacks, first releases and new outages have results of their own.
func StaysWithFailedChecks(st *inventory.State, p *inventory.Pool) bool {
	r := CurrentRollout(st, p)
	if r.Phase != inventory.RolloutComplete || !hasFailedChecks(r.Guard) {
		return false
	}

	isFirst := IsFirstPending(p) || FirstResult(st, p) != nil
	hasOwnResult := isFirst || IsRollback(st, r) || EndedInOutage(r)
	return !hasOwnResult && len(p.RolloutChecks()) > 0
}
