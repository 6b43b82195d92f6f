package poolservice

import (
	"context"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/change"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/internal/trail"
	"github.com/doproxy/doproxy/server/internal/txn"
	"github.com/doproxy/doproxy/server/internal/view"
)

// RebalancePool implements pb.PoolServiceServer.
func (s *Service) RebalancePool(ctx context.Context, req *pb.RebalancePoolRequest) (*pb.RebalancePoolResponse, error) {
	name, err := api.ParsePool("name", req.GetName())
	if err != nil {
		return nil, err
	}
	m := txn.For(req, "rebalance "+name)
	out, err := txn.Run(ctx, s.Store, m, func(st *inventory.State) (d txn.Decision[*pb.RebalancePoolResponse], err error) {
		p, err := s.Store.FindManagedPool(st, name, req.GetEtag())
		if err != nil {
			return d, err
		}
		if len(p.Template.Variants) < 2 {
			return d, noVariants(p)
		}
		next := *p
		next.ClearFailures() // a rejected variant may be available again
		next.Rebalance = &inventory.Rebalance{Since: timing.StampNow(), Cause: trail.CauseOf(ctx)}
		s.Store.PutPool(&d.Txn, p, &next)
		s.Editor.ResumeReplacements(st, name, &d.Txn)
		d.Operation = txn.Awaiting(change.ForOperation(name, "pools", name, api.OperationRebalance))
		d.Result = &pb.RebalancePoolResponse{Pool: view.PoolSummary(st, &next)}
		if req.GetValidateOnly() {
			d.Result.Forecast = s.Forecaster.Combined(st, &d.Txn, &next)
		}
		d.Event = &inventory.Event{Type: condition.PoolRebalancing, Pool: name,
			Message: "replacing droplets whose variant no longer matches the placement policy, by request"}
		return d, nil
	})
	return out.Result, err
}
