package server

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// GetPool implements pb.PoolServiceServer.
func (s *Server) GetPool(ctx context.Context, req *pb.GetPoolRequest) (*pb.Pool, error) {
	name, err := api.ParsePool("name", req.GetName())
	if err != nil {
		return nil, err
	}
	if err := checkSecrets(ctx, req.GetSecrets()); err != nil {
		return nil, err
	}
	st, err := s.state()
	if err != nil {
		return nil, err
	}
	p, err := s.poolToChange(st, name, "")
	if err != nil {
		return nil, err
	}
	m := api.PoolToProto(st.Meta, p, st.PoolDroplets(name), req.GetSecrets())
	setHeldGeneration(m, st, p)
	m.Conditions = api.ConditionsToProto(slices.Concat(blockers(st, p), reportedOf(st, name), refusalsOf(st, p)))
	m.Unhealthy = CountUnhealthy(st, name)
	api.SetVariantFigures(m, st)
	m.MaxConnectionsTotal = int64(p.Backend.MaxConn) * int64(st.Nodes.Len())
	m.LaggingNodes = laggingNodes(st, p)
	m.ActiveRollout = s.activeRollout(st, p)
	m.Warnings = warningsOf(st, p)
	m.StagedBackend = api.StagedBackendToProto(st.StagedBackends.Get(name))
	if p.Autoscaling.IsActive() {
		m.ScalingDecision = api.LastDecisionToProto(st.Autoscalers.Get(name))
	}
	return m, nil
}

// ListPools implements pb.PoolServiceServer.
func (s *Server) ListPools(ctx context.Context, req *pb.ListPoolsRequest) (*pb.ListPoolsResponse, error) {
	st, err := s.state()
	if err != nil {
		return nil, err
	}
	pools, next, err := page(visible(ctx, st).SortedPools(), func(p *inventory.Pool) string { return p.Name },
		func(p *inventory.Pool) *pb.Pool { return s.listedPool(st, p) },
		paging{within: "pools", size: req.GetPageSize(), usual: 100, most: 1000, token: req.GetPageToken()})
	if err != nil {
		return nil, err
	}
	return &pb.ListPoolsResponse{Pools: pools, NextPageToken: next}, nil
}

// poolToChange finds the pool, which must still have the etag if one is given.
func (s *Server) poolToChange(st *inventory.State, name, etag string) (*inventory.Pool, error) {
	p := st.Pools.Get(name)
	if p == nil {
		if why, bad := st.Unreadable[s.keys.Pool(name)]; bad {
			return nil, unreadable(s.keys.Pool(name), why)
		}
		return nil, poolNotFound(name)
	}
	if have := api.PoolETag(st.Meta, p); etag != "" && etag != have {
		return nil, poolChanged(name, etag, have)
	}
	return p, nil
}

// putPool writes next in place of p. If nothing differs, it only makes sure that
// p is still what there is.
func (s *Server) putPool(txn *inventory.Txn, p, next *inventory.Pool) {
	guard, op := inventory.Put(s.keys, next)
	txn.Guards = append(txn.Guards, guard)
	if !reflect.DeepEqual(p, next) {
		txn.Ops = append(txn.Ops, op)
	}
}

// stageBackend adds what it takes for one node to have the backend of next before the others. With atOnce, all nodes have it
// at once, and what is under way as well.
func (s *Server) stageBackend(txn *inventory.Txn, st *inventory.State, next *inventory.Pool, atOnce bool, now time.Time) {
	known := st.StagedBackends.Get(next.Name)
	var staged *inventory.StagedBackend
	if !atOnce {
		staged = inventory.StageBackend(st, next, now)
	}
	switch {
	case staged == known:
	case staged == nil:
		txn.Add(inventory.Delete(s.keys, known))
	default:
		txn.Add(inventory.Put(s.keys, staged))
	}
}

func summary(changes []*pb.FieldChange) string {
	text := ""
	for i, c := range changes {
		if i == 8 {
			return fmt.Sprintf("%s and %d more", text, len(changes)-i)
		}
		if i > 0 {
			text += ", "
		}
		text += fmt.Sprintf("%s %s → %s", c.Field, shortened(cmp.Or(c.Before, "-"), 100), shortened(cmp.Or(c.After, "-"), 100))
	}
	return text
}

// ordinals is the record below Keys.Ordinal: the next ordinal of a prefix that
// no pool has, or the pool that has it and the one it began with.
type ordinals struct {
	Pool string `json:"pool,omitempty"`
	Next int64  `json:"next"`
}

