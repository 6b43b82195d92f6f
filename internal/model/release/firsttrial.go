package release

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/judge"
	"github.com/doproxy/doproxy/internal/model/probing"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/internal/model/trial"
	"github.com/doproxy/doproxy/internal/model/verdict"
	"github.com/doproxy/doproxy/inventory"
)

// AdvanceFirst runs the trial of a pool's first release, if that is due. known may be nil.
func AdvanceFirst(known *trial.Trial, st *inventory.State, p *inventory.Pool, now time.Time) TrialStep {
	if !IsFirstDue(st, p) {
		return TrialStep{}
	}
	r := CurrentRollout(st, p)
	wasCompared := r.Guard != nil && r.Generation != max(1, p.FirstRelease.Generation)
	if wasCompared && len(p.RolloutChecks()) == 0 { // its rollout has had the same evidence, and the old droplets too
		return TrialStep{Writes: Writes{Pool: withFirstRelease(p, nil)}}
	}

	t := trial.Open(known, trial.FirstRelease, fmt.Sprint(p.Created, r.Generation, p.RolloutChecks()), now)
	t.Rules = firstRules(p)
	t.New = probing.Target{State: st, Droplets: firstTargets(st, p)}
	t.ReadyBy = t.Opened().Add(t.Rules.ReadyTime)
	t.Start(now, 0)
	t.Observe(trial.OfFirstRelease(st, p.Name), now)

	result := withCounts(t.Result(now), t.Evidence(now))
	if result.Verdict != judge.Pending {
		return TrialStep{Writes: concludeFirst(st, p, result)}
	}
	step := awaitResult(t, result, now)

	// Most verdicts come with the first sample, and cost no further write. A wait is stored once, so its counts are those of its start.
	until := timing.Stamp(cmp.Or(result.Until, t.Opened().Add(verdict.MaxProbeTime)))
	isLate := now.Sub(t.Opened()) >= trial.Interval && until.Sub(now) > trial.Interval
	if next := *p.FirstRelease; isLate && !next.Until.Equal(until) {
		next.WaitsFor = result.Message
		next.Until = until
		step.Pool = withFirstRelease(p, &next)
	}
	return step
}

// firstRules returns the limits for droplets that have no others to be compared with.
func firstRules(p *inventory.Pool) judge.Rules {
	return judge.Rules{
		MaxErrorRate: p.MaxErrorRate(), HasChecks: len(p.RolloutChecks()) > 0, Role: judge.Instead, Names: judge.Names{New: "on its droplets"},
		MinTime: min(trial.Interval, TimeToBecomeReady(p)), ReadyTime: TimeToBecomeReady(p),
		Patience: min(minHangTime, maxPatience(p)),
	}
}

// withCounts returns a result whose message has the counts of the failures that it rests on, or that it waits for.
func withCounts(r judge.Result, e judge.Evidence) judge.Result {
	clients := e.New.Clients.Since(time.Time{})
	isOfProbes := r.Basis == inventory.BasisProbes || r.Basis == inventory.BasisChecks
	switch {
	case r.Verdict == judge.Unverified && isOfProbes && e.Probes.Failure != nil:
		r.Message = judge.DescribeProbes(e.Probes.New.Since(time.Time{}), e.Probes.Failure)
	case r.Verdict == judge.Pending && r.Basis == "" && clients.Failures > 0:
		r.Message = "more requests, because " + clients.String()
	}
	return r
}

// firstTargets returns the serving droplets that pass the leader's own health check, or all serving ones if none does.
func firstTargets(st *inventory.State, p *inventory.Pool) []*inventory.Droplet {
	all := slices.DeleteFunc(slices.Clone(st.PoolDroplets(p.Name)), func(d *inventory.Droplet) bool { return d.Phase != inventory.Serving })
	if up := slices.DeleteFunc(slices.Clone(all), func(d *inventory.Droplet) bool { return !isUpOnLeader(st, d) }); len(up) > 0 {
		return up
	}
	return all
}

// concludeFirst returns the writes of a verdict.
func concludeFirst(st *inventory.State, p *inventory.Pool, result judge.Result) (w Writes) {
	if result.Basis == "" { // it could not be probed, and nothing has failed
		next := withFirstRelease(p, nil)
		next.CheckRun = unlessEmpty(inventory.CheckRun{Generation: CurrentRollout(st, p).Generation, Untried: checkPaths(p)})
		return Writes{Pool: next}
	}

	guard := RecordOf(result)
	guard.IsOutage = false // no earlier release has worked
	if guard.Basis == inventory.BasisChecks && guard.Verdict != inventory.VerdictPassed {
		guard.Verdict = inventory.VerdictFailed
	}
	number := CurrentRollout(st, p).Generation
	w.Pool = withFirstRelease(p, &inventory.FirstRelease{Generation: number, Guard: guard})
	if stored := st.Rollouts.Get(p.Name); stored != nil {
		w.Rollout = new(*stored)
		w.Rollout.Guard = guard
	}
	if guard.Verdict != inventory.VerdictPassed {
		message := describeUnproven(number, guard)
		w.addEvent(condition.RolloutUnverified, p.Name, message, FirstReleaseFix(p.Name, guard.Basis))
	}
	return w
}

// FirstReleaseFix says what to do about a first release that has not passed.
func FirstReleaseFix(pool string, basis inventory.Basis) string {
	log := "see `doproxy logs " + pool + " --app`"
	switch basis {
	case inventory.BasisChecks:
		return log + ", correct the application or rollout.checks, and apply the file again"
	case inventory.BasisProbes:
		return log + "; " + DeclareCheck
	default:
		return log + ", and deploy a fix"
	}
}

func withFirstRelease(p *inventory.Pool, first *inventory.FirstRelease) *inventory.Pool {
	next := *p
	next.FirstRelease = first
	return &next
}
