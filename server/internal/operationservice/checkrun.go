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

// withCheckRun prolongs the wait of a step until the leader has run the pool's pending checks.
func withCheckRun(step change.Step, inner operation) operation {
	if !step.AwaitsChecks {
		return inner
	}
	var start time.Time
	return func(st *inventory.State, now time.Time) (*pb.Operation, time.Time, error) {
		p := st.Pools.Get(step.Pool)
		isDue := p != nil && release.IsCheckRunDue(st, p)
		if isDue && !start.IsZero() { // inner would wait again whenever the leader writes the pool
			return describeCheckWait(p, start, now)
		}

		m, next, err := inner(st, now)
		switch {
		case err != nil, m.GetState() != pb.Operation_STATE_SUCCEEDED:
			return m, next, err
		case p == nil, p.CheckRun == nil: // another change has replaced the checks
			return m, next, nil
		case isDue:
			start = cmp.Or(start, now)
			return describeCheckWait(p, start, now)
		}
		describeCheckResult(m, p)
		return m, next, nil
	}
}

// describeCheckWait returns the operation of checks whose result has been awaited since start. Each new leader begins again, so it stalls
// only long after the end that it announces.
func describeCheckWait(p *inventory.Pool, start, now time.Time) (*pb.Operation, time.Time, error) {
	m := inProgress(api.PoolName(p.Name), "Running the checks of "+p.Name)
	m.Message = "checking its serving droplets"
	end := start.Add(release.CheckRunTime(p))
	m.Wait = awaitEvidence("the declared checks to pass", end)

	if stall := end.Add(time.Duration(p.RolloutWithDefaults().HealthyDeadline)); now.Before(stall) {
		return m, stall, nil
	}
	return m, time.Time{}, api.OperationStalled("the leader has not run the checks of pool "+p.Name, "see `doproxy status`")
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