func (o ordinals) op(key string) inventory.Op {
	value, err := json.Marshal(o)
	if err != nil {
		panic("server: " + err.Error())
	}
	return inventory.Op{Key: key, Value: value}
}

// ordinals reads the record, and the guard to write it under.
func (s *Server) ordinals(ctx context.Context, prefix string) (inventory.Guard, ordinals, error) {
	var o ordinals
	kv, err := s.get(ctx, s.keys.Ordinal(prefix))
	if err == nil && kv.Mod != 0 {
		if err = json.Unmarshal(kv.Value, &o); err != nil {
			err = fmt.Errorf("%s: %w", kv.Key, err)
		}
	}
	return inventory.Guard{Key: kv.Key, Mod: kv.Mod}, o, err
}

// maxOrdinals is how many records of ordinals there are for longer than their pools.
const maxOrdinals = 1000

// pruneOrdinals adds to a transaction what deletes the oldest ordinals of pools that were deleted, beyond maxOrdinals: some people make a
// pool for each branch of their code.
func (s *Server) pruneOrdinals(ctx context.Context, st *inventory.State, txn *inventory.Txn) error {
	var all inventory.Listing
	err := s.call(ctx, func(ctx context.Context) (err error) {
		all, err = s.store.List(ctx, s.keys.Ordinal(""))
		return err
	})
	if err != nil {
		return err
	}
	used := map[string]bool{}
	for p := range st.Pools.Values() {
		used[s.keys.Ordinal(p.HostnamePrefix)] = true
	}
	spare := slices.DeleteFunc(all.KVs, func(kv inventory.KV) bool { return used[kv.Key] })
	slices.SortFunc(spare, func(a, b inventory.KV) int { return cmp.Compare(a.Mod, b.Mod) })
	for _, kv := range spare[:min(max(0, len(spare)-maxOrdinals), maxPruned)] {
		txn.Add(inventory.Guard{Key: kv.Key, Mod: kv.Mod}, inventory.Op{Key: kv.Key, Delete: true})
	}
	return nil
}

// deleteRollout deletes the rollout of a pool, its generations, and its staged backend.
func (s *Server) deleteRollout(st *inventory.State, pool string, txn *inventory.Txn) {
	if r := st.Rollouts.Get(pool); r != nil {
		txn.Add(inventory.Delete(s.keys, r))
	}
	for _, g := range st.PoolGenerations(pool) {
		txn.Add(inventory.Delete(s.keys, g))
	}
	if staged := st.StagedBackends.Get(pool); staged != nil {
		txn.Add(inventory.Delete(s.keys, staged))
	}
}

// DeletePool implements pb.PoolServiceServer.
func (s *Server) DeletePool(ctx context.Context, req *pb.DeletePoolRequest) (*emptypb.Empty, error) {
	name, err := api.ParsePool("name", req.GetName())
	if err != nil {
		return nil, err
	}
	m := mutation{target: "delete pool " + name, dry: req.GetValidateOnly()}
	_, err = change(ctx, s, m, func(st *inventory.State) (d decision[struct{}], err error) {
		p, err := s.poolToChange(st, name, req.GetEtag())
		if err != nil {
			return d, err
		}
		// The leader records droplets under a guard on the pool's record.
		if droplets := st.PoolDroplets(name); len(droplets) > 0 || p.Desired > 0 || len(p.Import) > 0 {
			return d, poolNotEmpty(p, droplets)
		}
		if m.dry {
			return d, nil
		}
		guard, was, err := s.ordinals(ctx, p.HostnamePrefix)
		if err != nil {
			return d, err
		}
		d.txn.Add(inventory.Delete(s.keys, p))
		d.txn.Ops = append(d.txn.Ops, inventory.Op{Key: s.keys.Autoscaler(name), Delete: true})
		s.deleteRollout(st, name, &d.txn)
		d.txn.Add(guard, ordinals{Next: max(p.NextOrdinal, was.Next)}.op(guard.Key))
		if err := s.pruneOrdinals(ctx, st, &d.txn); err != nil {
			return d, err
		}
		d.event = &inventory.Event{Type: EventPoolDeleted, Pool: name, Message: "pool deleted, by request"}
		return d, nil
	})
	if err != nil {
		return nil, err
	}
	return &emptypb.Empty{}, nil
}
