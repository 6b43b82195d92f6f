package progress

import (
	"fmt"
	"strconv"

	"google.golang.org/grpc/codes"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/session"
	"github.com/doproxy/doproxy/internal/view"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// poolReadyText is the last line about a pool that was followed, and that wanted so many droplets when
// that began.
func poolReadyText(pool *doproxyv1.Pool, wanted int32) string {
	name, has := output.PoolID(output.Sanitize(pool.GetName())), "has "+view.Counted(pool.GetDesired(), "droplet")+", all serving"
	if pool.GetActiveRollout() != nil && pool.GetServing() != pool.GetDesired() {
		return fmt.Sprintf("%s has %s serving, and will have %d after its rollout.\n", name, view.Counted(pool.GetServing(), "droplet"),
			pool.GetDesired())
	}
	switch pool.GetDesired() {
	case 0:
		has = "has no droplets"
	case 1:
		has = "has 1 droplet, which is serving"
	}
	if pool.GetDesired() != wanted {
		return fmt.Sprintf("%s %s. Its desired size is no longer %d: see the events in doproxy status.\n", name, has, wanted)
	}
	return fmt.Sprintf("Success: %s %s.\n", name, has)
}

// FollowPool follows a pool to what it wants, and returns it as it is then. kind is that of the operation.
func FollowPool(s *session.Session, kind string, pool *doproxyv1.Pool) (*doproxyv1.Pool, error) {
	return FollowPoolUnless(s, kind, pool, func(*doproxyv1.Pool) string { return "" })
}

// FollowPoolUnless is followPool, but fails if overridden names a field in which the pool ends up other than requested.
func FollowPoolUnless(s *session.Session, kind string, pool *doproxyv1.Pool, overridden func(*doproxyv1.Pool) string) (*doproxyv1.Pool, error) {
	id := output.PoolID(pool.GetName())
	if _, err := Follow(s, "pools."+id+"."+kind, PollPool(s, pool.GetName(), kind), StatusHint); err != nil {
		return nil, err
	}
	now, err := s.Pool(pool.GetName(), false)
	if err != nil {
		return nil, WaitError(s, err, StatusHint)
	}
	if field := overridden(now); field != "" {
		cause := &api.Error{Code: codes.Aborted, Reason: api.ReasonOverridden, Metadata: map[string]string{"pool": id, "field": field},
			Message: fmt.Sprintf("another change replaced the value of %s while this command was waiting", field)}
		return nil, s.Fail(cause.GRPCStatus().Err(), "`doproxy events` shows who made it; run this command again to override it")
	}
	s.Print(poolReadyText(now, pool.GetDesired()))
	return now, nil
}

func IsAutoscaled(p *doproxyv1.Pool) bool { return api.SpecFromProto(p).Autoscaling.ChangesSize() }

// FollowRollout shows how the rollout of a generation comes along, the present one if that is 0, and returns its end.
func FollowRollout(s *session.Session, pool string, generation int64) (*doproxyv1.WatchRolloutResponse, error) {
	name := "pools." + pool + "." + api.OperationRollout
	if generation > 0 {
		name += "." + strconv.FormatInt(generation, 10)
	}
	req := &doproxyv1.WatchRolloutRequest{Name: api.RolloutName(pool), Generation: generation}
	last, err := Follow(s, name, FromRequest(s, s.WatchRollout, req), "resume waiting with `doproxy rollout status "+pool+" --watch`")
	return last.GetRollout(), err
}
