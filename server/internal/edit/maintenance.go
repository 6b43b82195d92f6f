package edit

import (
	"context"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/auth"
)

// checkRestoredMaintenance validates the restored_maintenance of a request, if it has one.
func checkRestoredMaintenance(v *api.Violations, req *pb.ApplyRequest) {
	saved, pool := req.GetRestoredMaintenance(), req.GetPool()
	if saved == nil {
		return
	}

	const maxCaller, fix = 300, ": use an unchanged backup"
	field, caller := pool.GetName()+".restored_maintenance", saved.GetCaller()
	v.Check(caller != "" && len(caller) <= maxCaller, field+".caller", caller, "must be an identity, such as token:ci"+fix)
	v.Check(saved.GetStartTime().IsValid(), field+".start_time", "", "must be a time"+fix)
	hasPage := !pool.GetWorker() && pool.GetBackend().GetTcpPort() == 0
	v.Check(hasPage && !req.GetDeploy(), field, "", "applies only to the restore of a pool that takes HTTP requests"+fix)
}

// withRestoredMaintenance returns a pool with the manual maintenance of the request's backup. Later commands win: a pool keeps the
// maintenance that it has, and does not get back one that was ended.
func (w *PoolRequest) withRestoredMaintenance(ctx context.Context, p *inventory.Pool) (*inventory.Pool, error) {
	if w.maintenance == nil || p.ManualMaintenance != nil {
		return p, nil
	}
	since := w.maintenance.GetStartTime().AsTime()
	if !since.After(p.MaintenanceEnded) {
		return p, nil
	}

	identity := auth.FromContext(ctx)
	if err := identity.CheckRestoredMaintenance(); err != nil {
		return nil, err
	}
	next := *p
	next.ManualMaintenance = &inventory.ManualMaintenance{By: w.maintenance.GetCaller(), Since: since, StopsWork: w.maintenance.GetStopsWork()}
	return &next, nil
}

// withWorkStop returns a new pool without droplets if maintenance stops it, also that of a pool which the same request restores.
func (w *PoolRequest) withWorkStop(st *inventory.State, p *inventory.Pool) *inventory.Pool {
	after := *st
	for _, planned := range w.Planned {
		if planned.ManualMaintenance != nil {
			after.Pools.Set(planned.Name, planned)
		}
	}
	return release.WithWorkStop(&after, p)
}
