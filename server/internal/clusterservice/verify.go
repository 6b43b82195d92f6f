package clusterservice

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
	catalog "github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/internal/apierror"
	"github.com/doproxy/doproxy/server/internal/condition"
)

// Verify implements pb.ClusterServiceServer. It waits until the leader and each live node have reported or gone, for at most
// VerifyTimeout.
func (s *Service) Verify(ctx context.Context, req *pb.VerifyRequest) (*pb.VerifyResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, s.VerifyTimeout)
	defer cancel()
	if st := s.Store.Mirror.State(); inventory.Untrusted(st.Err) {
		return nil, apierror.Untrusted(st.Err)
	}
	asked := api.NodeIDs(s.Store.Mirror.State())
	id, rev, err := s.broadcastVerify(ctx, req.GetRepair())
	if err != nil {
		return nil, err
	}
	event := inventory.Event{Type: catalog.VerifyRequested, Node: s.Store.Node,
		Message: "verification of the store, the cloud and every HAProxy requested"}
	if req.GetRepair() {
		event.Message += ", with immediate repair"
	}
	s.Store.RecordEvent(ctx, event)
	st, _ := s.Store.Await(ctx, rev)
	err = s.Store.Follow(ctx, func(now *inventory.State) (bool, error) {
		st = now
		if st.Revision < rev || !leaderVerified(st, id) && condition.NoCandidate(st) == nil {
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
	return s.verifyResponse(st, id, asked), nil
}

func leaderVerified(st *inventory.State, id string) bool {
	return st.Report != nil && st.Report.Verified >= id
}

// verifyResponse collects the differences, and the nodes that did not respond.
func (s *Service) verifyResponse(st *inventory.State, id string, asked []string) *pb.VerifyResponse {
	resp := &pb.VerifyResponse{Droplets: int32(st.Droplets.Len())}
	missing := func(node, format string, args ...any) {
		resp.Unanswered = append(resp.Unanswered, &pb.Unanswered{Node: api.NodeName(node), Reason: fmt.Sprintf(format, args...)})
	}
	add := func(differences []inventory.Difference, node string) {
		for _, d := range differences {
			resp.Differences = append(resp.Differences, api.DifferenceToProto(d, node))
		}
	}
	switch c := condition.NoCandidate(st); {
	case c != nil:
		missing("", "%s", condition.Describe(*c))
	case leaderVerified(st, id):
		add(st.Report.Differences, "")
	case st.Leader.Name == "":
		missing("", "the cluster has no leader")
	default:
		missing("", "the leader %s did not respond within %s%s", st.Leader.Name, s.VerifyTimeout, cloudErrorSuffix(st))
	}
	for _, c := range condition.Active(st) {
		if slices.Contains(s.VerifyConditions, c.Type) || c.Type == catalog.PoolDiverged {
			subject := strings.TrimSpace(strings.TrimPrefix(c.Key, string(c.Type)))
			resp.Differences = append(resp.Differences, &pb.Difference{
				Type: string(c.Type), Subject: cmp.Or(subject, "cluster"), Node: api.NodeName(c.Node), Message: c.Message, Fix: c.Fix,
			})
		}
	}
	for _, p := range st.SortedPools() {
		if p.AwaitsSpec() {
			resp.Differences = append(resp.Differences,
				&pb.Difference{Type: string(catalog.PoolRebuilt), Subject: p.Name, Message: p.Reason, Fix: p.BackoffFix()})
		}
	}
	for _, name := range asked {
		member := st.Members.Get(name)
		switch n := st.Nodes.Get(name); {
		case n != nil && n.Verified >= id:
			resp.Nodes++
			add(n.Differences, name)
		case n != nil:
			missing(name, "%s did not respond within %s", name, s.VerifyTimeout)
		case member != nil && !member.Silent.IsZero():
			missing(name, "%s has been unresponsive since %s", name, member.Silent.UTC().Format(time.RFC3339))
		default:
			missing(name, "%s is unresponsive", name)
		}
	}
	return resp
}

// cloudErrorSuffix returns a colon and the reason why the leader cannot query the cloud, or "".
func cloudErrorSuffix(st *inventory.State) string {
	if st.Report == nil {
		return ""
	}
	for _, c := range st.Report.Conditions {
		if catalog.Of(c.Type).Has(catalog.APIRateLimit) {
			return ": " + c.Message
		}
	}
	if st.Report.CloudError != "" {
		return ": " + st.Report.CloudError
	}
	return ""
}

// broadcastVerify requests verification by the leader and all nodes. It carries over a recent repair request that is still pending.
func (s *Service) broadcastVerify(ctx context.Context, repair bool) (id string, rev inventory.Revision, err error) {
	key := s.Store.Keys.Verify()
	return s.Store.Broadcast(ctx, key, "requesting verification", func(kv inventory.KV, id string, now time.Time) inventory.Op {
		v := &inventory.Verify{ID: id, Time: now, Repair: repair}
		var before inventory.Verify
		if kv.Mod != 0 && json.Unmarshal(kv.Value, &before) == nil && now.Sub(before.Time).Abs() < s.VerifyTimeout &&
			!leaderVerified(s.Store.Mirror.State(), before.ID) {
			v.Repair = v.Repair || before.Repair
		}
		_, op := inventory.Put(s.Store.Keys, v)
		return op
	})
}
