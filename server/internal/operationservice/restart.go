package operationservice

import (
	"cmp"
	"context"
	"time"

	"google.golang.org/grpc/codes"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/internal/txn"
)

// restartWait follows the last rolling restart of agents.
type restartWait struct {
	drain *drainWait // of the node that is drained
}

func (w *restartWait) evaluate(st *inventory.State, prior status, now time.Time) status {
	if st.Restart == nil {
		const message = "no rolling restart of agents was requested"
		return status{err: &api.Error{Code: codes.NotFound, Reason: api.ReasonRequestNotFound, Message: message}}
	}
	m, err := api.RestartOperation(st, now)
	step := st.Restart.Current()
	if !st.Restart.IsUnderWay() || step.Phase != inventory.RestartDraining {
		w.drain = nil
		return status{op: m, err: err}
	}

	w.drain = cmp.Or(w.drain, &drainWait{node: step.Node})
	drain := w.drain.evaluate(st, prior, now)
	if drain.op != nil {
		m.Message, m.Conditions = "draining: "+drain.op.GetMessage(), drain.op.GetConditions()
	}
	return status{op: m, next: drain.next, err: err}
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
		if d.Result, _, err = (waits{&restartWait{}}).at(req.GetName(), st, now); d.Result != nil {
			err = nil // the response has the outcome
		}
		return d, err
	})
	return out.Result, err
}
