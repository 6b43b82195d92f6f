package operationservice

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/change"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/internal/model/verdict"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/internal/view"
)

// ending is the last wait of every step, and fails it if it leaves a pool failing. It undoes nothing. The others only collect evidence.
type ending struct {
	eager

	step change.Step
	// wasFollowed means that the watcher has seen the work in progress, and so gets its verdict as it was.
	wasFollowed bool
	// doubtedSince is when the pool first seemed to be failing after the wait.
	doubtedSince time.Time
}

func (e *ending) evaluate(st *inventory.State, prior status, now time.Time) status {
	if !prior.hasSucceeded() {
		e.follow(st)
		return prior
	}
	return e.conclude(prior.op, st, now)
}

// follow records that the work is in progress. A rollout that a collapse has reopened ends with its first verdict, so the reports decide.
func (e *ending) follow(st *inventory.State) {
	e.wasFollowed = true
	if release.IsReopened(st, st.Rollouts.Get(e.step.Pool)) && e.step.Before == nil {
		e.step.Before = change.UnknownBaseline()
	}
}

// conclude returns the result of an operation that has succeeded otherwise.
func (e *ending) conclude(m *pb.Operation, st *inventory.State, now time.Time) status {
	if m.GetRollout().GetRollout().GetState() == string(release.Replaced) { // it has its pastResult
		return status{op: m}
	}
	for _, evidence := range m.GetEvidence() {
		if p := st.Pools.Get(evidence.GetPool()); p != nil && e.isFailedBy(evidence, st, p, now) {
			return status{op: m, err: e.failingError(st, p, evidence, now)}
		}
	}

	p := st.Pools.Get(cmp.Or(e.step.Subject, e.step.Pool))
	if p == nil || !e.restsOnReports(m, st) {
		return status{op: m}
	}
	failure := view.KnownFailure(st, p, *e.step.Before, now)
	if failure == nil {
		return status{op: m}
	}

	// The nodes' reports may be from before the change. A Verdict follows none.
	e.doubtedSince = cmp.Or(e.doubtedSince, now)
	if end := e.doubtedSince.Add(release.MixedReportTime); now.Before(end) && e.step.Kind != change.Verdict {
		checking := inProgress(api.PoolName(p.Name), "Checking the requests of "+p.Name)
		checking.Message = "checking whether it still fails"
		checking.Wait = awaitEvidence("the pool to recover", end)
		return status{op: checking, next: end}
	}

	m.Evidence = change.MergeEvidence(m.GetEvidence(), []*pb.Evidence{failure})
	if e.step.Before.IsAccepted {
		m.Outcome = api.OutcomeAlreadyFailing
		return status{op: m}
	}
	return status{op: m, err: e.failingError(st, p, failure, now)}
}

// isFailedBy reports whether the step's own evidence about a pool fails it.
func (e *ending) isFailedBy(evidence *pb.Evidence, st *inventory.State, p *inventory.Pool, now time.Time) bool {
	switch {
	case evidence.GetVerdict() != string(inventory.VerdictFailed):
		return false
	case e.step.Kind.FollowsRollout():
		return e.leavesReleaseFailing(st, p, now)
	}
	return e.step.AsksForVerdict()
}

// leavesReleaseFailing reports whether the verdict on the current release of the step's pool, or of a linked one, fails the step.
func (e *ending) leavesReleaseFailing(st *inventory.State, p *inventory.Pool, now time.Time) bool {
	r := release.CurrentRollout(st, p)
	own := release.CurrentRollout(st, st.Pools.Get(e.step.Subject))
	switch {
	case !release.EndedFailing(st, r):
		return false
	case r.Started.Before(own.Started): // a linked pool that this release has not changed
		return false
	case release.IsFirstPending(p) && len(p.RolloutChecks()) > 0: // they are run again, as those of a first release
		return false
	case e.wasFollowed:
		return true
	case r.Guard.IsOutage:
		return release.MayStillFail(st, p, verdict.Gross.Ratio, now)
	}
	return failsDeclaredCheck(p, r.Guard.Basis) || release.MayStillFail(st, p, verdict.Health.Ratio, now)
}

// restsOnReports reports whether the step's result depends on what the cluster knows about its pool.
func (e *ending) restsOnReports(m *pb.Operation, st *inventory.State) bool {
	if e.step.Before == nil {
		return false
	}
	isRolloutNext := e.step.Again != nil && release.IsInProgress(st.Rollouts.Get(e.step.Pool))
	isVerified := e.step.AsksForVerdict() && slices.ContainsFunc(m.GetEvidence(), func(evidence *pb.Evidence) bool {
		return evidence.GetVerdict() == string(inventory.VerdictPassed)
	})
	return !isRolloutNext && !isVerified
}

func failsDeclaredCheck(p *inventory.Pool, basis inventory.Basis) bool {
	return basis == inventory.BasisChecks && len(p.RolloutChecks()) > 0
}

// failingError returns the error of a step that leaves a pool failing.
func (e *ending) failingError(st *inventory.State, p *inventory.Pool, evidence *pb.Evidence, now time.Time) error {
	r := release.CurrentRollout(st, p)
	basis := inventory.Basis(evidence.GetBasis())
	logs := "see `doproxy logs --pool " + p.Name + "`"
	why := fmt.Sprintf("pool %s is failing, and the change stays in effect: %s", p.Name, evidence.GetMessage())
	fix := release.FirstReleaseFix(p.Name, basis) + "; if the cause is elsewhere, repeat the command once requests succeed"

	switch {
	case release.EndedInOutage(r) && !e.step.AsksForVerdict() && release.HasRecentlyFailed(st, p, now):
		why = release.SiteDownMessage(st, r)
		fix = release.ReturnAdvice(st, r)
	case failsDeclaredCheck(p, basis):
		why = fmt.Sprintf("pool %s fails a declared check, and stays in service: %s", p.Name, evidence.GetMessage())
	case p.Worker:
		fix = "check the queue that the workers use, and see `doproxy logs --app --pool " + p.Name + "`"
	case e.step.WatchesRequests && e.step.Kind == change.MaintenanceOff:
		fix = "its release was deployed during maintenance: " + logs + "; " + release.UndoAdvice(st, r)
	case e.step.WatchesRequests:
		fix = "if you changed the backend, apply the previous one; otherwise " + logs
	}
	return api.WithOutcome(api.OperationStopped(api.PoolName(p.Name), why, fix), api.OutcomeFailing)
}
