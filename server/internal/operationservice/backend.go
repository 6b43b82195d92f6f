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
		return s.withRequestWatch(step.Pool, backendWords(step.Pool), wait)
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

// watchWords describe the change after which requests are watched. result is followed by "although" and the failures.
type watchWords struct{ title, result, fix string }

func backendWords(pool string) watchWords {
	return watchWords{
		title:  "Changing the backend of " + pool,
		result: "the backend of pool " + pool + " stays in effect",
		fix:    "if you changed the backend, apply the previous one; otherwise see `doproxy logs --pool " + pool + "`",
	}
}

// withRequestWatch prolongs an operation by at least view.MinBackendWatch, and fails it if the pool's clients then fare worse than before.
func (s *Service) withRequestWatch(pool string, words watchWords, inner operation) operation {
	var start time.Time
	return func(st *inventory.State, now time.Time) (*pb.Operation, time.Time, error) {
		m, next, err := inner(st, now)
		if err != nil || m.GetState() != pb.Operation_STATE_SUCCEEDED {
			return m, next, err
		}

		watching := inProgress(api.PoolName(pool), words.title)
		start = cmp.Or(start, now)
		result := s.Views.JudgeBackend(st, st.Pools.Get(pool), start, now)
		switch {
		case result.Verdict == judge.Pending:
			watching.Message = "checking that requests still succeed"
			watching.Wait = awaitEvidence(result.Message, result.Until)
			return watching, timing.Sooner(result.Until, now.Add(view.TrafficPeriod)), nil
		case result.Verdict == judge.Bad, result.Failing == judge.Down:
			return watching, next, api.OperationStopped(api.PoolName(pool), words.result+", although "+result.Message, words.fix)
		case now.Sub(start) < view.MaxBackendWatch: // otherwise a doubt remains
			s.Views.AcceptBackend(pool, start)
		}

		if result.Basis != "" || len(m.GetEvidence()) == 0 { // without clients, the probes say more
			record := release.RecordOf(result)
			m.Evidence = []*pb.Evidence{{Pool: pool, Verdict: string(record.Verdict), Basis: string(record.Basis), Message: record.Message}}
		}
		return m, next, nil
	}
}
