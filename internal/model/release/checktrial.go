package release

import (
	"errors"
	"fmt"
	"time"

	"github.com/doproxy/doproxy/internal/model/judge"
	"github.com/doproxy/doproxy/internal/model/probing"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/internal/model/trial"
	"github.com/doproxy/doproxy/internal/model/verdict"
	"github.com/doproxy/doproxy/inventory"
)

// CheckRunTime returns how long a leader takes for the result of a CheckRun at most.
func CheckRunTime(p *inventory.Pool) time.Duration {
	rules := firstRules(p)
	return max(rules.Patience, rules.ReadyTime, verdict.MaxProbeTime) + trial.Interval
}

// AdvanceChecks runs the trial of a pool's CheckRun, if that is due. known may be nil.
func AdvanceChecks(known *trial.Trial, st *inventory.State, p *inventory.Pool, now time.Time) TrialStep {
	if !IsCheckRunDue(st, p) {
		return TrialStep{}
	}

	required := requiredPaths(p.CheckRun)
	t := trial.Open(known, trial.Checks, fmt.Sprint(p.Created, CurrentRollout(st, p).Generation, p.RolloutChecks(), required), now)
	t.Rules = firstRules(p)
	t.Required = required
	t.New = probing.Target{State: st, Droplets: firstTargets(st, p)}
	t.ReadyBy = lastServed(st, p).Add(t.Rules.ReadyTime)
	t.Start(now, 0)

	result := withCounts(t.Result(now), t.Evidence(now))
	if len(t.New.Droplets) == 0 { // only the end of maintenance is due without droplets, and it must not wait for them
		result = judge.Result{Verdict: judge.Unverified}
	}
	if result.Verdict == judge.Pending {
		return awaitResult(t, result, now)
	}
	excused := t.UnrequiredFailure()
	if excused != nil {
		result.Message += fmt.Sprintf("; a check that already failed before the change still does (%s)", excused)
	}

	next := *p
	next.CheckRun = concludeRun(*p.CheckRun, result, t.Probes().Failure, excused)
	next.CheckRun.Generation = CurrentRollout(st, p).Generation

	writes := Writes{Pool: &next}
	if p.IsEndingMaintenance() && hasPassed(next.CheckRun.Result) {
		writes = EndMaintenance(&next, now)
	}
	writes.Rollout = verifyRollout(st, &next)
	return TrialStep{Writes: writes}
}

// lastServed returns when the last of a pool's droplets began to serve.
func lastServed(st *inventory.State, p *inventory.Pool) (last time.Time) {
	for _, d := range firstTargets(st, p) {
		last = timing.Later(last, d.Served)
	}
	return last
}

// verifyRollout returns a pool's rollout with the result of its CheckRun, if that has passed the checks that the rollout had failed or
// could not run. Otherwise it returns nil.
func verifyRollout(st *inventory.State, p *inventory.Pool) *inventory.Rollout {
	stored := st.Rollouts.Get(p.Name)
	haveAllPassed := hasPassed(p.CheckRun.Result) && len(p.CheckRun.Failing) == 0
	if !haveAllPassed || stored == nil || stored.Guard == nil {
		return nil
	}
	hadNoEvidence := stored.Guard.Verdict == inventory.VerdictInconclusive && stored.Guard.Basis == ""
	isOpen := hadNoEvidence || StaysWithFailedChecks(st, p)
	if !isOpen || IsInProgress(stored) {
		return nil
	}

	next := *stored
	next.Guard = p.CheckRun.Result
	return &next
}

// concludeRun returns a run with its result. failure and excused are the last failures of its required and its other checks, or nil.
func concludeRun(run inventory.CheckRun, result judge.Result, failure, excused error) *inventory.CheckRun {
	run.IsPending = false
	run.EndsMaintenance = false
	run.Result = &inventory.GuardResult{Verdict: inventory.VerdictPassed, Basis: result.Basis, Message: result.Message}
	if result.Basis == "" {
		run.Result.Verdict = inventory.VerdictInconclusive
		run.Result.Message = "the declared checks have not run, because no droplet could be probed"
		return &run
	}

	failing := failedPaths(excused)
	if result.Verdict != judge.Verified {
		run.Result.Verdict = inventory.VerdictFailed
		own := failedPaths(failure)
		if len(own) == 0 { // the probes failed as a whole
			own = requiredPaths(&run)
		}
		failing = append(failing, own...)
	}
	run.Untried = nil
	run.Failing = failing
	return &run
}

// failedPaths returns the paths of the checks in a probe's failure, which may be nil.
func failedPaths(failure error) (paths []string) {
	failed, _ := errors.AsType[verdict.ChecksError](failure)
	for _, c := range failed {
		paths = append(paths, c.Path)
	}
	return paths
}
