package poolservice

import (
	"context"
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/encoding/protojson"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/change"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/scalein"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/internal/edit"
	"github.com/doproxy/doproxy/server/internal/forecast"
	"github.com/doproxy/doproxy/server/internal/txn"
	"github.com/doproxy/doproxy/server/internal/view"
	"github.com/doproxy/doproxy/server/internal/warning"
)

// ScalePool implements pb.PoolServiceServer.
func (s *Service) ScalePool(ctx context.Context, req *pb.ScalePoolRequest) (*pb.ScalePoolResponse, error) {
	name, err := api.ParsePool("name", req.GetName())
	if err != nil {
		return nil, err
	}
	var target string
	switch t := req.GetTarget().(type) {
	case *pb.ScalePoolRequest_Desired:
		target = fmt.Sprintf("desired=%d", t.Desired)
	case *pb.ScalePoolRequest_Delta:
		target = fmt.Sprintf("delta=%+d", t.Delta)
	default:
		return nil, api.Invalid("target", "", "is missing: set desired or delta")
	}
	var v api.Violations
	v.CheckDuration("hold", req.GetHold(), time.Minute, api.MaxHold)
	if err := v.Err(); err != nil {
		return nil, err
	}
	if hold := req.GetHold().AsDuration(); hold != 0 {
		target += " hold=" + hold.String()
	}
	if req.GetFixed() {
		target += " fixed"
	}
	m := txn.Mutation{RequestID: req.GetRequestId(), Target: "scale " + name + " " + target, DryRun: req.GetValidateOnly()}
	out, err := txn.Run(ctx, s.Store, m, func(st *inventory.State) (txn.Decision[scaled], error) { return s.decideScale(ctx, st, name, req) })
	if err != nil {
		return nil, err
	}
	response := &pb.ScalePoolResponse{Pool: out.Result.Pool.Pool, PreviousDesired: int32(out.Result.Previous), Forecast: out.Result.forecast}
	response.Operation = out.Operation
	isRequested := func(o *pb.SizeOverride) bool { return o.GetSource() == edit.SourceRequest }
	if i := slices.IndexFunc(response.Pool.GetOverrides(), isRequested); i >= 0 {
		response.Override = response.Pool.Overrides[i]
	}
	return response, nil
}

func (s *Service) decideScale(
	ctx context.Context, st *inventory.State, name string, req *pb.ScalePoolRequest,
) (d txn.Decision[scaled], err error) {
	p, err := s.Store.FindManagedPool(st, name, req.GetEtag())
	if err != nil {
		return d, err
	}
	if !p.Autoscaling.ChangesSize() {
		fix := fmt.Sprintf("has no effect because pool %s does not autoscale: omit it", name)
		var v api.Violations
		v.Check(req.GetHold() == nil, "hold", req.GetHold().AsDuration(), fix)
		v.Check(!req.GetFixed(), "fixed", req.GetFixed(), fix)
		if err := v.Err(); err != nil {
			return d, err
		}
	}
	n := int64(req.GetDesired())
	if t, ok := req.GetTarget().(*pb.ScalePoolRequest_Delta); ok {
		n = int64(p.Desired) + int64(t.Delta)
	}
	next, err := edit.ResizeWithHold(st, p, n, edit.Hold{Duration: req.GetHold().AsDuration(), IsFixed: req.GetFixed()})
	if err != nil {
		return d, err
	}
	if _, isRelative := req.GetTarget().(*pb.ScalePoolRequest_Delta); !isRelative {
		next.DetachDesired()
	}
	next.ClearFailures()
	scalein.AcceptRestore(next)
	s.Store.PutPool(&d.Txn, p, next)
	d.Operation = txn.Awaiting(change.ForScale(name, int32(p.Desired), int32(next.Desired), view.BaselineOf(st, name))...)
	d.Result = scaled{Previous: p.Desired, Pool: message{view.PoolSummary(st, next)}}
	d.Result.Pool.Warnings = append(warning.ForScaleToZero(st, p, next), warning.ForRunning(st, next)...)
	if req.GetValidateOnly() {
		d.Result.forecast = s.Forecaster.Combined(st, &d.Txn, next)
		forecast.AddConditions(d.Result.forecast, next.Name, s.Forecaster.CheckTemplates(ctx, st, next))
	}
	text := fmt.Sprintf("desired: %d → %d, by request", p.Desired, next.Desired)
	if next.Autoscaling.ChangesSize() {
		text += "; " + describeOverride(next.Overrides[len(next.Overrides)-1])
	}
	d.Event = &inventory.Event{Type: condition.PoolScaled, Pool: name, Message: text}
	return d, nil
}

type scaled struct {
	Previous int     `json:"previous"`
	Pool     message `json:"pool"`

	forecast *pb.Forecast // of a dry run
}

// message is a pb.Pool that is kept in a request's record.
type message struct{ *pb.Pool }

func (m message) MarshalJSON() ([]byte, error) { return protojson.Marshal(m.Pool) }

func (m *message) UnmarshalJSON(b []byte) error {
	m.Pool = new(pb.Pool)
	return protojson.UnmarshalOptions{DiscardUnknown: true}.Unmarshal(b, m.Pool)
}
