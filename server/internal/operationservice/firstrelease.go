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

// firstReleaseWait waits until the leader has judged a pool's first release.
type firstReleaseWait struct {
	pool  string
	start time.Time
}

func (w *firstReleaseWait) isHolding(st *inventory.State) bool {
	p := st.Pools.Get(w.pool)
	return !w.start.IsZero() && p != nil && release.IsFirstDue(st, p)
}

func (w *firstReleaseWait) evaluate(st *inventory.State, prior status, now time.Time) status {
	p := st.Pools.Get(w.pool)
	if p == nil {
		return prior
	}
	if !release.IsFirstPending(p) {
		describeFirstResult(prior.op, st, p)
		return prior
	}
	if !release.IsFirstDue(st, p) { // as in a pause, or at zero
		return prior
	}
	w.start = cmp.Or(w.start, now)
	return describeFirstWait(p, w.start, now)
}

// describeFirstWait returns the operation of a first release whose verdict has been awaited since start. Each new leader begins again,
// so the wait has a deadline of its own.
func describeFirstWait(p *inventory.Pool, start, now time.Time) status {
	m := inProgress(api.PoolName(p.Name), "Checking the first release of "+p.Name)
	m.Message = "checking that its requests succeed"
	if first := p.FirstRelease; first.WaitsFor != "" {
		m.Wait = awaitEvidence(first.WaitsFor, first.Until)
	}

	end := start.Add(time.Duration(p.RolloutWithDefaults().HealthyDeadline) + verdict.MaxProbeTime)
	if now.Before(end) {
		return status{op: m, next: end}
	}
	return status{op: m, err: api.OperationStalled("the leader has not judged the first release of pool "+p.Name, "see `doproxy status`")}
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
