package operationservice

import (
	"cmp"
	"time"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/change"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/internal/view"
)

// checkRunWait waits until the leader has run a pool's pending checks.
type checkRunWait struct {
	pool  string
	start time.Time
}

func (w *checkRunWait) isHolding(st *inventory.State) bool {
	p := st.Pools.Get(w.pool)
	return !w.start.IsZero() && p != nil && release.IsCheckRunDue(st, p)
}

func (w *checkRunWait) evaluate(st *inventory.State, prior status, now time.Time) status {
	p := st.Pools.Get(w.pool)
	if p == nil || p.CheckRun == nil { // another change has replaced the checks
		return prior
	}
	if release.IsCheckRunDue(st, p) {
		w.start = cmp.Or(w.start, now)
		return describeCheckWait(p, w.start, now)
	}
	describeCheckResult(prior.op, p)
	return prior
}

// describeCheckWait returns the operation of checks whose result has been awaited since start. Each new leader begins again, so it stalls
// only long after the end that it announces.
func describeCheckWait(p *inventory.Pool, start, now time.Time) status {
	m := inProgress(api.PoolName(p.Name), "Running the checks of "+p.Name)
	m.Message = "checking its serving droplets"
	end := start.Add(release.CheckRunTime(p))
	m.Wait = awaitEvidence("the declared checks to pass", end)

	if stall := end.Add(time.Duration(p.RolloutWithDefaults().HealthyDeadline)); now.Before(stall) {
		return status{op: m, next: stall}
	}
	return status{op: m, err: api.OperationStalled("the leader has not run the checks of pool "+p.Name, "see `doproxy status`")}
}

// describeCheckResult adds the result of a pool's CheckRun to an operation that has succeeded otherwise.
func describeCheckResult(m *pb.Operation, p *inventory.Pool) {
	result := release.CheckRunResult(p.CheckRun)
	hasPassed := result.Verdict == inventory.VerdictPassed
	if len(m.GetEvidence()) == 0 || !hasPassed { // otherwise that of a backend change or a route move stays
		m.Evidence = change.MergeEvidence(m.GetEvidence(), []*pb.Evidence{view.GuardEvidence(p.Name, result)})
	}
	if !hasPassed {
		m.Outcome = weakest(successOutcome(m), api.OutcomeUnverified)
	}
}
