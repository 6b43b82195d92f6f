package nodeservice

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"google.golang.org/grpc/codes"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/change"
	"github.com/doproxy/doproxy/internal/model/launchedetcd"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/internal/phrase"
	"github.com/doproxy/doproxy/server/internal/txn"
	"github.com/doproxy/doproxy/server/internal/warning"
)

// ReplaceNodes implements pb.NodeServiceServer.
func (s *Service) ReplaceNodes(ctx context.Context, req *pb.ReplaceNodesRequest) (*pb.ReplaceNodesResponse, error) {
	names, err := parseNodes(req.GetNodes())
	if err != nil {
		return nil, err
	}
	m := txn.For(req, fmt.Sprintf("replace nodes %s cancel=%t", phrase.List(names), req.GetCancel()))
	out, err := txn.Run(ctx, s.Store, m, func(st *inventory.State) (d txn.Decision[*pb.ReplaceNodesResponse], err error) {
		if err := s.checkReplaceable(st, names, req.GetCancel()); err != nil {
			return d, err
		}
		next, result := *st.Machines, &pb.ReplaceNodesResponse{}
		next.ByName = maps.Clone(next.ByName)
		for _, m := range next.All() {
			if (len(names) == 0 || slices.Contains(names, m.Name)) && (m.MustReplace || !req.GetCancel()) {
				m.MustReplace = !req.GetCancel()
				next.ByName[m.Name], result.Nodes = m, append(result.Nodes, api.NodeName(m.Name))
			}
		}
		d.Operation = txn.Awaiting()
		if !req.GetCancel() {
			d.Operation = txn.Awaiting(change.Step{Kind: change.Replace, Names: result.Nodes})
			result.Warnings = warning.ForReplacement(st, len(names) == 0)
		}
		d.Result = result
		d.Txn.Add(inventory.Put(s.Store.Keys, &next))
		return d, nil
	})
	return out.Result, err
}

// checkReplaceable rejects a request that the leader would ignore.
func (s *Service) checkReplaceable(st *inventory.State, names []string, isCancel bool) error {
	if err := checkEtcdReplaceable(st); err != nil && !isCancel {
		return err
	}
	const turnOn = "see `doproxy help docs/load-balancers.md#turn-on-automatic-replacement`"
	if st.Machines == nil || !isCancel && !st.Settings.LoadBalancers.IsEnabled() {
		return replaceRejected(api.ReasonNodeUnmanaged, "the cluster does not manage its load balancers", "set load_balancers.count: "+turnOn)
	}
	for _, name := range names {
		if _, isManaged := st.Machines.ByName[name]; isManaged {
			continue
		}
		if _, err := s.Store.FindMember(st, name); err != nil {
			return err
		}
		return replaceRejected(api.ReasonNodeUnmanaged, "the cluster does not manage "+name, "tag its droplet: "+turnOn)
	}
	for _, n := range st.SortedNodes() {
		if n.Features < inventory.KnownFeatures() && !isCancel {
			return replaceRejected(api.ReasonVersionSkew, fmt.Sprintf("%s runs an older version of doproxy (%s)", n.Name, n.Version),
				"run `doproxy upgrade` first")
		}
	}
	return nil
}

// checkEtcdReplaceable rejects a replacement on a launched etcd whose members only launch changes.
func checkEtcdReplaceable(st *inventory.State) error {
	name := launchedetcd.Name(st)
	switch {
	case name == "":
		return nil
	case launchedetcd.HasOneMember(st):
		return replaceRejected(api.ReasonNodeUnmanaged, "the leader adds no member to an etcd of one member, which could lose its quorum",
			launchedetcd.GrowFix(name)+" first")
	case !st.Settings.LoadBalancers.IsEnabled():
		return replaceRejected(api.ReasonNodeUnmanaged, "the cluster does not manage its load balancers", launchedetcd.TurnOnFix(st))
	}
	return nil
}

func replaceRejected(reason, message, fix string) error {
	return &api.Error{Code: codes.FailedPrecondition, Reason: reason, Claim: api.NothingChanged, Message: message,
		Metadata: map[string]string{"fix": fix}}
}
