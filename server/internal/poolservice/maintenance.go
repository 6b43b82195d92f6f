package poolservice

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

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
	if req.Enabled == nil {
		return nil, api.Invalid("enabled", "", "is missing: set it to true to begin maintenance, or to false to end it")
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
			return s.beginMaintenance(st, p, &caller)
		}
		return s.endMaintenance(st, p, &caller)
	})
	return out.Result, err
}

// beginMaintenance leaves maintenance that has already begun with its caller.
func (s *Service) beginMaintenance(st *inventory.State, p *inventory.Pool, caller *auth.Identity) (d maintenanceDecision, err error) {
	if err := checkHasPage(p); err != nil {
		return d, err
	}
	if staged := st.StagedBackends.Get(p.Name); staged.IsPending() && staged.Former.TCPPort != 0 {
		return d, api.Invalid("pool", p.Name, "is still a TCP pool on some load balancers: wait until its backend change is complete")
	}

	next := *p
	if p.ManualMaintenance == nil {
		next.ManualMaintenance = &inventory.ManualMaintenance{By: caller.Name, Since: timing.StampNow()}
		d.Event = &inventory.Event{Type: condition.PoolMaintenanceOn, Pool: p.Name, Message: "maintenance began, by request",
			Fix: "`doproxy maintenance off " + p.Name + "` ends it"}
	} else if err := s.checkKnownToAll(st, p); err != nil {
		return d, err
	}

	s.Store.PutPool(&d.Txn, p, &next)
	d.Operation = txn.Awaiting(change.Step{Kind: change.MaintenanceOn, Pool: p.Name})
	d.Result = &pb.SetMaintenanceResponse{Pool: view.PoolSummary(st, &next), Changed: d.Event != nil}
	d.Result.Notes = slices.Concat(noteOwner(&next, caller.Name), noteAllowed(p), noteStillRunning(st, p), noteUnresponsive(st))
	return d, nil
}

// checkKnownToAll rejects a repeated request as it would the first one, if a node of an older version has joined since.
func (s *Service) checkKnownToAll(st *inventory.State, p *inventory.Pool) error {
	without := *p
	without.ManualMaintenance = nil
	before := *st
	before.Pools.Set(p.Name, &without)

	var tx inventory.Txn
	s.Store.PutPool(&tx, &without, p)
	return s.Store.Check(&before, tx)
}

// endMaintenance never changes backend.maintenance.enabled.
func (s *Service) endMaintenance(st *inventory.State, p *inventory.Pool, caller *auth.Identity) (d maintenanceDecision, err error) {
	next := *p
	step := change.Step{Kind: change.MaintenanceOff, Pool: p.Name, Before: change.UnknownBaseline()}
	if manual := p.ManualMaintenance; manual != nil {
		if err := caller.CheckMaintenanceOf(manual); err != nil {
			return d, err
		}
		next.ManualMaintenance = nil
		// No backup has a later start, even if the nodes' clocks differ.
		next.MaintenanceEnded = timing.Later(timing.StampNow(), timing.Later(manual.Since, p.MaintenanceEnded))
		step.WatchesRequests = isReleasedSince(st, p, manual.Since) && !next.IsInMaintenance()
		d.Event = &inventory.Event{Type: condition.PoolMaintenanceOff, Pool: p.Name,
			Message: "the maintenance " + manual.String() + " ended, by request"}
	} else if err := checkHasPage(p); err != nil {
		return d, err
	}
	if p.ManualMaintenance != nil || release.HasOpenChecks(p) { // a repeated request must not succeed while they fail
		next.CheckRun = release.CheckRunAfterMaintenance(st, &next)
		step.AwaitsChecks = release.IsCheckRunPending(&next) && !next.IsInMaintenance()
	}

	s.Store.PutPool(&d.Txn, p, &next)
	d.Operation = txn.Awaiting(step)
	d.Result = &pb.SetMaintenanceResponse{Pool: view.PoolSummary(st, &next), Changed: d.Event != nil, Notes: noteUnresponsive(st)}
	if step.WatchesRequests {
		d.Result.Notes = append(d.Result.Notes, fmt.Sprintf("no probe has tested generation %d, which was deployed during maintenance. "+
			"If it fails, run %s", release.CurrentRollout(st, p).Generation, release.UndoCommand(st, p)))
	}
	return d, nil
}

// isReleasedSince reports whether a pool's current rollout began after a time.
func isReleasedSince(st *inventory.State, p *inventory.Pool, since time.Time) bool {
	r := st.Rollouts.Get(p.Name)
	return r != nil && r.Generation > 1 && !r.Started.Before(since)
}

// checkHasPage returns an error for a pool that takes no HTTP requests.
func checkHasPage(p *inventory.Pool) error {
	switch {
	case p.Worker:
		return api.Invalid("pool", p.Name, "is a worker pool, which has no maintenance page: name the pool that takes the requests, or see "+
			stopWorkGuide+" to stop workers")
	case p.Backend.TCPPort != 0:
		return api.Invalid("pool", p.Name, fmt.Sprintf("is a TCP pool (backend.tcp_port is %d), which has no maintenance page: name an HTTP "+
			"pool, or keep clients out with backend.access", p.Backend.TCPPort))
	}
	return nil
}

// linkedWith returns the other pools that share a pool's release: its source, and those that are linked to either.
func linkedWith(st *inventory.State, p *inventory.Pool) []*inventory.Pool {
	source := cmp.Or(p.Template.Source(), p.Name)
	group := append([]*inventory.Pool{st.Pools.Get(source)}, release.Linked(st, source)...)
	return slices.DeleteFunc(group, func(other *inventory.Pool) bool { return other == nil || other.Name == p.Name })
}
