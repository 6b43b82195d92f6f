package poolservice

import (
	"cmp"
	"context"
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/doproxy/doproxy/api"
	catalog "github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/auth"
	"github.com/doproxy/doproxy/server/internal/condition"
	"github.com/doproxy/doproxy/server/internal/edit"
	"github.com/doproxy/doproxy/server/internal/paging"
	"github.com/doproxy/doproxy/server/internal/scope"
	"github.com/doproxy/doproxy/server/internal/txn"
	"github.com/doproxy/doproxy/server/internal/view"
)

// GetPool implements pb.PoolServiceServer.
func (s *Service) GetPool(ctx context.Context, req *pb.GetPoolRequest) (*pb.Pool, error) {
	name, err := api.ParsePool("name", req.GetName())
	if err != nil {
		return nil, err
	}
	if err := scope.CheckSecrets(ctx, req.GetSecrets()); err != nil {
		return nil, err
	}
	st, err := s.Store.State()
	if err != nil {
		return nil, err
	}
	p, err := s.Store.FindPool(st, name, "")
	if err != nil {
		return nil, err
	}
	m := s.Views.FullPool(st, p, req.GetSecrets())
	m.Diagnosis = condition.PoolDiagnosis(st, condition.Diagnose(st, s.Conditions(), auth.FromContext(ctx), time.Now()), p)
	return m, nil
}

// ListPools implements pb.PoolServiceServer.
func (s *Service) ListPools(ctx context.Context, req *pb.ListPoolsRequest) (*pb.ListPoolsResponse, error) {
	st, err := s.Store.State()
	if err != nil {
		return nil, err
	}
	health := condition.Diagnose(st, s.Conditions(), auth.FromContext(ctx), time.Now())
	pools, next, err := paging.Page(scope.Visible(ctx, st).SortedPools(), func(p *inventory.Pool) string { return p.Name },
		func(p *inventory.Pool) (m *pb.Pool) {
			if req.GetFull() {
				m = s.Views.FullPool(st, p, false)
			} else {
				m = s.Views.ListedPool(st, p)
			}
			m.Diagnosis = condition.PoolDiagnosis(st, health, p)
			return m
		},
		paging.Request{Listing: "pools", Size: req.GetPageSize(), DefaultSize: 100, MaxSize: 1000, Token: req.GetPageToken()})
	if err != nil {
		return nil, err
	}
	return &pb.ListPoolsResponse{Pools: pools, NextPageToken: next, Full: req.GetFull()}, nil
}

// maxOrdinals limits the ordinal records of deleted pools.
const maxOrdinals = 1000

// pruneOrdinals adds the deletion of the oldest ordinal records beyond maxOrdinals. They accumulate where each branch gets a pool.
func (s *Service) pruneOrdinals(ctx context.Context, st *inventory.State, tx *inventory.Txn) error {
	var all inventory.Listing
	err := s.Store.Call(ctx, func(ctx context.Context) (err error) {
		all, err = s.Store.Backend.List(ctx, s.Store.Keys.Ordinal(""))
		return err
	})
	if err != nil {
		return err
	}
	used := map[string]bool{}
	for p := range st.Pools.Values() {
		used[s.Store.Keys.Ordinal(p.HostnamePrefix)] = true
	}
	spare := slices.DeleteFunc(all.KVs, func(kv inventory.KV) bool { return used[kv.Key] })
	slices.SortFunc(spare, func(a, b inventory.KV) int { return cmp.Compare(a.Mod, b.Mod) })
	for _, kv := range spare[:min(max(0, len(spare)-maxOrdinals), txn.MaxPruned)] {
		tx.Add(inventory.Guard{Key: kv.Key, Mod: kv.Mod}, inventory.Op{Key: kv.Key, Delete: true})
	}
	return nil
}

// DeletePool implements pb.PoolServiceServer.
func (s *Service) DeletePool(ctx context.Context, req *pb.DeletePoolRequest) (*emptypb.Empty, error) {
	name, err := api.ParsePool("name", req.GetName())
	if err != nil {
		return nil, err
	}
	m := txn.For(req, "delete pool "+name)
	_, err = txn.Run(ctx, s.Store, m, func(st *inventory.State) (d txn.Decision[struct{}], err error) {
		p, err := s.Store.FindPool(st, name, req.GetEtag())
		if err != nil {
			return d, err
		}
		for _, owner := range st.SortedPools() {
			if owner.Template.Source() == name {
				return d, api.Invalid("name", name, "supplies the release of pool "+owner.Name+": unlink or delete that pool first")
			}
			for _, target := range owner.Backend.Split {
				if target.Pool == name {
					return d, api.Invalid("name", name, "is a target of pool "+owner.Name+": remove it from that pool's backend.split first")
				}
			}
		}
		d.Txn.Add(inventory.Delete(s.Store.Keys, p))
		d.Named.All = true // deleting a pool names its rules
		// The leader records droplets under a guard on the pool's record.
		if droplets := append(st.PoolDroplets(name), st.PoolKept(name)...); len(droplets) > 0 || p.Desired > 0 || len(p.Import) > 0 {
			if m.DryRun { // the caller may be about to remove the droplets, and must know the consequences first
				s.Store.PreviewExposures(ctx, st, d.Txn.Ops)
			}
			return d, poolNotEmpty(p, droplets)
		}
		if err := checkMembersUnused(st, p); err != nil || m.DryRun {
			return d, err
		}
		guard, was, err := s.Editor.ReadOrdinals(ctx, p.HostnamePrefix)
		if err != nil {
			return d, err
		}
		d.Txn.Ops = append(d.Txn.Ops, inventory.Op{Key: s.Store.Keys.Autoscaler(name), Delete: true})
		s.Editor.DeleteRollout(st, name, &d.Txn)
		d.Txn.Add(guard, edit.Ordinals{Next: max(p.NextOrdinal, was.Next)}.Op(guard.Key))
		if err := s.pruneOrdinals(ctx, st, &d.Txn); err != nil {
			return d, err
		}
		d.Event = &inventory.Event{Type: catalog.PoolDeleted, Pool: name, Message: "pool deleted, by request"}
		return d, nil
	})
	if err != nil {
		return nil, err
	}
	return &emptypb.Empty{}, nil
}

// PoolSizes returns each pool's name, droplet counts and last scaling decision. It is much cheaper than GetStatus.
func (s *Service) PoolSizes() (all []*pb.Pool) {
	st := s.Store.Mirror.State()
	for _, p := range st.SortedPools() {
		m := &pb.Pool{Name: api.PoolName(p.Name), Desired: new(int32(p.Desired)), Unhealthy: view.CountUnhealthy(st, p.Name)}
		for _, d := range st.PoolServers(p.Name) {
			if d.Phase == inventory.Serving {
				m.Serving++
			}
		}
		if p.Autoscaling.IsActive() {
			m.ScalingDecision = api.LastDecisionToProto(st.Autoscalers.Get(p.Name))
		}
		all = append(all, m)
	}
	return all
}
