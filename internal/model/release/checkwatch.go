package release

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/doproxy/doproxy/internal/model/judge"
	"github.com/doproxy/doproxy/internal/model/probing"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/internal/model/verdict"
	"github.com/doproxy/doproxy/inventory"
)

// CheckWatch collects the probes of a CheckRun. It is not stored, so a new leader begins again.
type CheckWatch struct {
	subject string // identifies the generation and the checks
	began   time.Time
	series  probing.Series
	// concluded is the pool's revision at the result, or zero. If a later one is pending, a request has asked for another result.
	concluded inventory.Revision
}

// CheckRunTime returns how long a leader takes for the result of a CheckRun at most.
func CheckRunTime(p *inventory.Pool) time.Duration {
	rules := firstRules(p)
	return max(rules.Patience, rules.ReadyTime, verdict.MaxProbeTime) + AnalysisInterval
}

// Observe returns the watch of a pool's CheckRun, or nil if that is not due. w may be nil.
func (w *CheckWatch) Observe(st *inventory.State, p *inventory.Pool, now time.Time) *CheckWatch {
	if !IsCheckRunDue(st, p) {
		return nil
	}
	subject := fmt.Sprint(p.Created, CurrentRollout(st, p).Generation, p.RolloutChecks(), requiredPaths(p.CheckRun))
	if w == nil || w.subject != subject {
		return &CheckWatch{subject: subject, began: now}
	}
	if isRepeated := w.concluded != 0 && w.concluded != p.Mod; isRepeated {
		return &CheckWatch{subject: subject, began: now}
	}
	return w
}

// Advance judges the checks, and returns their next probes or what to store of their result.
func (w *CheckWatch) Advance(st *inventory.State, p *inventory.Pool, now time.Time) FirstStep {
	rules := firstRules(p)
	results, excused := requireOnly(requiredPaths(p.CheckRun), w.series.Results())
	if ready := lastRecovery(results, lastServed(st, p).Add(rules.ReadyTime)); !ready.IsZero() {
		results = slices.DeleteFunc(results, func(r probing.Result) bool { return r.Sent.Before(ready) })
		rules.MinTime += ready.Add(AnalysisInterval).Sub(w.began)
	}

	e := judge.Evidence{Began: w.began, Probes: probing.Summarize(results), IsProbing: len(results) == 0}
	result := withCounts(judge.Change(e, rules, now), e)
	if len(firstTargets(st, p)) == 0 { // only the end of maintenance is due without droplets, and it must not wait for them
		result = judge.Result{Verdict: judge.Unverified}
	}
	if result.Verdict == judge.Pending {
		return probeFurther(st, p, &w.series, result, now)
	}
	if excused != nil {
		result.Message += fmt.Sprintf("; a check that already failed before the change still does (%s)", excused)
	}

	w.concluded = p.Mod
	next := *p
	next.CheckRun = concludeRun(*p.CheckRun, result, e.Probes.Failure, excused)
	next.CheckRun.Generation = CurrentRollout(st, p).Generation

	writes := Writes{Pool: &next}
	if p.IsEndingMaintenance() && hasPassed(next.CheckRun.Result) {
		writes = EndMaintenance(&next, now)
	}
	writes.Rollout = verifyRollout(st, &next)
	return FirstStep{Writes: writes}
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

// requireOnly returns a copy of results in which only the checks of some paths can fail, and the last failure of another, or nil.
func requireOnly(paths []string, results []probing.Result) (counted []probing.Result, excused error) {
	isRequired := func(c verdict.FailedCheck) bool { return slices.Contains(paths, c.Path) }
	counted = slices.Clone(results)
	for i, r := range counted {
		failed, areChecks := errors.AsType[verdict.ChecksError](r.Failure)
		if !areChecks {
			continue
		}

		if others := slices.DeleteFunc(slices.Clone(failed), isRequired); len(others) > 0 {
			excused = others
		}
		counted[i].Failure = nil
		if own := slices.DeleteFunc(slices.Clone(failed), func(c verdict.FailedCheck) bool { return !isRequired(c) }); len(own) > 0 {
			counted[i].Failure = own
		}
	}
	return counted, excused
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
