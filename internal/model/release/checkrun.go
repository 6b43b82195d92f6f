package release

import (
	"slices"

	"github.com/doproxy/doproxy/internal/model/serving"
	"github.com/doproxy/doproxy/inventory"
)

// A change that sets a check and no template has no rollout to run it, so the leader runs it against the droplets that serve. The result
// stays apart from that of the release, because the check may be what is wrong. See inventory.CheckRun.

// checkRun returns the CheckRun of an existing pool after an intent that begins no rollout.
func (s start) checkRun() *inventory.CheckRun {
	if !isJudgedAsFirst(s.next, s.intent) || IsFirstPending(s.next) {
		return nil
	}

	run := s.current.CheckRun
	var untried []string
	if run != nil && run.Result == nil {
		untried = run.Paths
	}
	if paths := s.next.ChecksSetSince(s.current, untried); len(paths) > 0 {
		return &inventory.CheckRun{Paths: paths, IsPending: true}
	}
	if run == nil && s.intent.IsRetry && StaysWithFailedChecks(s.st, s.current) {
		run = &inventory.CheckRun{Paths: checkPaths(s.next)}
	}
	if run == nil {
		return nil
	}

	paths := slices.DeleteFunc(checkPaths(s.next), func(path string) bool { return !slices.Contains(run.Paths, path) })
	if len(paths) == 0 {
		return nil
	}
	isRetried := s.intent.IsRetry && !hasPassed(run.Result)
	return &inventory.CheckRun{Paths: paths, IsPending: run.IsPending || isRetried, Result: run.Result}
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
func IsCheckRunDue(st *inventory.State, p *inventory.Pool) bool {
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

// HasCheckRunFailed reports whether the last result of a pool's CheckRun is a failure.
func HasCheckRunFailed(p *inventory.Pool) bool {
	return p.CheckRun != nil && hasFailedChecks(p.CheckRun.Result)
}

// StaysWithFailedChecks reports whether a pool's rollout has completed although a declared check failed, as it does if the pool was down
// before, and the checks have not passed since. Rollbacks, first releases and new outages have results of their own.
func StaysWithFailedChecks(st *inventory.State, p *inventory.Pool) bool {
	r := CurrentRollout(st, p)
	if r.Phase != inventory.RolloutComplete || !hasFailedChecks(r.Guard) {
		return false
	}

	first, _ := FirstResult(st, p)
	isFirst := IsFirstPending(p) || first != nil
	hasOwnResult := isFirst || IsRollback(st, r) || EndedInOutage(r)
	hasPassedSince := p.CheckRun != nil && hasPassed(p.CheckRun.Result)
	return !hasOwnResult && !hasPassedSince && len(p.RolloutChecks()) > 0
}
