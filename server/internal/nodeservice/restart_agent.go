package nodeservice

import (
	"context"
	"fmt"
	"time"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/change"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/internal/trail"
	"github.com/doproxy/doproxy/server/internal/txn"
)

// RestartAgent implements pb.NodeServiceServer. The start time identifies the agent, so a retry does not restart its successor.
func (s *Service) RestartAgent(ctx context.Context, req *pb.RestartAgentRequest) (*pb.Node, error) {
	name, err := api.ParseNode("name", req.GetName())
	if err != nil {
		return nil, err
	}
	if t := req.GetStartTime(); t != nil && t.CheckValid() != nil {
		return nil, api.Invalid("start_time", t.String(), "must be the start_time of the node")
	}
	m := txn.For(req, "restart the agent of "+name)
	out, err := txn.Run(ctx, s.Store, m, func(st *inventory.State) (d txn.Decision[*pb.Node], err error) {
		member, err := s.Store.FindMember(st, name)
		if err != nil {
			return d, err
		}
		d.Result = api.NodeToProto(st, name, time.Now())
		n := st.Nodes.Get(name)
		now := timing.StampNow()
		d.Operation = awaitRestart(name, n, req)
		if next := st.Restart.Confirmed(name); next != nil && !req.GetReserveOnly() {
			d.Txn.Add(inventory.Put(s.Store.Keys, next))
			return d, nil
		}
		if t := req.GetStartTime(); t != nil {
			asked := t.AsTime()
			if member.Restart.Equal(asked) || n != nil && !n.Started.Equal(asked) {
				return d, nil // that agent is exiting or has exited
			}
		}
		switch {
		case n == nil:
			return d, nodeUnresponsive(st, name)
		case n.Supervisor == "":
			return d, noSupervisor(name)
		}
		if other := st.OtherRestarting(name, now); other != nil {
			return d, restartInProgress(st, other)
		}
		if !st.IsRestarting(member, now) {
			if err := s.guardReplacement(st, &d.Txn); err != nil {
				return d, err
			}
		}
		st.GuardOthers(&d.Txn, s.Store.Keys, name)
		next := *member
		st.ReserveRestart(&next, n.Started, trail.CauseOf(ctx), now)
		if req.GetReserveOnly() {
			s.putMember(&d.Txn, member, &next)
			return d, nil
		}
		next.Restart = n.Started
		s.putMember(&d.Txn, member, &next)
		d.Event = &inventory.Event{Type: inventory.EventAgentRestarted, Node: name,
			Message: fmt.Sprintf("the agent (version %s) is restarting by request; HAProxy keeps serving", n.Version)}
		return d, nil
	})
	return out.Result, err
}

// awaitRestart returns the operation of a request. n is the node's report, or nil.
func awaitRestart(name string, n *inventory.Node, req *pb.RestartAgentRequest) *txn.Operation {
	step := change.Step{Kind: change.Restart, Subject: name}
	switch {
	case req.GetReserveOnly():
		return txn.Awaiting()
	case req.GetStartTime() != nil:
		step.Time = req.GetStartTime().AsTime()
	case n != nil:
		step.Time = n.Started
	}
	return txn.Awaiting(step)
}
