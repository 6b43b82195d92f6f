package clusterservice

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/scalein"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/auth"
	"github.com/doproxy/doproxy/server/internal/apierror"
	"github.com/doproxy/doproxy/server/internal/phrase"
	"github.com/doproxy/doproxy/server/internal/txn"
)

// ConfirmScaleIn implements pb.ClusterServiceServer.
func (s *Service) ConfirmScaleIn(ctx context.Context, req *pb.ConfirmScaleInRequest) (*pb.ConfirmScaleInResponse, error) {
	pool := ""
	if req.GetPool() != "" {
		var err error
		if pool, err = api.ParsePool("pool", req.GetPool()); err != nil {
			return nil, err
		}
	}
	var asked []string
	for i, name := range req.GetDroplets() {
		ref, err := api.ParseDroplet(fmt.Sprintf("droplets[%d]", i), name, true)
		if err != nil {
			return nil, err
		}
		asked = append(asked, ref.Hostname)
	}
	lease := s.Store.NewLease(scalein.ConfirmationLife)
	defer lease.Release()
	now := timing.StampNow()
	m := txn.For(req, "confirm "+pool)
	out, err := txn.Run(ctx, s.Store, m, func(st *inventory.State) (d txn.Decision[*pb.ConfirmScaleInResponse], err error) {
		chosen, names, err := selectHeld(ctx, st, pool, asked)
		if err != nil {
			return d, err
		}
		d.Result = &pb.ConfirmScaleInResponse{Conditions: api.ConditionsToProto(chosen)}
		if m.DryRun {
			return d, nil
		}
		if err := lease.Grant(ctx); err != nil {
			return d, err
		}
		var described []string
		for pool, held := range lists.ByKey(names) {
			c := &inventory.Confirm{Pool: pool, Names: held, Since: now}
			described = append(described, fmt.Sprintf("%s of pool %s", phrase.List(c.Names), pool))
			if before := st.Confirms.Get(pool); before != nil {
				c.Mod = before.Mod
				c.Names = lists.Set(c.Names, stillHeld(st, pool, before.Names))
			}
			guard, op := inventory.Put(s.Store.Keys, c)
			op.Lease = lease.ID
			d.Txn.Add(guard, op)
		}
		d.Event = &inventory.Event{Type: condition.GuardConfirmed,
			Message: "confirmed the removal blocked by the scale-in guard: " + strings.Join(described, "; ")}
		if len(names) == 1 {
			d.Event.Pool = slices.Sorted(maps.Keys(names))[0]
		}
		return d, nil
	})
	if err != nil {
		if !api.HasReason(err, api.ReasonOutcomeUnknown) {
			return nil, err
		}
		lease.Keep() // the commit may have succeeded
		return nil, err
	}
	if !m.DryRun {
		lease.Keep()
	}
	return out.Result, nil
}

// selectHeld returns the guard's conditions that a confirmation covers, and their sorted droplet names by pool. If asked is not empty,
// it limits both.
func selectHeld(ctx context.Context, st *inventory.State, pool string, asked []string) ([]inventory.Condition, map[string][]string, error) {
	identity := auth.FromContext(ctx)
	conditions := slices.DeleteFunc(scalein.Held(st, pool), func(c inventory.Condition) bool { return !identity.Covers(c.Pool) })
	if len(conditions) == 0 {
		if pool != "" && st.Pools.Get(pool) == nil {
			return nil, nil, apierror.PoolNotFound(pool)
		}
		return nil, nil, nothingHeld(pool)
	}
	var all []string
	for _, c := range conditions {
		all = lists.Set(all, c.Names)
	}
	var unknown []string
	for _, name := range asked {
		if !slices.Contains(all, name) {
			unknown = append(unknown, api.Quote(name))
		}
	}
	if len(unknown) > 0 {
		return nil, nil, notHeld(unknown, all)
	}
	names := map[string][]string{}
	var chosen []inventory.Condition
	for _, c := range conditions {
		if len(asked) > 0 {
			c.Names = intersection(c.Names, asked)
		}
		if len(c.Names) > 0 {
			chosen = append(chosen, c)
			names[c.Pool] = lists.Set(names[c.Pool], c.Names)
		}
	}
	return chosen, names, nil
}

// stillHeld returns the previously confirmed droplets that the guard still holds.
func stillHeld(st *inventory.State, pool string, names []string) []string {
	var out []string
	for _, c := range scalein.Held(st, pool) {
		out = lists.Set(out, intersection(c.Names, names))
	}
	return out
}

func intersection(a, b []string) []string {
	var out []string
	for _, name := range a {
		if slices.Contains(b, name) {
			out = append(out, name)
		}
	}
	return out
}
