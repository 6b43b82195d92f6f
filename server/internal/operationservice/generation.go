package operationservice

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/internal/progress"
	"github.com/doproxy/doproxy/server/internal/scope"
	"github.com/doproxy/doproxy/server/internal/view"
)

// checkGeneration returns an error unless a pool has a generation in its history. Zero is the current one.
func (s *Service) checkGeneration(ctx context.Context, pool string, generation int64) error {
	isMissing := func(st *inventory.State) bool {
		p := scope.Visible(ctx, st).Pools.Get(pool)
		if p == nil || generation == 0 { // the wait reports a missing pool
			return false
		}
		return generation != release.CurrentRollout(st, p).Generation && st.Generation(pool, generation) == nil
	}
	if !isMissing(s.Store.Mirror.State()) {
		return nil
	}
	st, err := s.Store.CatchUp(ctx)
	if err != nil || !isMissing(st) {
		return err
	}
	return view.GenerationNotFound(pool, generation, st.PoolGenerations(pool))
}

// pastResult returns the result of a generation that another has followed. Both are nil if it had none by then, or is the current one.
func pastResult(st *inventory.State, pool string, number int64) (*pb.Operation, error) {
	p, g := st.Pools.Get(pool), st.Generation(pool, number)
	if p == nil || g == nil {
		return nil, nil
	}
	if number >= release.CurrentRollout(st, p).Generation {
		return nil, nil
	}
	result := release.ResultOf(st, p, g)
	switch {
	case result.Outcome == release.Superseded:
		return nil, nil
	case result.HasFailed():
		return &pb.Operation{Target: api.PoolName(pool)}, pastFailure(result)
	}

	r := api.RolloutToProto(release.PastRollout(g), g)
	r.State = string(release.Replaced)
	r.Evidence = view.GuardEvidence(pool, g.Guard)
	m := api.RolloutOperation(&pb.WatchRolloutResponse{Rollout: r})
	m.Stages = nil
	m.Message = fmt.Sprintf("generation %d has ended, and another has followed", number)
	m.Outcome = string(result.Outcome)
	if result.Outcome == release.Outcome(release.PriorOutage) {
		m.Outcome = api.OutcomeDeferred
	}
	return m, nil
}

func pastFailure(result release.Result) error {
	g := result.Of
	why := "its droplets did not work"
	switch {
	case g.Failure != "":
		why = g.Failure
	case result.Outcome == release.MigrationFailed:
		why = "its release command did not succeed"
	case g.Guard != nil:
		why = g.Guard.Message
	}
	err := api.OperationStopped(api.PoolName(g.Pool), fmt.Sprintf("generation %d of pool %s failed: %s", g.Number, g.Pool, why),
		"another release has followed: see `doproxy rollout history "+g.Pool+"`")
	return view.WithLog(api.WithOutcome(view.WithLogFix(err, g), string(result.Outcome)), g.FailureLog)
}

// WatchRelease follows the operation pools.{pool}.rollout.{generation} for WatchRollout, and sends each change of the pool's own rollout.
// Unlike that operation, it ends without an error at a pause, continues through a stall, and does not wait for the pool's size.
func (s *Service) WatchRelease(ctx context.Context, pool string, generation int64, send func(*pb.WatchRolloutResponse) error) error {
	if err := s.checkGeneration(ctx, pool, generation); err != nil {
		return err
	}
	own := progress.RolloutFollower{Store: s.Store, Views: s.Views, Pool: pool, Generation: generation}
	group := s.releaseWaits(pool, generation, untilFirstContainer)
	var last *pb.WatchRolloutResponse
	return s.Store.FollowUntil(ctx, func(*inventory.State) (next time.Time, done bool, err error) {
		st, err := s.Store.State()
		if err != nil {
			return next, false, err
		}
		now := time.Now()
		op, next, err := group.at("", scope.Visible(ctx, st), now)
		m, _, _ := own.Progress(st, now) // the group has its errors
		if m = cmp.Or(m, op.GetRollout(), last); !proto.Equal(m, last) {
			last = m
			if err := send(m); err != nil {
				return next, false, err
			}
		}

		switch {
		case api.HasReason(err, api.ReasonOperationStalled):
			return time.Time{}, false, nil
		case op.GetOutcome() == api.OutcomePaused:
			return next, true, nil
		}
		return next, op.GetState() == pb.Operation_STATE_SUCCEEDED, err
	})
}
