package operationservice

import (
	"cmp"
	"fmt"
	"time"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/change"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/internal/condition"
	"github.com/doproxy/doproxy/server/internal/view"
)

// restoredHealthTimeout is for how long running droplets may fail a restored health check.
const restoredHealthTimeout = time.Minute

// backendWait waits until every HAProxy has a pool's backend.
type backendWait struct {
	pool string
	end  time.Time // zero while the change is staged
}

func (w *backendWait) evaluate(st *inventory.State, _ status, now time.Time) status {
	p := st.Pools.Get(w.pool)
	m := changing(st, p)
	staged := st.StagedBackends.Get(w.pool)
	if staged != nil && !staged.IsPending() {
		return status{op: m, err: api.BackendReverted(m.GetTarget(), api.StagedBackendToProto(staged).GetReason())}
	}

	w.end = cmp.Or(w.end, now.Add(loadTimeout))
	if staged != nil {
		w.end = time.Time{}
	}
	lagging := view.LaggingNodes(st, p)
	if staged == nil && len(lagging) == 0 {
		m.State = pb.Operation_STATE_SUCCEEDED
		return status{op: m}
	}

	m.Message = "the change has not reached every HAProxy yet"
	isLate := staged == nil && !now.Before(w.end)
	return status{op: m, next: w.end, err: api.ChangeRefused(m.GetTarget(), lagging, &pb.Progress{Done: true}, isLate)}
}

// restoredHealthWait waits until a droplet passes the health check that a backup has restored.
type restoredHealthWait struct {
	pool string
	end  time.Time
}

func (w *restoredHealthWait) evaluate(st *inventory.State, _ status, now time.Time) status {
	p := st.Pools.Get(w.pool)
	m := changing(st, p)
	if serving, _ := condition.CountServing(st, w.pool); serving > view.CountUnhealthy(st, w.pool) || p.Desired == 0 {
		m.State = pb.Operation_STATE_SUCCEEDED
		return status{op: m}
	}

	w.end = cmp.Or(w.end, now.Add(restoredHealthTimeout))
	if now.Before(w.end) {
		return status{op: m, next: w.end}
	}
	return status{op: m, err: change.Failed(fmt.Sprintf("the backup is restored, but no droplet of pool %s passes its health check", w.pool),
		"the running release may use another port or health check: apply the pool's current file with `doproxy apply -f FILE`")}
}

func changing(st *inventory.State, p *inventory.Pool) *pb.Operation {
	m := inProgress(api.PoolName(p.Name), "Changing "+p.Name)
	m.Conditions = view.PoolConditions(st, p)
	return m
}
