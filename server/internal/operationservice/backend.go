package operationservice

import (
	"cmp"
	"time"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/change"
	"github.com/doproxy/doproxy/internal/model/judge"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/internal/view"
)

// applyStep returns the wait of a step of the kind Apply.
func (s *Service) applyStep(step change.Step) operation {
	wait := s.poolOperation(step.Pool, api.OperationApply)
	switch {
	case step.IsOutsideTrial:
		return withoutFailedTrial(step.Pool, wait)
	case step.WatchesRequests:
		return s.withRequestWatch(step.Pool, "Changing the backend of "+step.Pool, wait)
	}
	return wait
}

// withoutFailedTrial hides from an operation that another call's backend change was rolled back.
func withoutFailedTrial(pool string, inner operation) operation {
	return func(st *inventory.State, now time.Time) (*pb.Operation, time.Time, error) {
		if staged := st.StagedBackends.Get(pool); staged == nil || staged.IsPending() {
			return inner(st, now)
		}
		without := *st
		without.StagedBackends.Delete(pool)
		return inner(&without, now)
	}
}

// withRequestWatch prolongs an operation by at least view.MinBackendWatch, and adds what the pool's clients then get to its evidence.
func (s *Service) withRequestWatch(pool, title string, inner operation) operation {
	var start time.Time
	return func(st *inventory.State, now time.Time) (*pb.Operation, time.Time, error) {
		m, next, err := inner(st, now)
		if err != nil || m.GetState() != pb.Operation_STATE_SUCCEEDED {
			return m, next, err
		}

		if release.IsReopened(st, st.Rollouts.Get(pool)) { // the kept droplets would now hide the failures
			const message = "most requests to its release have failed, so its kept droplets restart"
			collapse := release.RecordOf(judge.Result{Failing: judge.Down, Basis: inventory.BasisClients, Message: message})
			m.Evidence = []*pb.Evidence{view.GuardEvidence(pool, collapse)}
			return m, next, nil
		}

		watching := inProgress(api.PoolName(pool), title)
		start = cmp.Or(start, now)
		result := s.Views.JudgeBackend(st, st.Pools.Get(pool), start, now)
		if result.Verdict == judge.Pending {
			watching.Message = "checking that requests still succeed"
			watching.Wait = awaitEvidence(result.Message, result.Until)
			return watching, timing.Sooner(result.Until, now.Add(view.TrafficPeriod)), nil
		}

		record := release.RecordOf(result)
		isInDoubt := record.Verdict == inventory.VerdictFailed || now.Sub(start) >= view.MaxBackendWatch
		if !isInDoubt {
			s.Views.AcceptBackend(pool, start)
		}
		if result.Basis != "" || len(m.GetEvidence()) == 0 { // without clients, the probes say more
			m.Evidence = []*pb.Evidence{view.GuardEvidence(pool, record)}
		}
		return m, next, nil
	}
}
