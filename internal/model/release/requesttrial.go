package release

import (
	"fmt"
	"slices"
	"time"

	"github.com/doproxy/doproxy/internal/model/judge"
	"github.com/doproxy/doproxy/internal/model/serving"
	"github.com/doproxy/doproxy/internal/model/trial"
	"github.com/doproxy/doproxy/internal/model/verdict"
	"github.com/doproxy/doproxy/inventory"
)

// See inventory.RequestTrial.

const (
	// minRequestTrial is how long the requests are watched at least.
	minRequestTrial = 15 * time.Second
	// MaxRequestTrial bounds the wait for more of them, after too few have failed for a verdict.
	MaxRequestTrial = time.Minute
	// unprovenLife is how long an outage may be blamed on a backend change.
	unprovenLife = time.Hour
)

// IsRequestTrialPending reports whether a pool's RequestTrial awaits a result.
func IsRequestTrialPending(p *inventory.Pool) bool { return p.RequestTrial.IsPending() }

// isBackendUnproven reports whether a pool has a recent backend change that no trial has passed.
func isBackendUnproven(p *inventory.Pool, now time.Time) bool {
	return p.RequestTrial != nil && now.Sub(p.RequestTrial.Changed) < unprovenLife
}

// wasWatched reports whether a command has asked for a result.
func wasWatched(t *inventory.RequestTrial) bool { return t.IsPending() || t.Result != nil }

func hasReportedOutage(st *inventory.State, p *inventory.Pool) bool {
	return verdict.ReportOf(st, p.Name).IsBad(verdict.Gross)
}

// TrialOfBackend returns a pool's RequestTrial after a backend change that nothing else judges, or nil if the pool fails for another
// reason. before is what its clients last got. The result is pending if isAwaited.
func TrialOfBackend(st *inventory.State, p *inventory.Pool, before verdict.Counts, isAwaited bool, now time.Time) *inventory.RequestTrial {
	next := inventory.RequestTrial{Changed: now, Requests: before.Requests, Failures: before.Failures}
	switch previous := p.RequestTrial; {
	case isBackendUnproven(p, now) && wasWatched(previous): // a repair must do as well as the last backend that worked
		next.Requests, next.Failures = previous.Requests, previous.Failures
	case hasReportedOutage(st, p):
		return nil
	}
	if isAwaited {
		next.Asked = now
	}
	return &next
}

// RepeatedRequestTrial returns a pool's RequestTrial after a request that changes nothing. That judges an unproven backend again.
func RepeatedRequestTrial(st *inventory.State, p *inventory.Pool, now time.Time) *inventory.RequestTrial {
	r := CurrentRollout(st, p)
	switch {
	case !isBackendUnproven(p, now), p.RequestTrial.IsPending():
	case r.SkipsGuard: // the operator has accepted that this release fails requests
	case IsInProgress(r), serving.IsInMaintenance(p):
	case wasWatched(p.RequestTrial), hasReportedOutage(st, p):
		next := *p.RequestTrial
		next.Asked = now
		return &next
	}
	return p.RequestTrial
}

// TrialAfterMaintenance returns the RequestTrial that judges a pool's first requests once its maintenance has ended.
func TrialAfterMaintenance(p *inventory.Pool, now time.Time) *inventory.RequestTrial {
	var next inventory.RequestTrial
	if isBackendUnproven(p, now) {
		next = *p.RequestTrial
	}
	next.Asked = now
	next.Result = nil
	return &next
}

// RequestTrialResult returns what a command reports about a pool's RequestTrial now, and false while the leader works on a better result.
// It is inconclusive without a record, as if an earlier version took the request.
func RequestTrialResult(st *inventory.State, p *inventory.Pool) (result *inventory.GuardResult, isFinal bool) {
	if IsReopened(st, st.Rollouts.Get(p.Name)) { // the kept droplets would now hide the failures
		const message = "most requests to its release have failed, so its kept droplets restart"
		return RecordOf(judge.Result{Failing: judge.Down, Basis: inventory.BasisClients, Message: message}), true
	}

	record := p.RequestTrial
	if record == nil || record.IsPending() || record.Result == nil {
		return RecordOf(judge.Result{Message: "its requests were not compared"}), !record.IsPending() || p.IsInMaintenance()
	}
	return record.Result, true
}

// AdvanceRequestTrial runs a pool's RequestTrial, once the nodes give all clients the change. known may be nil.
func AdvanceRequestTrial(known *trial.Trial, st *inventory.State, p *inventory.Pool, now time.Time) TrialStep {
	record := p.RequestTrial
	if !record.IsPending() || p.IsInMaintenance() || st.StagedBackends.Get(p.Name).IsPending() {
		return TrialStep{}
	}
	t := trial.Open(known, trial.Backend, fmt.Sprint(record.Asked.UnixNano()), now)
	if !t.HasStarted() && !isLoadedEverywhere(st, p) {
		return TrialStep{}
	}

	t.Rules = judge.Rules{
		MaxErrorRate: p.MaxErrorRate(), Role: judge.Instead, Names: judge.Names{New: "with this backend"},
		MinTime: minRequestTrial, Patience: MaxRequestTrial,
	}
	t.Before.Clients = verdict.Counts{Requests: record.Requests, Failures: record.Failures}
	t.Start(now, 0)
	t.Observe(trial.ByNode(st, p.Name, func(string) bool { return true }), now)

	result := t.Result(now)
	watched := now.Sub(t.Began(now))
	if result.Verdict == judge.Pending || watched < minRequestTrial { // nothing is undone, so an early verdict would gain nothing
		return awaitResult(t, result, now)
	}

	next := *p
	next.RequestTrial = concludeRequestTrial(*record, result, verdict.Count(t.Clients().Canary), watched)
	return TrialStep{Writes: Writes{Pool: &next}}
}

func isLoadedEverywhere(st *inventory.State, p *inventory.Pool) bool {
	return !slices.ContainsFunc(st.SortedNodes(), func(n *inventory.Node) bool {
		return n.HAProxy == "running" && n.AppliedFor(p.Name) < p.Mod
	})
}

// concludeRequestTrial returns a record with its result. An earlier failure stands until a request succeeds.
func concludeRequestTrial(record inventory.RequestTrial, result judge.Result, clients verdict.Counts, watched time.Duration,
) *inventory.RequestTrial {
	if result.Failing == judge.StillDown { // a pool that fails as it did before only gets a warning
		result.Failing = judge.NotFailing
	}
	hasFailed := func() bool { return record.Result != nil && record.Result.Verdict == inventory.VerdictFailed }
	if !hasFailed() || clients.Requests > clients.Failures {
		record.Result = RecordOf(result)
	}
	if !hasFailed() && watched < MaxRequestTrial {
		record.Changed = time.Time{}
	}
	record.Asked = time.Time{}
	return &record
}
