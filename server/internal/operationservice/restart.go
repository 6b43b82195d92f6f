package operationservice

import (
	"context"
	"time"

	"google.golang.org/grpc/codes"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/internal/txn"
)

// restartOperation follows the last rolling restart of agents.
func restartOperation() operation {
	var drain operation // of the node that is drained
	return func(st *inventory.State, now time.Time) (m *pb.Operation, next time.Time, err error) {
		if st.Restart == nil {
			return nil, next,
				&api.Error{Code: codes.NotFound, Reason: api.ReasonRequestNotFound, Message: "no rolling restart of agents was requested"}
		}
		m, err = api.RestartOperation(st, now)
		if step := st.Restart.Current(); !st.Restart.IsUnderWay() || step.Phase != inventory.RestartDraining {
			drain = nil
			return m, next, err
		} else if drain == nil {
			drain = drainOperation(step.Node)
		}
		d, next, _ := drain(st, now)
		if d != nil {
			m.Message, m.Conditions = "draining: "+d.GetMessage(), d.GetConditions()
		}
		return m, next, err
	}
}

// CancelOperation implements pb.OperationServiceServer.
func (s *Service) CancelOperation(ctx context.Context, req *pb.CancelOperationRequest) (*pb.Operation, error) {
	if _, err := s.watchNamed(ctx, req.GetName()); err != nil {
		return nil, err
	}
	if req.GetName() != api.OperationName(api.OperationRestart) {
		return nil, &api.Error{Code: codes.FailedPrecondition, Reason: api.ReasonOperationStopped, Subject: req.GetName(),
			Claim:   api.NothingChanged,
			Message: "only a rolling restart can be cancelled; to stop another operation, request a different state, as with `doproxy node undrain`"}
	}
	m := txn.Mutation{Target: "cancel " + req.GetName()}
	out, err := txn.Run(ctx, s.Store, m, func(st *inventory.State) (d txn.Decision[*pb.Operation], err error) {
		now := time.Now()
		if st.Restart.IsUnderWay() && st.Restart.Cancelled.IsZero() {
			next := *st.Restart
			next.Cancelled = timing.Stamp(now)
			d.Txn.Add(inventory.Put(s.Store.Keys, &next))
		}
		if d.Result, _, err = restartOperation().at(req.GetName(), st, now); d.Result != nil {
			err = nil // the response has the outcome
		}
		return d, err
	})
	return out.Result, err
}
