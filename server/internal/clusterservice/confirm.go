package server

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/scalein"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/auth"
)

// ConfirmScaleIn implements pb.ClusterServiceServer.
func (s *Server) ConfirmScaleIn(ctx context.Context, req *pb.ConfirmScaleInRequest) (*pb.ConfirmScaleInResponse, error) {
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
	lease := leased{s: s, life: scalein.ConfirmationLife}
	defer lease.drop()
	now := time.Now().UTC().Truncate(time.Millisecond)
	m := mutation{target: "confirm " + pool, dry: req.GetValidateOnly()}
	out, err := change(ctx, s, m, func(st *inventory.State) (d decision[*pb.ConfirmScaleInResponse], err error) {
		chosen, names, err := choose(ctx, st, pool, asked)
		if err != nil {
			return d, err
		}
		d.answer = &pb.ConfirmScaleInResponse{Conditions: api.ConditionsToProto(chosen)}
		if m.dry {
			return d, nil
		}
		if err := lease.grant(ctx); err != nil {
			return d, err
		}
		var described []string
		for _, pool := range sortedKeys(names) {
			c := &inventory.Confirm{Pool: pool, Names: names[pool], Since: now}
			described = append(described, fmt.Sprintf("%s of pool %s", enumerate(c.Names), pool))
			if before := st.Confirms.Get(pool); before != nil {
				c.Mod = before.Mod
				c.Names = union(c.Names, stillHeld(st, pool, before.Names))
			}
			guard, op := inventory.Put(s.keys, c)
			op.Lease = lease.id
			d.txn.Add(guard, op)
		}
		d.event = &inventory.Event{Type: EventScaleInConfirmed,
			Message: "confirmed the removal blocked by the scale-in guard: " + strings.Join(described, "; ")}
		if len(names) == 1 {
			d.event.Pool = sortedKeys(names)[0]
		}
		return d, nil
	})
	if err != nil {
		if !api.HasReason(err, api.ReasonOutcomeUnknown) {
			return nil, err
		}
		lease.keep() // the records that hang on it may be there
		return nil, err
	}
	if !m.dry {
		lease.keep()
	}
	return out.answer, nil
}

// choose returns what a confirmation allows to remove: the conditions, reduced to the names
// that are asked for if any are, and the names by pool, sorted.
func choose(ctx context.Context, st *inventory.State, pool string, asked []string) ([]inventory.Condition, map[string][]string, error) {
	identity := auth.FromContext(ctx)
	conditions := slices.DeleteFunc(scalein.Held(st, pool), func(c inventory.Condition) bool { return !identity.Covers(c.Pool) })
	if len(conditions) == 0 {
		if pool != "" && st.Pools.Get(pool) == nil {
			return nil, nil, poolNotFound(pool)
		}
		return nil, nil, nothingHeld(pool)
	}
	var all []string
	for _, c := range conditions {
		all = union(all, c.Names)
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
			names[c.Pool] = union(names[c.Pool], c.Names)
		}
	}
	return chosen, names, nil
}

// stillHeld are those of an earlier confirmation that did not go yet.
func stillHeld(st *inventory.State, pool string, names []string) []string {
	var out []string
	for _, c := range scalein.Held(st, pool) {
		out = union(out, intersection(c.Names, names))
	}
	return out
}

// union is sorted.
func union(a, b []string) []string {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(a, b))))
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
