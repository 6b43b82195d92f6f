package operationservice

import (
	"cmp"
	"time"

	"github.com/doproxy/doproxy/api"
	catalog "github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/internal/condition"
)

// blockedRouteGrace lets the leader probe a pool again, so that a call is not failed by a report from before a repair.
const blockedRouteGrace = 20 * time.Second

// withRouteMove prolongs an operation until a pool has taken its pending routes, because the next command may remove their old pool.
func withRouteMove(pool string, inner operation) operation {
	var start time.Time
	return func(st *inventory.State, now time.Time) (*pb.Operation, time.Time, error) {
		m, next, err := inner(st, now)
		if err != nil || m.GetState() != pb.Operation_STATE_SUCCEEDED {
			return m, next, err
		}
		p := st.Pools.Get(pool)
		if len(p.PendingRoutes) == 0 || p.Desired == 0 { // the call has warned of a pool at zero
			return m, next, nil
		}

		moving := inProgress(api.PoolName(pool), "Moving routes to "+pool)
		moving.Message = "checking that the pool serves their requests"
		start = cmp.Or(start, now)
		if end := start.Add(blockedRouteGrace); now.Before(end) {
			return moving, end, nil
		}

		for _, c := range condition.ReportedFor(st, pool) {
			if c.Type == catalog.RouteBlocked {
				return moving, next, api.OperationStopped(api.PoolName(pool), c.Message, c.Fix)
			}
			if c.Type == catalog.RoutePending {
				moving.Message = c.Message
			}
		}
		if end := start.Add(time.Duration(p.Rollout.WithDefaults().HealthyDeadline)); now.Before(end) {
			return moving, end, nil
		}
		return moving, next, api.OperationStalled("the routes have not moved: "+moving.Message, "see `doproxy status`")
	}
}
