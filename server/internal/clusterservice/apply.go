package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

const (
	// maxApply bounds the requests of one Apply, all together: there is no room for
	// more.
	maxApply        = inventory.MaxWritten // bytes
	maxApplyObjects = 10_000
	// applyTimeout bounds what is left of an Apply when the caller has gone away.
	applyTimeout = time.Minute
)

// application is what one Apply asks for.
type application struct {
	settings *pb.ApplyRequest // nil: none
	pools    []*wantedPool
	dry      bool
	// poolNames are those of the whole request, also in the part of it that has the settings.
	poolNames []string
}

// Apply implements pb.ClusterServiceServer.
func (s *Server) Apply(stream grpc.BidiStreamingServer[pb.ApplyRequest, pb.ApplyResponse]) error {
	ctx := stream.Context()
	a, err := receiveApply(stream)
	if err != nil {
		return err
	}
	st, err := s.catchUp(ctx)
	if err != nil {
		return err
	}
	// All is checked, and its size measured, before the first is changed.
	all, err := s.decideApply(ctx, st, a, true)
	if err != nil {
		return err
	}
	settings := all.answer.responses[0].GetSettings().GetSettings()
	found, err := findConflicts(ctx, st, settings, all.answer.pools, func(pool string) string { return api.PoolName(pool) + "." })
	if err != nil {
		return err
	}
	if a.dry {
		found.warnAll(all.answer.responses)
		foreseen := s.foresee(ctx, st, all.answer.pools...)
		for i, response := range all.answer.responses[len(all.answer.responses)-len(all.answer.pools):] {
			addForeseen(response.GetPool().GetForecast(), all.answer.pools[i].Name, foreseen)
		}
		addOrders(all.answer.responses, st, all.answer.pools)
		return sendAll(stream, all.answer.responses)
	}
	parts, err := partition(st.Pools, a, all.answer.pools)
	if err != nil {
		return err
	}
	done := 0
	for i, part := range parts {
		if i == 1 { // begun, it goes on to its end, whether the caller stays or not
			var cancel context.CancelFunc
			ctx, cancel = context.WithTimeout(context.WithoutCancel(ctx), applyTimeout) //nolint:fatcontext // once
			defer cancel()
		}
		out, err := change(ctx, s, mutation{target: "apply"}, func(st *inventory.State) (decision[applyPlan], error) {
			return s.decideApply(ctx, st, part, false)
		})
		if err != nil {
			return partlyApplied(err, done, len(all.answer.responses))
		}
		done += len(out.answer.responses)
		s.restartChangedDeadlines(ctx, out.answer.responses)
		found.warnAll(out.answer.responses)
		_ = sendAll(stream, out.answer.responses) // fails if the caller has left
	}
	return nil
}

// applyPlan is what an application comes to.
type applyPlan struct {
	responses []*pb.ApplyResponse
	pools     []*inventory.Pool // as they will be, in the order of application.pools
}

// receiveApply reads and checks the requests one by one.
func receiveApply(stream grpc.BidiStreamingServer[pb.ApplyRequest, pb.ApplyResponse]) (application, error) {
	var a application
	var v api.Violations
	seen, size := map[string]bool{}, 0
	for n := 0; ; n++ {
		req, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return a, err
		}
		if size += proto.Size(req); size > maxApply || n >= maxApplyObjects {
			return a, api.Invalid("object", n, fmt.Sprintf("is too large for one Apply: at most %d objects and %d MiB in total", maxApplyObjects,
				maxApply>>20))
		}
		a.dry = a.dry || req.GetValidateOnly()
		name := api.SettingsName
		switch object := req.GetObject().(type) {
		case *pb.ApplyRequest_Pool:
			name = object.Pool.GetName()
			prefix := name + "."
			v.CheckPool(object.Pool, prefix)
			w := wantedFrom(object.Pool, prefix)
			w.etag, w.orSame, w.isInitial, w.atOnce = req.GetEtag(), true, true, req.GetAtOnce()
			a.pools, a.poolNames = append(a.pools, w), append(a.poolNames, w.spec.Name)
		case *pb.ApplyRequest_Settings:
			v.CheckSettings(object.Settings, "settings.")
			a.settings = req
		default:
			v.Check(false, "object", n, "is neither a pool nor settings")
			continue
		}
		v.Check(!seen[name], "object", name, "is a duplicate: remove one")
		seen[name] = true
	}
	v.Check(len(seen) > 0 || len(v) > 0, "object", "", "is missing: send a pool or settings")
	return a, v.Err()
}

