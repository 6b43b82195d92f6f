package operationservice

import (
	"cmp"
	"fmt"
	"time"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/change"
	"github.com/doproxy/doproxy/internal/model/verdict"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// requestWatchTime is how long it takes until a node's error rates cover only requests from after a change: three traffic periods.
const requestWatchTime = 15 * time.Second

// applyStep returns the wait of a step of the kind Apply.
func (s *Service) applyStep(step change.Step) operation {
	wait := s.poolOperation(step.Pool, api.OperationApply)
	switch {
	case step.IsOutsideTrial:
		return withoutFailedTrial(step.Pool, wait)
	case step.WatchesRequests:
		return withRequestWatch(step.Pool, wait)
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

// withRequestWatch prolongs an operation by requestWatchTime, and fails it if most of the pool's requests then fail.
func withRequestWatch(pool string, inner operation) operation {
	var end time.Time
	return func(st *inventory.State, now time.Time) (*pb.Operation, time.Time, error) {
		m, next, err := inner(st, now)
		if err != nil || m.GetState() != pb.Operation_STATE_SUCCEEDED {
			return m, next, err
		}

		watching := inProgress(api.PoolName(pool), "Changing the backend of "+pool)
		watching.Message = "checking that requests still succeed"
		end = cmp.Or(end, now.Add(requestWatchTime))
		if now.Before(end) {
			return watching, end, nil
		}

		report := verdict.ReportOf(st, pool)
		if !report.IsBad(verdict.Gross) {
			return m, next, nil
		}
		why := fmt.Sprintf("%.0f%% of the requests to pool %s fail after its backend change, which stays in effect", 100*report.Ratio(), pool)
		return watching, next, api.OperationStopped(api.PoolName(pool), why, "apply the previous backend, or see `doproxy logs --pool "+pool+"`")
	}
}
