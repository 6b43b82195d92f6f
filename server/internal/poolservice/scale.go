package server

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/encoding/protojson"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/scalein"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// ScalePool implements pb.PoolServiceServer.
func (s *Server) ScalePool(ctx context.Context, req *pb.ScalePoolRequest) (*pb.ScalePoolResponse, error) {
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
	m := mutation{requestID: req.GetRequestId(), target: "scale " + name + " " + target, dry: req.GetValidateOnly()}
	out, err := change(ctx, s, m, func(st *inventory.State) (decision[scaled], error) { return s.decideScale(ctx, st, name, req) })
	if err != nil {
		return nil, err
	}
	response := &pb.ScalePoolResponse{Pool: out.answer.Pool.Pool, PreviousDesired: int32(out.answer.Previous), Forecast: out.answer.forecast}
	if i := slices.IndexFunc(response.Pool.GetOverrides(), func(o *pb.SizeOverride) bool { return o.GetSource() == sourceRequest }); i >= 0 {
		response.Override = response.Pool.Overrides[i]
	}
	return response, nil
}

func (s *Server) decideScale(
	ctx context.Context, st *inventory.State, name string, req *pb.ScalePoolRequest,
) (d decision[scaled], err error) {
	p, err := s.poolToChange(st, name, req.GetEtag())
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
	next, err := wantHeld(st, p, n, hold{req.GetHold().AsDuration(), req.GetFixed()})
	if err != nil {
		return d, err
	}
	if _, isRelative := req.GetTarget().(*pb.ScalePoolRequest_Delta); !isRelative {
		next.DetachDesired()
	}
	next.ClearFailures()
	scalein.AcceptRestore(next)
	s.putPool(&d.txn, p, next)
	d.answer = scaled{Previous: p.Desired, Pool: message{summaryOf(st, next)}}
	d.answer.Pool.Warnings = emptiedKeeper(st, p, next)
	if req.GetValidateOnly() {
		d.answer.forecast = s.forecast(st, &d.txn, next)
		addForeseen(d.answer.forecast, next.Name, s.foresee(ctx, st, next))
	}
	text := fmt.Sprintf("desired: %d → %d, by request", p.Desired, next.Desired)
	if next.Autoscaling.ChangesSize() {
		text += "; " + describeOverride(next.Overrides[len(next.Overrides)-1])
	}
	d.event = &inventory.Event{Type: EventPoolScaled, Pool: name, Message: text}
	return d, nil
}

// hold says how a size that somebody requests holds against the autoscaler.
type hold struct {
	duration time.Duration // zero is defaultHold
	isFixed  bool
}

// want is a copy of the pool that wants n droplets.
func want(st *inventory.State, p *inventory.Pool, n int64) (*inventory.Pool, error) {
	if n < int64(p.Min) || n > int64(p.Max) {
		return nil, outOfBounds(p, n)
	}
	next := *p
	setDesired(&next, int(n))
	st.ShiftDesired(p, &next)
	scalein.Allow(&next, st.PoolDroplets(next.Name))
	return &next, nil
}

// wantHeld is want for a number that holds against the pool's autoscaler, if that changes the size. One
// that removes droplets does so itself when the load allows it: a lower number removes none at once.
func wantHeld(st *inventory.State, p *inventory.Pool, n int64, h hold) (*inventory.Pool, error) {
	next, err := want(st, p, n)
	if err != nil || !p.Autoscaling.ChangesSize() {
		return next, err
	}
	if p.Autoscaling.Mode == inventory.AutoscalingOn {
		next.Desired, next.DesiredBy, next.DesiredAt = p.Desired, p.DesiredBy, p.DesiredAt
		if !p.Autoscaling.HasMeasure() && !h.isFixed { // no load will ever allow it
			next.UnboundedSize = new(min(p.SizeWithoutBounds(), int(n)))
		}
	}
	until := time.Now().UTC().Truncate(time.Second).Add(cmp.Or(h.duration, defaultHold))
	setOverride(st, next, inventory.SizeOverride{Source: sourceRequest, Size: int(n), IsFixed: h.isFixed, Until: until})
	return next, nil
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