func sendAll(stream grpc.BidiStreamingServer[pb.ApplyRequest, pb.ApplyResponse], answers []*pb.ApplyResponse) error {
	for _, answer := range answers {
		if err := stream.Send(answer); err != nil {
			return err
		}
	}
	return nil
}

// decideApply changes the settings and pools of a together: the pools are
// checked among each other and the rest as they will be.
func (s *Server) decideApply(ctx context.Context, st *inventory.State, a application, dry bool) (d decision[applyPlan], err error) {
	plan, settings := &d.answer, st.Settings
	if a.settings != nil {
		response, event, err := s.planSettings(st, a.settings, &d.txn)
		if err != nil {
			return d, err
		}
		m := response.GetSettings().GetSettings()
		m.Warnings = append(m.Warnings, webhookWarnings(st, m, a.poolNames)...)
		plan.responses, d.events = append(plan.responses, response), append(d.events, event)
		settings = new(api.SettingsFromProto(response.GetSettings().GetSettings()))
	}
	after := claimsOf(st.Pools)
	for _, w := range a.pools {
		next, err := s.planPool(ctx, st, w, &d.txn)
		if err != nil {
			return d, err
		}
		plan.pools = append(plan.pools, next)
		after.replace(st.Pools, next.PoolSpec)
	}
	var v api.Violations
	for i, w := range a.pools {
		checkClaims(&v, after, plan.pools[i].PoolSpec, w.prefix)
	}
	if err := v.Err(); err != nil {
		return d, err
	}
	if !dry {
		if err := s.orderClaims(ctx, st, plan.pools, &d.txn); err != nil {
			return d, err
		}
	}
	var changed []*pb.Pool
	var forecasts []*pb.Forecast
	if dry {
		forecasts = s.forecasts(st, &d.txn, plan.pools)
	}
	for i, next := range plan.pools {
		p := st.Pools.Get(next.Name)
		response, event := applied(st, p, next)
		response.Pool.Warnings = changeWarnings(st, settings, p, next)
		m := &pb.ApplyResponse{PreviousEtag: api.NoPool, Object: &pb.ApplyResponse_Pool{Pool: response}}
		if p != nil {
			m.PreviousEtag = api.PoolETag(st.Meta, p)
		}
		if dry {
			response.Forecast = forecasts[i]
		}
		plan.responses, d.events, changed = append(plan.responses, m), append(d.events, event), append(changed, response.Pool)
	}
	s.warnOfReroutes(changed, st, plan.pools...)
	if err := s.room(st, d.txn.Ops); err != nil {
		return d, err
	}
	return d, cmp.Or(readableAll(st, d.txn.Guards), knownToAll(st, d.txn.Ops))
}

// planSettings adds the settings that a request asks for to a transaction.
func (s *Server) planSettings(st *inventory.State, req *pb.ApplyRequest, txn *inventory.Txn) (*pb.ApplyResponse, *inventory.Event, error) {
	before := api.SettingsToProto(st.Meta, st.Settings, true)
	wanted := proto.Clone(req.GetSettings()).(*pb.Settings)
	if wanted.GetLimits() == nil {
		wanted.Limits = before.Limits
	}
	if wanted.GetIngress() == nil {
		wanted.Ingress = before.Ingress
	}
	if wanted.GetNotifications() == nil {
		wanted.Notifications = before.Notifications
	}
	if wanted.GetDefaults() == nil {
		wanted.Defaults = before.Defaults
	}
	response, event, err := s.putSettings(st, wantedSettings(st, wanted, nil), txn)
	if err != nil {
		return nil, nil, err
	}
	if req.GetEtag() != "" && req.GetEtag() != before.Etag && event != nil {
		return nil, nil, settingsChanged(req.GetEtag(), before.Etag)
	}
	return &pb.ApplyResponse{PreviousEtag: before.Etag, Object: &pb.ApplyResponse_Settings{Settings: response}}, event, nil
}
