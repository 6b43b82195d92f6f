package operationservice

import (
	"cmp"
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

// withFirstRelease prolongs the wait of a step that awaits the verdict on a first release.
func withFirstRelease(step change.Step, inner operation) operation {
	if !step.AwaitsFirstRelease {
		return inner
	}
	return awaitFirstRelease(step.Pool, inner)
}

// awaitFirstRelease prolongs an operation until the leader has judged a pool's first release.
func awaitFirstRelease(pool string, inner operation) operation {
	var start time.Time
	return func(st *inventory.State, now time.Time) (*pb.Operation, time.Time, error) {
		p := st.Pools.Get(pool)
		isBeingJudged := p != nil && release.IsFirstDue(st, p)
		if hasBegunToWait := !start.IsZero(); hasBegunToWait && isBeingJudged {
			return describeFirstWait(p, start, now) // inner would wait again whenever the leader writes the pool
		}

		m, next, err := inner(st, now)
		if err != nil || m.GetState() != pb.Operation_STATE_SUCCEEDED || p == nil {
			return m, next, err
		}
		if !release.IsFirstPending(p) {
			describeFirstResult(m, st, p)
			return m, next, nil
		}

		if !release.IsFirstDue(st, p) { // as in a pause, or at zero
			return m, next, nil
		}
		start = cmp.Or(start, now)
		return describeFirstWait(p, start, now)
	}
}

// describeFirstWait returns the operation of a first release whose verdict has been awaited since start. Each new leader begins again,
// so the wait has a deadline of its own.
func describeFirstWait(p *inventory.Pool, start, now time.Time) (*pb.Operation, time.Time, error) {
	m := inProgress(api.PoolName(p.Name), "Checking the first release of "+p.Name)
	m.Message = "checking that its requests succeed"
	if first := p.FirstRelease; first.WaitsFor != "" {
		m.Wait = awaitEvidence(first.WaitsFor, first.Until)
	}

	end := start.Add(time.Duration(p.RolloutWithDefaults().HealthyDeadline) + verdict.MaxProbeTime)
	if now.Before(end) {
		return m, end, nil
	}
	return m, time.Time{}, api.OperationStalled("the leader has not judged the first release of pool "+p.Name, "see `doproxy status`")
}

// describeFirstResult adds the verdict on a first release, if there is one, to an operation that has succeeded otherwise.
func describeFirstResult(m *pb.Operation, st *inventory.State, p *inventory.Pool) {
	guard := release.FirstResult(st, p)
	if guard == nil {
		return
	}
	hasPassedSince := slices.ContainsFunc(m.GetEvidence(), func(e *pb.Evidence) bool {
		return e.GetPool() == p.Name && e.GetVerdict() == string(inventory.VerdictPassed)
	})
	if hasPassedSince && guard.Basis == inventory.BasisProbes { // a route move has sent the same probe
		return
	}
	if len(m.GetEvidence()) == 0 || guard.Verdict != inventory.VerdictPassed { // otherwise that of a route move stays
		m.Evidence = change.MergeEvidence(m.GetEvidence(), []*pb.Evidence{view.GuardEvidence(p.Name, guard)})
	}
	if guard.Verdict != inventory.VerdictPassed {
		m.Outcome = weakest(successOutcome(m), api.OutcomeUnverified)
	}
}
