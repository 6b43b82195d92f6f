package operationservice

import (
	"cmp"
	"time"

	"github.com/doproxy/doproxy/api"
	catalog "github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/serving"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/server/internal/condition"
)

// blockedRouteGrace lets the leader probe a pool again, so that a call is not failed by a report from before a repair.
const blockedRouteGrace = 20 * time.Second

// routeWait waits until a pool has taken its pending routes, because the next command may remove their old pool.
type routeWait struct {
	pool  string
	start time.Time
}

func (w *routeWait) evaluate(st *inventory.State, prior status, now time.Time) status {
	p := st.Pools.Get(w.pool)
	isAtZero := serving.AreRoutesAtZero(st.Pools, p) // the call has warned of that
	if len(p.PendingRoutes) == 0 || isAtZero {
		return prior
	}

	w.start = cmp.Or(w.start, now)
	return awaitRoutes(st, p, w.start, now)
}

// awaitRoutes describes the wait for the pending routes of a pool that has served since start.
func awaitRoutes(st *inventory.State, p *inventory.Pool, start, now time.Time) status {
	moving := inProgress(api.PoolName(p.Name), "Moving routes to "+p.Name)
	moving.Message = "checking that the pool serves their requests"
	deadline := start.Add(time.Duration(p.Rollout.WithDefaults().HealthyDeadline))
	moving.Wait = awaitEvidence("pool "+p.Name+" to pass its health checks and probes", deadline)
	if end := start.Add(blockedRouteGrace); now.Before(end) {
		return status{op: moving, next: end}
	}

	if c := condition.FindReported(st, p.Name, catalog.RouteBlocked); c != nil {
		return status{op: moving, err: api.OperationStopped(api.PoolName(p.Name), c.Message, c.Fix)}
	}
	why := moving.Message
	if c := condition.FindReported(st, p.Name, catalog.RoutePending); c != nil {
		why = c.Message
		if evidence := c.Parameters[catalog.ParameterEvidence]; evidence != "" { // its counts keep changing, which only a wait may do
			moving.Wait.Message = evidence
		} else {
			moving.Message = c.Message
		}
	}
	if now.Before(deadline) {
		return status{op: moving, next: deadline}
	}
	return status{op: moving, err: api.OperationStalled("the routes have not moved: "+why, "see `doproxy status`")}
}
