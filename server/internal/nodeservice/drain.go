package nodeservice

import (
	"cmp"
	"context"
	"net/netip"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/change"
	"github.com/doproxy/doproxy/internal/model/eligibility"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/internal/apierror"
	"github.com/doproxy/doproxy/server/internal/condition"
	"github.com/doproxy/doproxy/server/internal/phrase"
	"github.com/doproxy/doproxy/server/internal/progress"
	"github.com/doproxy/doproxy/server/internal/txn"
)

// putMember writes next in place of m, if it differs.
func (s *Service) putMember(tx *inventory.Txn, m, next *inventory.Member) {
	guard, op := inventory.Put(s.Store.Keys, next)
	tx.Guards = append(tx.Guards, guard)
	if *m != *next {
		tx.Ops = append(tx.Ops, op)
	}
}

// DrainNode implements pb.NodeServiceServer.
func (s *Service) DrainNode(req *pb.DrainNodeRequest, stream grpc.ServerStreamingServer[pb.DrainNodeResponse]) error {
	ctx := stream.Context()
	name, err := api.ParseNode("name", req.GetName())
	if err != nil {
		return err
	}
	if err := apierror.CheckReason(req.GetReason()); err != nil {
		return err
	}
	now := time.Now() // DNS expiry needs the monotonic reading
	f := progress.DrainFollower{Name: name, Records: map[string]time.Duration{}}
	m := txn.For(req, "drain "+name)
	out, err := txn.Run(ctx, s.Store, m, func(st *inventory.State) (d txn.Decision[*pb.Node], err error) {
		m, err := s.Store.FindMember(st, name)
		if err != nil {
			return d, err
		}
		next := *m
		next.Reason = cmp.Or(req.GetReason(), m.Reason)
		if req.GetLeave() {
			next.Leaving = timing.Stamp(now)
		}
		f.Expire, f.IsRequester = time.Time{}, m.Drained.IsZero()
		if f.IsRequester {
			next.Drained, next.Reason = timing.Stamp(now), req.GetReason()
			next.DrainedForRestart = st.IsRestartReserved(m, now)
			if all := eligibility.At(st); !req.GetForce() && all.IsLastInService(name) {
				return d, lastNode(name, all)
			}
			st.GuardOthers(&d.Txn, s.Store.Keys, name)
			d.Event = &inventory.Event{Type: inventory.EventNodeDrained, Node: name,
				Message: "the node is draining, by request" + phrase.Because(next.Reason)}
			f.ObserveDNS(st, now)
		} else {
			// Its DNS records may have been removed before this stream began.
			longest := st.Settings.Ingress.LongestTTL()
			f.Expire = now.Add(min(longest, longest-now.Sub(m.Drained)))
		}
		s.putMember(&d.Txn, m, &next)
		d.Operation = txn.Awaiting(change.ForOperation("", "nodes", name, api.OperationDrain))
		d.Result = api.NodeToProto(st, name, now)
		d.Result.DrainTime, d.Result.DrainReason = api.Timestamp(next.Drained), next.Reason
		d.Result.DrainedForRestart = next.DrainedForRestart
		return d, nil
	})
	if err != nil {
		return err
	}
	warning := s.restartWarning(ctx, req)
	st, reached := s.Store.Await(ctx, out.Revision)
	if !reached || m.DryRun {
		first := f.Snapshot(st, now)
		first.Node, first.Conditions = out.Result, api.ConditionsToProto(condition.Blockers(st, nil))
		first.Operation = out.Operation
		first.RestartWarning = warning
		first.Node.Operation = nil
		for _, ip := range first.ReservedIps {
			if address, err := netip.ParseAddr(ip.Address); err == nil && m.DryRun && s.Target != nil {
				if _, err := s.Target(st, address, ""); err != nil {
					ip.Error = err.Error()
				}
			}
		}
		if err := stream.Send(first); err != nil || m.DryRun {
			return err
		}
	}
	once := req.GetNoWait()
	if once && !reached {
		return nil
	}
	var last *pb.DrainNodeResponse
	return s.Store.FollowUntil(ctx, func(st *inventory.State) (next time.Time, done bool, err error) {
		if st.Revision < out.Revision {
			return next, false, nil
		}
		now := time.Now()
		m, next, err := f.Progress(st, now)
		if err != nil {
			return next, true, err
		}
		m.Operation = out.Operation
		m.RestartWarning = warning
		if !proto.Equal(m, last) {
			last = m
			if err := stream.Send(m); err != nil {
				return next, true, err
			}
		}
		return next, m.GetDone() || once, nil
	})
}

// restartWarning is empty for a node that leaves, because the removal of its member has its own check of the quorum.
func (s *Service) restartWarning(ctx context.Context, req *pb.DrainNodeRequest) string {
	if req.GetLeave() {
		return ""
	}
	return s.RestartWarning(ctx, api.ID(req.GetName()))
}

// UndrainNode implements pb.NodeServiceServer.
func (s *Service) UndrainNode(ctx context.Context, req *pb.UndrainNodeRequest) (*pb.Node, error) {
	name, err := api.ParseNode("name", req.GetName())
	if err != nil {
		return nil, err
	}
	m := txn.For(req, "undrain "+name)
	out, err := txn.Run(ctx, s.Store, m, func(st *inventory.State) (d txn.Decision[*pb.Node], err error) {
		m, err := s.Store.FindMember(st, name)
		if err != nil {
			return d, err
		}
		next := *m
		next.Undrain()
		s.putMember(&d.Txn, m, &next)
		d.Event = &inventory.Event{Type: inventory.EventNodeUndrained, Node: name, Message: "the node is back in service, by request"}
		d.Result = api.NodeToProto(st, name, time.Now())
		d.Result.DrainTime, d.Result.DrainReason, d.Result.DrainedForRestart = nil, "", false
		return d, nil
	})
	return out.Result, err
}
