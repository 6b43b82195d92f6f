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

const (
	// trafficPeriod is how often a node counts its requests.
	trafficPeriod = 5 * time.Second
	// requestWatchTime is how long it takes until a node's error rates cover only requests from after a change.
	requestWatchTime = 3 * trafficPeriod
	// maxRequestWatchTime bounds the wait for more requests, after too few have failed for a verdict.
	maxRequestWatchTime = time.Minute
)

// applyStep returns the wait of a step of the kind Apply.
func (s *Service) applyStep(step change.Step) operation {
	wait := s.poolOperation(step.Pool, api.OperationApply)
	switch {
	case step.IsOutsideTrial:
		return withoutFailedTrial(step.Pool, wait)
	case step.WatchesRequests:
		return s.withRequestWatch(step.Pool, wait)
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

// withRequestWatch prolongs an operation by at least requestWatchTime, and fails it if most of the pool's requests then fail.
func (s *Service) withRequestWatch(pool string, inner operation) operation {
	var start time.Time
	return func(st *inventory.State, now time.Time) (*pb.Operation, time.Time, error) {
		m, next, err := inner(st, now)
		if err != nil || m.GetState() != pb.Operation_STATE_SUCCEEDED {
			return m, next, err
		}

		watching := inProgress(api.PoolName(pool), "Changing the backend of "+pool)
		watching.Message = "checking that requests still succeed"
		start = cmp.Or(start, now)
		if end := start.Add(requestWatchTime); now.Before(end) {
			return watching, end, nil
		}

		switch result, ratio := s.Views.JudgeRequests(st, pool, start.Add(trafficPeriod), now); {
		case result == verdict.Bad:
			why := fmt.Sprintf("%.0f%% of the requests to pool %s fail with this backend, which stays in effect", 100*ratio, pool)
			fix := "if you changed the backend, apply the previous one; otherwise see `doproxy logs --pool " + pool + "`"
			return watching, next, api.OperationStopped(api.PoolName(pool), why, fix)
		case result == verdict.Unknown && now.Sub(start) < maxRequestWatchTime:
			return watching, now.Add(trafficPeriod), nil
		case result == verdict.Good:
			s.Views.AcceptBackend(pool, start)
		}
		return m, next, nil
	}
}
