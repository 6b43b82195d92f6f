package nodeservice

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"google.golang.org/grpc/codes"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/change"
	"github.com/doproxy/doproxy/internal/model/eligibility"
	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/internal/apierror"
	"github.com/doproxy/doproxy/server/internal/phrase"
	"github.com/doproxy/doproxy/server/internal/trail"
	"github.com/doproxy/doproxy/server/internal/txn"
)

// defaultRestartTimeout is how long a node may take to return.
const defaultRestartTimeout = 2 * time.Minute

// RestartAgents implements pb.NodeServiceServer.
func (s *Service) RestartAgents(ctx context.Context, req *pb.RestartAgentsRequest) (*pb.RestartAgentsResponse, error) {
	names, err := parseNodes(req.GetNodes())
	if err != nil {
		return nil, err
	}
	if req.GetForce() && !req.GetDrain() {
		return nil, api.Invalid("force", true, "overrides a rejected drain: also set drain, or omit force")
	}
	timeout := defaultRestartTimeout
	if t := req.GetTimeout(); t != nil {
		if timeout = t.AsDuration(); t.CheckValid() != nil || timeout <= 0 {
			return nil, api.Invalid("timeout", timeout, "must be more than 0s, such as 120s")
		}
	}
	m := txn.For(req, fmt.Sprintf("restart agents %s drain=%t confirm=%t", phrase.List(names), req.GetDrain(), req.GetConfirm()))
	out, err := txn.Run(ctx, s.Store, m, func(st *inventory.State) (d txn.Decision[*pb.RestartAgentsResponse], err error) {
		now := time.Now()
		d.Operation = txn.Awaiting(change.ForOperation("", api.OperationRestart))
		if len(names) == 1 {
			if next := st.Restart.Confirmed(names[0]); next != nil {
				d.Result = api.RestartToProto(next)
				d.Txn.Add(inventory.Put(s.Store.Keys, next))
				return d, nil
			}
		}
		if st.Restart.IsUnderWay() {
			return d, rollingRestartInProgress(st.Restart)
		}
		if err := s.guardReplacement(st, &d.Txn); err != nil {
			return d, err
		}
		next := &inventory.RollingRestart{Requested: timing.Stamp(now), Cause: trail.CauseOf(ctx), Drain: req.GetDrain(),
			Confirm: req.GetConfirm(), Force: req.GetForce(), Patience: inventory.Duration(timeout)}
		chosen := names
		if len(chosen) == 0 {
			chosen = slices.DeleteFunc(api.NodeIDs(st), st.IsExpelled)
		}
		if next.Steps, err = s.restartSteps(st, chosen, now); err != nil {
			return d, err
		}
		if err := checkDrains(st, next); err != nil {
			return d, err
		}
		d.Result = api.RestartToProto(next)
		if st.Restart != nil {
			next.Mod = st.Restart.Mod
		}
		d.Txn.Add(inventory.Put(s.Store.Keys, next))
		return d, nil
	})
	return out.Result, err
}

// checkDrains rejects a restart that would drain a node whose traffic no other one can take.
func checkDrains(st *inventory.State, r *inventory.RollingRestart) error {
	if !r.Drain || r.Force {
		return nil
	}
	all := eligibility.At(st)
	for _, step := range r.Steps {
		if all.IsLastInService(step.Node) {
			return lastNode(step.Node, all)
		}
	}
	return nil
}

// parseNodes returns the sorted IDs of a request's nodes.
func parseNodes(nodes []string) (names []string, err error) {
	names = make([]string, len(nodes))
	for i, name := range nodes {
		if names[i], err = api.ParseNode(fmt.Sprintf("nodes[%d]", i), name); err != nil {
			return nil, err
		}
	}
	return lists.Set(names), nil
}

// guardReplacement rejects a restart while a load balancer is being added or removed, because an upgrade could miss the new node. A pause
// lifts that, so that a stuck replacement cannot prevent the upgrade that fixes it.
func (s *Service) guardReplacement(st *inventory.State, tx *inventory.Txn) error {
	if st.Machines == nil || st.Pause != nil {
		return nil
	}
	if node := st.Machines.Changing(); node != "" {
		return &api.Error{Code: codes.FailedPrecondition, Reason: api.ReasonRestartUnderWay, Claim: api.NothingChanged,
			Subject: api.NodeName(node), Message: "load balancer " + node + " is being added or removed",
			Metadata: map[string]string{"node": node, "fix": "wait for it (`doproxy status`), or run `doproxy pause` first"}}
	}
	unchanged, _ := inventory.Put(s.Store.Keys, st.Machines)
	tx.Guards = append(tx.Guards, unchanged)
	return nil
}

// restartSteps orders the restarts: first a node that an earlier restart left drained, and the leader last. Its error names all agents
// that would not return.
func (s *Service) restartSteps(st *inventory.State, names []string, now time.Time) (steps []inventory.RestartStep, err error) {
	var silent, unsupervised []string
	rank := map[string]int{st.Leader.Name: 2}
	for _, name := range names {
		m, err := s.Store.FindMember(st, name)
		if err != nil {
			return nil, err
		}
		if m.DrainedForRestart {
			rank[name] = -1
		}
		switch n := st.Nodes.Get(name); {
		case n == nil:
			silent = append(silent, name)
		case n.Supervisor == "":
			unsupervised = append(unsupervised, name)
		default:
			steps = append(steps, inventory.RestartStep{Node: name, Agent: n.Started, Version: n.Version})
		}
	}
	switch {
	case len(names) == 0:
		return nil, apierror.ErrNotReady
	case len(silent) > 0:
		return nil, nodeUnresponsive(st, silent...)
	case len(unsupervised) > 0:
		return nil, noSupervisor(unsupervised...)
	}
	slices.SortStableFunc(steps, func(a, b inventory.RestartStep) int { return cmp.Compare(rank[a.Node], rank[b.Node]) })
	if other := st.OtherRestarting(steps[0].Node, now); other != nil {
		return nil, restartInProgress(st, other)
	}
	return steps, nil
}
