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

// HasCheckRunFailed reports whether the last result of a pool's CheckRun is a failure.
func HasCheckRunFailed(p *inventory.Pool) bool {
	return p.CheckRun != nil && hasFailedChecks(p.CheckRun.Result)
}
