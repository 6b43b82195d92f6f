package server

import (
	"cmp"
	"context"
	"net/netip"
	"slices"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// memberToChange finds a node that the cluster knows.
func (s *Server) memberToChange(st *inventory.State, name string) (*inventory.Member, error) {
	if m := st.Members.Get(name); m != nil {
		return m, nil
	}
	if why, bad := st.Unreadable[s.keys.Member(name)]; bad {
		return nil, unreadable(s.keys.Member(name), why)
	}
	return nil, nodeNotFound(name, slices.Sorted(st.Members.Keys()))
}

// putMember writes next in place of m, if it differs.
func (s *Server) putMember(txn *inventory.Txn, m, next *inventory.Member) {
	guard, op := inventory.Put(s.keys, next)
	txn.Guards = append(txn.Guards, guard)
	if *m != *next {
		txn.Ops = append(txn.Ops, op)
	}
}

// DrainNode implements pb.NodeServiceServer.
func (s *Server) DrainNode(req *pb.DrainNodeRequest, stream grpc.ServerStreamingServer[pb.DrainNodeResponse]) error {
	ctx := stream.Context()
	name, err := api.ParseNode("name", req.GetName())
	if err != nil {
		return err
	}
	if err := checkReason(req.GetReason()); err != nil {
		return err
	}
	now := time.Now() // with its monotonic reading, by which records expire
	f := drainFollower{name: name, records: map[string]time.Duration{}}
	m := mutation{target: "drain " + name, dry: req.GetValidateOnly()}
	out, err := change(ctx, s, m, func(st *inventory.State) (d decision[*pb.Node], err error) {
		m, err := s.memberToChange(st, name)
		if err != nil {
			return d, err
		}
		next := *m
		next.Reason = cmp.Or(req.GetReason(), m.Reason)
		if req.GetLeave() {
			next.Leaving = now.UTC().Truncate(time.Millisecond)
		}
		f.expire, f.asked = time.Time{}, m.Drained.IsZero()
		if f.asked {
			next.Drained, next.Reason = now.UTC().Truncate(time.Millisecond), req.GetReason()
			next.DrainedForRestart = st.IsRestartReserved(m, now)
			if st.IsLastInService(name) {
				return d, lastNode(name)
			}
			st.GuardOthers(&d.txn, s.keys, name)
			d.event = &inventory.Event{Type: inventory.EventNodeDrained, Node: name,
				Message: "the node is draining, by request" + because(next.Reason)}
			f.note(st, now)
		} else {
			// Its records may have gone before this stream began.
			longest := st.Settings.Ingress.LongestTTL()
			f.expire = now.Add(min(longest, longest-now.Sub(m.Drained)))
		}
		s.putMember(&d.txn, m, &next)
		d.answer = api.NodeToProto(st, name, now)
		d.answer.DrainTime, d.answer.DrainReason = api.Timestamp(next.Drained), next.Reason
		d.answer.DrainedForRestart = next.DrainedForRestart
		return d, nil
	})
	if err != nil {
		return err
	}
	st, reached := s.await(ctx, out.revision)
	if !reached || m.dry {
		first := f.picture(st, now)
		first.Node, first.Conditions = out.answer, api.ConditionsToProto(blockers(st, nil))
		for _, ip := range first.ReservedIps {
			if address, err := netip.ParseAddr(ip.Address); err == nil && m.dry && s.target != nil {
				if _, err := s.target(st, address, ""); err != nil {
					ip.Error = err.Error()
				}
			}
		}
		if err := stream.Send(first); err != nil || m.dry {
			return err
		}
	}
	once := req.GetNoWait()
	if once && !reached {
		return nil
	}
	var last *pb.DrainNodeResponse
	return s.followUntil(ctx, func(st *inventory.State) (next time.Time, done bool, err error) {
		if st.Revision < out.revision {
			return next, false, nil
		}
		now := time.Now()
		m, next, err := f.progress(st, now)
		if err != nil {
			return next, true, err
		}
		if !proto.Equal(m, last) {
			last = m
			if err := stream.Send(m); err != nil {
				return next, true, err
			}
		}
		return next, m.GetDone() || once, nil
	})
}

// UndrainNode implements pb.NodeServiceServer.
func (s *Server) UndrainNode(ctx context.Context, req *pb.UndrainNodeRequest) (*pb.Node, error) {
	name, err := api.ParseNode("name", req.GetName())
	if err != nil {
		return nil, err
	}
	m := mutation{target: "undrain " + name, dry: req.GetValidateOnly()}
	out, err := change(ctx, s, m, func(st *inventory.State) (d decision[*pb.Node], err error) {
		m, err := s.memberToChange(st, name)
		if err != nil {
			return d, err
		}
		next := *m
		next.Undrain()
		s.putMember(&d.txn, m, &next)
		d.event = &inventory.Event{Type: inventory.EventNodeUndrained, Node: name, Message: "the node is back in service, by request"}
		d.answer = api.NodeToProto(st, name, time.Now())
		d.answer.DrainTime, d.answer.DrainReason, d.answer.DrainedForRestart = nil, "", false
		return d, nil
	})
	return out.answer, err
}
