package poolservice

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/change"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/auth"
	"github.com/doproxy/doproxy/server/internal/txn"
	"github.com/doproxy/doproxy/server/internal/view"
)

type maintenanceDecision = txn.Decision[*pb.SetMaintenanceResponse]

// SetMaintenance implements pb.PoolServiceServer.
func (s *Service) SetMaintenance(ctx context.Context, req *pb.SetMaintenanceRequest) (*pb.SetMaintenanceResponse, error) {
	name, err := api.ParsePool("name", req.GetName())
	if err != nil {
		return nil, err
	}
	var v api.Violations
	v.Check(req.Enabled != nil, "enabled", "", "is missing: set it to true to begin maintenance, or to false to end it")
	v.Check(req.GetEnabled() || !req.GetStopWork(), "stop_work", true, "has no effect unless enabled is true: omit it")
	v.Check(!req.GetEnabled() || !req.GetSkipGuard(), "skip_guard", true, "has no effect unless enabled is false: omit it")
	if err := v.Err(); err != nil {
		return nil, err
	}

	caller := auth.FromContext(ctx)
	out, err := txn.Run(ctx, s.Store, txn.For(req, "set the maintenance of "+name), func(st *inventory.State) (maintenanceDecision, error) {
		p, err := s.Store.FindPool(st, name, "")
		if err != nil {
			return maintenanceDecision{}, err
		}
		if err := caller.CheckMaintenance(linkedWith(st, p)); err != nil {
			return maintenanceDecision{}, err
		}
		if req.GetEnabled() {
			return s.beginMaintenance(st, p, &caller, req)
		}
		return s.endMaintenance(st, p, &caller, req)
	})
	return out.Result, err
}

// beginMaintenance leaves maintenance that has already begun with its caller, and work that is stopped stays so.
func (s *Service) beginMaintenance(st *inventory.State, p *inventory.Pool, caller *auth.Identity, req *pb.SetMaintenanceRequest,
) (d maintenanceDecision, err error) {
	if err := checkHasPage(p); err != nil {
		return d, err
	}
	if staged := st.StagedBackends.Get(p.Name); staged.IsPending() && staged.Former.TCPPort != 0 {
		return d, api.Invalid("pool", p.Name, "is still a TCP pool on some load balancers: wait until its backend change is complete")
	}

	next, message := withMaintenance(p, caller.Name, req.GetStopWork())
	if err := s.checkKnownToAll(st, next); err != nil {
		return d, err
	}
	if message != "" {
		d.Event = &inventory.Event{Type: condition.PoolMaintenanceOn, Pool: p.Name, Message: message + ", by request",
			Fix: "`doproxy maintenance off " + p.Name + "` ends it"}
	}

	steps := []change.Step{{Kind: change.MaintenanceOn, Pool: p.Name}}
	if req.GetStopWork() {
		steps = append(steps, change.Step{Kind: change.Work, Pool: p.Name})
	}
	s.Store.PutPool(&d.Txn, p, next)
	d.Operation = txn.Awaiting(steps...)
	d.Result = &pb.SetMaintenanceResponse{Pool: view.PoolSummary(st, next), Changed: d.Event != nil}
	d.Result.Notes = slices.Concat(noteOwner(next, caller.Name), noteAllowed(p), noteLinked(st, p), noteWork(st, next, caller),
		noteUnresponsive(st))
	return d, nil
}

// withMaintenance returns a pool after a request for maintenance, and what that has changed, or "". It withdraws a request to end it.
func withMaintenance(p *inventory.Pool, caller string, stopsWork bool) (next *inventory.Pool, message string) {
	next = new(*p)
	if p.IsEndingMaintenance() {
		next.CheckRun = new(*p.CheckRun)
		next.CheckRun.EndsMaintenance = false
		message = "maintenance continues"
	}
	if p.ManualMaintenance == nil {
		next.ManualMaintenance = &inventory.ManualMaintenance{By: caller, Since: timing.StampNow()}
		message = "maintenance began"
	}
	if stopsWork && !next.ManualMaintenance.StopsWork {
		next.ManualMaintenance = new(*next.ManualMaintenance)
		next.ManualMaintenance.StopsWork = true
		message = cmp.Or(message, "maintenance continues") + ", and stops scheduled jobs and linked workers"
	}
	return next, message
}

// checkKnownToAll rejects maintenance that a node of an older version would ignore, even if it had begun before that node joined.
func (s *Service) checkKnownToAll(st *inventory.State, p *inventory.Pool) error {
	without := *p
	without.ManualMaintenance = nil
	before := *st
	before.Pools.Set(p.Name, &without)

	var tx inventory.Txn
	s.Store.PutPool(&tx, &without, p)
	return s.Store.Check(&before, tx)
}

// checkHasPage returns an error for a pool that takes no HTTP requests.
func checkHasPage(p *inventory.Pool) error {
	switch {
	case p.Worker:
		return api.Invalid("pool", p.Name, "is a worker pool, which has no maintenance page: name the pool that takes the requests, and add "+
			"--stop-work to stop the workers that are linked to it")
	case p.Backend.TCPPort != 0:
		return api.Invalid("pool", p.Name, fmt.Sprintf("is a TCP pool (backend.tcp_port is %d), which has no maintenance page: name an HTTP "+
			"pool, or keep clients out with backend.access", p.Backend.TCPPort))
	}
	return nil
}

// linkedWith returns the other pools that share a pool's release: its source, and those that are linked to either.
func linkedWith(st *inventory.State, p *inventory.Pool) []*inventory.Pool {
	return slices.DeleteFunc(release.Group(st, p), func(other *inventory.Pool) bool { return other.Name == p.Name })
}
