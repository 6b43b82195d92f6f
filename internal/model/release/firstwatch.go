package release

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/doproxy/doproxy/fleet/analysis"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/judge"
	"github.com/doproxy/doproxy/internal/model/probing"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/internal/model/verdict"
	"github.com/doproxy/doproxy/inventory"
)

// FirstWatch collects the requests and probes of a first release. It is not stored, so a new leader begins again.
type FirstWatch struct {
	subject string    // identifies the generation and its checks
	began   time.Time // when it first saw a droplet serve
	clients verdict.Comparison
	series  probing.Series
	// concluded is the pool's revision at the verdict, or zero. If a later one is pending, a request has asked for another verdict.
	concluded inventory.Revision
}

// FirstStep is the result of FirstWatch.Advance and CheckWatch.Advance.
type FirstStep struct {
	Writes
	// Need has the probes to send, and WakeAt is when to call again. Both are zero with the verdict.
	Need   probing.Need
	WakeAt time.Time
}

// Observe returns the watch with the nodes' latest samples, or nil if the pool has nothing to judge now. w may be nil.
func (w *FirstWatch) Observe(st *inventory.State, p *inventory.Pool, now time.Time) *FirstWatch {
	if !IsFirstDue(st, p) {
		return nil
	}
	subject := fmt.Sprint(p.Created, CurrentRollout(st, p).Generation, p.RolloutChecks())
	isRepeated := w != nil && w.concluded != 0 && w.concluded != p.Mod
	if w == nil || w.subject != subject || isRepeated {
		w = &FirstWatch{subject: subject, began: now, clients: verdict.Begin(now, newKey)}
	}

	samples := make(map[string]inventory.PoolSample, st.Samples.Len())
	for node, of := range st.Samples.All() {
		if sample, isCounted := of.Pools[p.Name]; isCounted {
			sample.Generations = map[int64]inventory.GenerationSample{oldKey: {}, newKey: analysis.Total(sample)}
			samples[node] = sample
		}
	}
	w.clients = w.clients.Observe(now, samples)
	return w
}

// Advance judges the first release, and returns what to store of its verdict or its wait.
func (w *FirstWatch) Advance(st *inventory.State, p *inventory.Pool, now time.Time) FirstStep {
	r := CurrentRollout(st, p)
	wasCompared := r.Guard != nil && r.Generation != max(1, p.FirstRelease.Generation)
	if wasCompared && len(p.RolloutChecks()) == 0 { // its rollout has had the same evidence, and the old droplets too
		return FirstStep{Writes: Writes{Pool: withFirstRelease(p, nil)}}
	}

	result := w.judge(st, p, now)
	if result.Verdict != judge.Pending {
		w.concluded = p.Mod
		return FirstStep{Writes: concludeFirst(st, p, result)}
	}
	step := probeFurther(st, p, &w.series, result, now)

	// Most verdicts come with the first sample, and cost no further write. A wait is stored once, so its counts are those of its start.
	until := timing.Stamp(cmp.Or(result.Until, w.began.Add(verdict.MaxProbeTime)))
	isLate := now.Sub(w.began) >= AnalysisInterval && until.Sub(now) > AnalysisInterval
	if next := *p.FirstRelease; isLate && !next.Until.Equal(until) {
		next.WaitsFor = result.Message
		next.Until = until
		step.Pool = withFirstRelease(p, &next)
	}
	return step
}

// probeFurther returns the step of a result that is pending.
func probeFurther(st *inventory.State, p *inventory.Pool, series *probing.Series, result judge.Result, now time.Time) FirstStep {
	step := FirstStep{
		Need:   probing.Need{Series: series, New: probing.Target{State: st, Droplets: firstTargets(st, p)}, IsWaiting: true},
		WakeAt: now.Add(AnalysisInterval),
	}
	if result.Until.After(now) {
		step.WakeAt = timing.Sooner(step.WakeAt, result.Until)
	}
	return step
}

// firstRules returns the limits for droplets that have no others to be compared with.
func firstRules(p *inventory.Pool) judge.Rules {
	return judge.Rules{
		MaxErrorRate: p.MaxErrorRate(), HasChecks: len(p.RolloutChecks()) > 0, Role: judge.Instead, Names: judge.Names{New: "on its droplets"},
		MinTime: min(AnalysisInterval, TimeToBecomeReady(p)), ReadyTime: TimeToBecomeReady(p),
		Patience: min(minHangTime, maxPatience(p)),
	}
}

// judge returns the result so far. What failed before the last droplet became ready does not count.
func (w *FirstWatch) judge(st *inventory.State, p *inventory.Pool, now time.Time) judge.Result {
	rules := firstRules(p)
	results := w.series.Results()
	clients := w.clients.Subject
	if ready := lastRecovery(results, w.began.Add(rules.ReadyTime)); !ready.IsZero() {
		counted := ready.Add(AnalysisInterval) // the next sample has earlier requests
		results = slices.DeleteFunc(slices.Clone(results), func(r probing.Result) bool { return r.Sent.Before(ready) })
		clients = slices.DeleteFunc(slices.Clone(clients), func(i verdict.Interval) bool { return i.Time.Before(counted) })
		rules.MinTime += counted.Sub(w.began)
	}

	e := judge.Evidence{Began: w.began, Probes: probing.Summarize(results), IsProbing: len(results) == 0}
	failsChecks := rules.HasChecks && len(results) > 0 && results[len(results)-1].HasFailed()
	if !failsChecks { // otherwise the result must name the check, whatever clients get
		e.New = judge.Side{Clients: clients, Neutral: w.clients.Canary.Neutral, FailingPaths: verdict.FailingPaths(st, p.Name, nil)}
	}
	if all := e.New.Clients.Since(time.Time{}); all.Failures > 0 && all.Ratio() >= judge.FailingRatio {
		rules.MinTime = max(rules.MinTime, rules.ReadyTime) // one sample may be a burst, or the application may still be starting
	}
	return withCounts(judge.Change(e, rules, now), e)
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

// lastRecovery returns when a droplet last passed its first probe after failing some, no later than readyBy. It may be zero.
func lastRecovery(results []probing.Result, readyBy time.Time) (last time.Time) {
	hasFailed := map[string]bool{}
	hasPassed := map[string]bool{}
	for _, r := range results {
		if r.HasFailed() {
			hasFailed[r.Droplet] = true
			continue
		}
		isRecovery := hasFailed[r.Droplet] && !hasPassed[r.Droplet]
		if isRecovery && r.IsKnown && !r.Sent.After(readyBy) {
			last = r.Sent
		}
		hasPassed[r.Droplet] = true
	}
	return last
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
