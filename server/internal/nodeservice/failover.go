package nodeservice

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/ingress"
	"github.com/doproxy/doproxy/internal/change"
	catalog "github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/internal/model/problem"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/internal/apierror"
	"github.com/doproxy/doproxy/server/internal/condition"
	"github.com/doproxy/doproxy/server/internal/phrase"
	"github.com/doproxy/doproxy/server/internal/progress"
	"github.com/doproxy/doproxy/server/internal/txn"
)

// Failover implements pb.NodeServiceServer.
func (s *Service) Failover(req *pb.FailoverRequest, stream grpc.ServerStreamingServer[pb.FailoverResponse]) error {
	ctx := stream.Context()
	address, err := api.ParseReservedIP("name", req.GetName())
	if err != nil {
		return err
	}
	to := inventory.AnyNode
	if req.GetNode() != "" {
		if to, err = api.ParseNode("node", req.GetNode()); err != nil {
			return err
		}
	}
	if req.GetForce() && to == inventory.AnyNode {
		return api.Invalid("force", true, "needs a target: also set node (--to)")
	}
	m := txn.For(req, fmt.Sprintf("failover %s to %s", address, to))
	out, err := txn.Run(ctx, s.Store, m, func(st *inventory.State) (d txn.Decision[progress.Failover], err error) {
		next, requested := requestedAssignment(st, address, to, req), *st
		requested.Assignments.Set(address, next)
		if d.Result, err = decideFailover(&requested, address, to); err != nil {
			return d, err
		}
		d.Result.IP = api.ReservedIPToProto(address, next)
		if m.DryRun {
			d.Result.Target, err = s.failoverTarget(&requested, d.Result)
			return d, err
		}
		d.Operation = txn.Awaiting(change.ForOperation("", api.MoveID(d.Result.IP)))
		guard, op := inventory.Put(s.Store.Keys, next)
		d.Txn.Guards = append(d.Txn.Guards, guard)
		if a := st.Assignments.Get(address); a == nil || a.Want != next.Want || a.Forced != next.Forced {
			d.Txn.Ops = append(d.Txn.Ops, op)
		}
		d.Event = &inventory.Event{Type: catalog.ReservedIPFailoverRequested, Message: fmt.Sprintf(
			"reserved IP %s is moving to %s, by request", address, phrase.NodeOrAny(to))}
		return d, nil
	})
	if err != nil {
		return apierror.WithoutStore(err, manualFailover(s.Store.Mirror.State(), address, to))
	}
	if m.DryRun {
		return stream.Send(&pb.FailoverResponse{ReservedIp: out.Result.IP, TargetNode: out.Result.Target})
	}
	st, reached := s.Store.Await(ctx, out.Revision)
	if !reached || out.IsReplay && req.GetNoWait() { // before a retry, the address may have moved again
		out.Result.IP.Error = cmp.Or(out.Result.IP.Error, condition.DescribeFirst(condition.Blockers(st, nil)))
		if err := stream.Send(&pb.FailoverResponse{ReservedIp: out.Result.IP, Operation: out.Operation}); err != nil || req.GetNoWait() {
			return err
		}
	}
	var last *pb.FailoverResponse
	return s.Store.Follow(ctx, func(st *inventory.State) (bool, error) {
		if st.Revision < out.Revision {
			return false, nil
		}
		m, err := out.Result.Progress(st)
		if err != nil {
			return true, err
		}
		m.Operation = out.Operation
		if !proto.Equal(m, last) {
			last = m
			if err := stream.Send(m); err != nil {
				return true, err
			}
		}
		return m.GetDone() || req.GetNoWait(), nil
	})
}

// manualFailover says how to move an address while the store is out. It chooses no node, because their reports are stale.
func manualFailover(st *inventory.State, address netip.Addr, to string) string {
	var droplet int64
	if m := st.Members.Get(to); m != nil {
		droplet = m.Droplet
	}
	return "if your site fails at this address and works at the new node's own, move it with " + problem.ReassignCommand(address, droplet)
}

// decideFailover checks that an address can move to a node.
func decideFailover(st *inventory.State, address netip.Addr, to string) (progress.Failover, error) {
	f := progress.Failover{Address: address, To: to}
	if !slices.Contains(st.Settings.Ingress.ReservedIPs, address) {
		known := lists.Map(st.Settings.Ingress.ReservedIPs, netip.Addr.String)
		return f, apierror.ReservedIPUnknown(address.String(), known)
	}
	if st.Pause != nil {
		return f, clusterPaused(st.Pause)
	}
	if a := st.Assignments.Get(address); a != nil {
		f.Before = a.Node
	}
	if to != inventory.AnyNode && st.Nodes.Get(to) == nil && st.Members.Get(to) == nil {
		return f, apierror.NodeNotFound(to, api.NodeIDs(st))
	}
	if f.Before == to {
		return f, nil
	}
	if _, err := ingress.Target(st, address, to); err != nil {
		return f, nodeIneligible(strings.TrimSuffix(to, inventory.AnyNode), err.Error())
	}
	return f, nil
}

// requestedAssignment returns the record of an address with a request to move it.
func requestedAssignment(st *inventory.State, address netip.Addr, to string, req *pb.FailoverRequest) *inventory.Assignment {
	next := inventory.Assignment{Address: address, Since: timing.StampNow(), Reason: "it is not assigned to a node yet"}
	if a := st.Assignments.Get(address); a != nil {
		next = *a
	}
	// A request for the present holder is one too: only DigitalOcean knows whether the address is still there.
	next.Want = to
	if req.GetForce() {
		next.Forced = to
	} else if next.Node != to {
		next.Forced = ""
	}
	return &next
}

// failoverTarget returns the node that the leader would choose, or "" if that is unknown.
func (s *Service) failoverTarget(st *inventory.State, f progress.Failover) (string, error) {
	switch {
	case f.To != inventory.AnyNode && (s.Target == nil || f.To == f.Before):
		return api.NodeName(f.To), nil
	case s.Target == nil:
		return "", nil
	}
	node, err := s.Target(st, f.Address, f.To)
	if err != nil {
		return "", nodeIneligible(strings.TrimSuffix(f.To, inventory.AnyNode), err.Error())
	}
	return api.NodeName(node), nil
}
