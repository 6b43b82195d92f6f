package server

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/fleet"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// Verify implements pb.ClusterServiceServer. It waits until the leader and each
// node that lives now have looked, or are gone, or ReloadTimeout passes.
func (s *Server) Verify(ctx context.Context, req *pb.VerifyRequest) (*pb.VerifyResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, s.reloadTimeout)
	defer cancel()
	if st := s.mirror.State(); inventory.Untrusted(st.Err) {
		return nil, untrusted(st.Err)
	}
	asked := api.NodeIDs(s.mirror.State())
	id, rev, err := s.orderVerify(ctx, req.GetRepair())
	if err != nil {
		return nil, err
	}
	event := inventory.Event{Type: EventVerifyRequested, Node: s.node,
		Message: "verification of the store, the cloud and every HAProxy requested"}
	if req.GetRepair() {
		event.Message += ", with immediate repair"
	}
	s.recordEvent(ctx, event)
	st, _ := s.await(ctx, rev)
	err = s.follow(ctx, func(now *inventory.State) (bool, error) {
		st = now
		if st.Revision < rev || !leaderVerified(st, id) {
			return false, nil
		}
		for _, name := range asked {
			if n := st.Nodes.Get(name); n != nil && n.Verified < id {
				return false, nil
			}
		}
		return true, nil
	})
	if err != nil && !errors.Is(err, context.DeadlineExceeded) {
		return nil, err
	}
	return s.verified(st, id, asked), nil
}

func leaderVerified(st *inventory.State, id string) bool {
	return st.Report != nil && st.Report.Verified >= id
}

// verified gathers what was found, and who did not tell.
func (s *Server) verified(st *inventory.State, id string, asked []string) *pb.VerifyResponse {
	resp := &pb.VerifyResponse{Droplets: int32(st.Droplets.Len())}
	missing := func(node, format string, args ...any) {
		resp.Unanswered = append(resp.Unanswered, &pb.Unanswered{Node: api.NodeName(node), Reason: fmt.Sprintf(format, args...)})
	}
	add := func(differences []inventory.Difference, node string) {
		for _, d := range differences {
			resp.Differences = append(resp.Differences, api.DifferenceToProto(d, node))
		}
	}
	switch {
	case leaderVerified(st, id):
		add(st.Report.Differences, "")
	case st.Leader.Name == "":
		missing("", "the cluster has no leader")
	default:
		missing("", "the leader %s did not respond within %s%s", st.Leader.Name, s.reloadTimeout, cloudTrouble(st))
	}
	for _, c := range standingConditions(st) {
		if slices.Contains(s.verifyConditions, c.Type) {
			subject := strings.TrimSpace(strings.TrimPrefix(c.Key, string(c.Type)))
			resp.Differences = append(resp.Differences, &pb.Difference{
				Type: string(c.Type), Subject: cmp.Or(subject, "cluster"), Node: api.NodeName(c.Node), Message: c.Message, Fix: c.Fix,
			})
		}
	}
	for _, name := range asked {
		member := st.Members.Get(name)
		switch n := st.Nodes.Get(name); {
		case n != nil && n.Verified >= id:
			resp.Nodes++
			add(n.Differences, name)
		case n != nil:
			missing(name, "%s did not respond within %s", name, s.reloadTimeout)
		case member != nil && !member.Silent.IsZero():
			missing(name, "%s has been unresponsive since %s", name, member.Silent.UTC().Format(time.RFC3339))
		default:
			missing(name, "%s is unresponsive", name)
		}
	}
	return resp
}

// cloudTrouble says what keeps the leader from asking the cloud, after a colon; empty
// if nothing is known to.
func cloudTrouble(st *inventory.State) string {
	if st.Report == nil {
		return ""
	}
	for _, c := range st.Report.Conditions {
		switch c.Type {
		case inventory.EventThrottled, fleet.EventBudgetDelete, fleet.EventBudgetCreate, fleet.EventBudgetPoll:
			return ": " + c.Message
		}
	}
	if st.Report.CloudError != "" {
		return ": " + st.Report.CloudError
	}
	return ""
}

// orderVerify asks the leader and all nodes for a comparison. A repair that was asked
// for just now and is not answered yet is asked for on.
func (s *Server) orderVerify(ctx context.Context, repair bool) (id string, rev inventory.Revision, err error) {
	return s.order(ctx, s.keys.Verify(), "requesting verification", func(kv inventory.KV, id string, now time.Time) inventory.Op {
		v := &inventory.Verify{ID: id, Time: now, Repair: repair}
		var before inventory.Verify
		if kv.Mod != 0 && json.Unmarshal(kv.Value, &before) == nil && now.Sub(before.Time).Abs() < s.reloadTimeout &&
			!leaderVerified(s.mirror.State(), before.ID) {
			v.Repair = v.Repair || before.Repair
		}
		_, op := inventory.Put(s.keys, v)
		return op
	})
}
