package dropletservice

import (
	"cmp"
	"fmt"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/change"
	catalog "github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/internal/condition"
	"github.com/doproxy/doproxy/server/internal/edit"
	"github.com/doproxy/doproxy/server/internal/forecast"
	"github.com/doproxy/doproxy/server/internal/progress"
	"github.com/doproxy/doproxy/server/internal/txn"
	"github.com/doproxy/doproxy/server/internal/view"
)

// CreateDroplets implements pb.DropletServiceServer.
func (s *Service) CreateDroplets(req *pb.CreateDropletsRequest, stream grpc.ServerStreamingServer[pb.CreateDropletsResponse]) error {
	ctx := stream.Context()
	if req.GetCount() < 1 {
		return api.Invalid("count", req.GetCount(), "must be 1 or more")
	}
	m := txn.Mutation{
		RequestID: req.GetRequestId(),
		Target:    fmt.Sprintf("create %d in %s", req.GetCount(), cmp.Or(strings.TrimPrefix(req.GetParent(), "pools/"), "the only pool")),
		DryRun:    req.GetValidateOnly(),
	}
	var planned *pb.Pool
	out, err := txn.Run(ctx, s.Store, m, func(st *inventory.State) (d txn.Decision[progress.Creation], err error) {
		p, err := s.resolvePool(ctx, st, req.GetParent())
		if err != nil {
			return d, err
		}
		next, err := edit.ResizeWithHold(st, p, int64(p.Desired)+int64(req.GetCount()), edit.Hold{})
		if err != nil {
			return d, err
		}
		next.ClearFailures()
		s.Store.PutPool(&d.Txn, p, next)
		d.Result = progress.Creation{Pool: p.Name, Prefix: p.HostnamePrefix, Count: int(req.GetCount()), Desired: next.Desired,
			First: p.NextOrdinal, Behind: max(0, progress.AwaitedSize(st, p)-progress.CountTowardDesired(st, p, 0))}
		d.Event = &inventory.Event{Type: catalog.DropletsCreateRequested, Pool: p.Name,
			Message: fmt.Sprintf("%d more requested; desired: %d → %d", req.GetCount(), p.Desired, next.Desired)}
		planned = view.PoolSummary(st, next)
		if m.DryRun {
			d.Result.Forecast = s.Forecaster.Combined(st, &d.Txn, next)
			forecast.AddConditions(d.Result.Forecast, next.Name, s.Forecaster.CheckTemplates(ctx, st, next))
		}
		d.Operation, err = txn.AwaitingDroplets(change.Create, d.Result, p.Name)
		return d, err
	})
	if err != nil {
		return err
	}
	f := progress.CreateFollower{Creation: out.Result, ActiveRollout: s.Views.ActiveRollout}
	send := func(p *pb.Progress) error {
		return stream.Send(&pb.CreateDropletsResponse{Progress: p, Operation: out.Operation})
	}
	if out.IsReplay {
		if first := s.StoredSuccess(ctx, out.Operation); first != nil { // a later change may have removed its droplets
			return send(first.GetProgress())
		}
	}
	st, reached := s.Store.Await(ctx, out.Revision)
	if !reached || m.DryRun {
		f.Last = &pb.Progress{Pool: planned, Total: req.GetCount(), NodesLive: int32(st.Nodes.Len()),
			Conditions: api.ConditionsToProto(condition.Blockers(st, nil))}
		first := &pb.CreateDropletsResponse{Progress: f.Last, Forecast: f.Forecast, Operation: out.Operation}
		if err := stream.Send(first); err != nil || m.DryRun {
			return err
		}
	}
	once := req.GetNoWait()
	if once && !reached {
		return nil
	}
	return s.Store.Follow(ctx, func(st *inventory.State) (bool, error) {
		if st.Revision < out.Revision {
			return false, nil
		}
		p, err := f.Progress(st)
		if !proto.Equal(p, f.Last) {
			f.Last = p
			if err := send(p); err != nil {
				return true, err
			}
		}
		return p.GetDone() || once, err
	})
}
