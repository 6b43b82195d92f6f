package operationservice

import (
	"cmp"
	"time"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/internal/view"
)

// releaseOperation follows a pool's rollout, and then those of its linked pools.
func (s *Service) releaseOperation(pool string, generation int64) operation {
	own, others := s.rolloutOperation(pool, generation), map[string]operation{}
	return func(st *inventory.State, now time.Time) (*pb.Operation, time.Time, error) {
		op, next, err := own(st, now)
		if op == nil {
			return nil, next, err
		}
		wait := func(why string) (*pb.Operation, time.Time, error) {
			op.State, op.Message = pb.Operation_STATE_RUNNING, why
			return op, next, nil
		}
		p := st.Pools.Get(pool)
		source := st.Pools.Get(p.Template.Source())
		if _, failed := release.GroupFailure(st, cmp.Or(source, p)); failed != nil || release.IsBehind(p, source) {
			return wait("waiting for the leader to change the release")
		}
		if hold := release.HoldOf(st, p); err == nil && !hold.NeedsOperator() && p.IsAwaiting() {
			return wait(cmp.Or(hold.Message(), op.GetMessage()))
		}
		if err != nil || source != nil || op.GetState() != pb.Operation_STATE_SUCCEEDED {
			return op, next, err
		}
		for _, linked := range release.Linked(st, pool) {
			if release.StateOf(st, linked) == release.PriorOutage && !release.IsBehind(linked, p) { // op has its condition
				continue
			}
			current := release.CurrentRollout(st, linked).Generation
			name := inventory.GenerationName(linked.Name, current)
			if others[name] == nil {
				others[name] = s.releaseOperation(linked.Name, current)
			}
			if other, next, err := others[name](st, now); err != nil || other.GetState() != pb.Operation_STATE_SUCCEEDED {
				return other, next, err
			}
		}
		return op, next, nil
	}
}

// outageError returns an error if a rollout cannot succeed because of an outage: its pool failed before and still does, or it has
// completed with most requests failing. wasFollowed means that the caller has seen it in progress, and so gets that result as it was.
func outageError(st *inventory.State, p *inventory.Pool, wasFollowed bool, now time.Time) error {
	r := release.CurrentRollout(st, p)
	if release.StateOf(st, p) == release.PriorOutage {
		c := release.Conditions(st, p, r, now)[0]
		return view.WithLog(api.OperationStopped(api.PoolName(p.Name), c.Message, c.Fix), view.StartFailure(st, p).GetLog())
	}
	if (wasFollowed && release.EndedInOutage(r)) || release.IsSiteDown(st, r, now) {
		return api.OperationStopped(api.PoolName(p.Name), release.SiteDownMessage(r), release.ReturnAdvice(st, r))
	}
	return nil
}

// replacementsStopped returns an error if a bad replacement has stopped a pool's rebalance.
func replacementsStopped(st *inventory.State, p *inventory.Pool, now time.Time) error {
	r := st.Rollouts.Get(p.Name)
	if !release.AreReplacementsStopped(r) {
		return nil
	}
	c := release.Conditions(st, p, r, now)[0]
	return api.OperationStopped(api.PoolName(p.Name), c.Message, c.Fix)
}
