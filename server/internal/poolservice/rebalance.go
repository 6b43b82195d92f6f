package server

import (
	"context"
	"time"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// RebalancePool implements pb.PoolServiceServer.
func (s *Server) RebalancePool(ctx context.Context, req *pb.RebalancePoolRequest) (*pb.RebalancePoolResponse, error) {
	name, err := api.ParsePool("name", req.GetName())
	if err != nil {
		return nil, err
	}
	m := mutation{requestID: req.GetRequestId(), target: "rebalance " + name, dry: req.GetValidateOnly()}
	type answer = recorded[pb.RebalancePoolResponse, *pb.RebalancePoolResponse]
	out, err := change(ctx, s, m, func(st *inventory.State) (d decision[answer], err error) {
		p, err := s.poolToChange(st, name, req.GetEtag())
		if err != nil {
			return d, err
		}
		if len(p.Template.Variants) < 2 {
			return d, noVariants(p)
		}
		next := *p
		next.ClearFailures() // what was refused may be there again
		next.Rebalance = &inventory.Rebalance{Since: time.Now().UTC().Truncate(time.Millisecond), Cause: causeOf(ctx)}
		s.putPool(&d.txn, p, &next)
		d.answer.message = &pb.RebalancePoolResponse{Pool: summaryOf(st, &next)}
		if req.GetValidateOnly() {
			d.answer.message.Forecast = s.forecast(st, &d.txn, &next)
		}
		d.event = &inventory.Event{Type: EventPoolRebalancing, Pool: name,
			Message: "replacing droplets whose variant no longer matches the placement policy, by request"}
		return d, nil
	})
	return out.answer.message, err
}
