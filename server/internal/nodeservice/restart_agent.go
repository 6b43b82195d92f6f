package server

import (
	"context"
	"fmt"
	"time"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// RestartAgent implements pb.NodeServiceServer. The request names the agent by when it started, so that no later one ends for it.
func (s *Server) RestartAgent(ctx context.Context, req *pb.RestartAgentRequest) (*pb.Node, error) {
	name, err := api.ParseNode("name", req.GetName())
	if err != nil {
		return nil, err
	}
	if t := req.GetStartTime(); t != nil && t.CheckValid() != nil {
		return nil, api.Invalid("start_time", t.String(), "must be the start_time of the node")
	}
	m := mutation{target: "restart the agent of " + name, dry: req.GetValidateOnly()}
	out, err := change(ctx, s, m, func(st *inventory.State) (d decision[*pb.Node], err error) {
		member, err := s.memberToChange(st, name)
		if err != nil {
			return d, err
		}
		d.answer = api.NodeToProto(st, name, time.Now())
		n := st.Nodes.Get(name)
		now := time.Now().UTC().Truncate(time.Millisecond)
		if next := st.Restart.Confirmed(name); next != nil && !req.GetReserveOnly() {
			d.txn.Add(inventory.Put(s.keys, next))
			return d, nil
		}
		if t := req.GetStartTime(); t != nil {
			asked := t.AsTime()
			if member.Restart.Equal(asked) || n != nil && !n.Started.Equal(asked) {
				return d, nil // that agent ends, or has ended
			}
		}
		switch {
		case n == nil:
			return d, nodeSilent(name)
		case n.Supervisor == "":
			return d, noSupervisor(name)
		}
		if other := st.OtherRestarting(name, now); other != nil {
			return d, restartUnderWay(other)
		}
		st.GuardOthers(&d.txn, s.keys, name)
		next := *member
		st.ReserveRestart(&next, n.Started, causeOf(ctx), now)
		if req.GetReserveOnly() {
			s.putMember(&d.txn, member, &next)
			return d, nil
		}
		next.Restart = n.Started
		s.putMember(&d.txn, member, &next)
		d.event = &inventory.Event{Type: inventory.EventAgentRestarted, Node: name,
			Message: fmt.Sprintf("the agent (version %s) is restarting by request; HAProxy keeps serving", n.Version)}
		return d, nil
	})
	return out.answer, err
}
