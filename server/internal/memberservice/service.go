// Package memberservice implements MemberService: drains of existing servers.
package memberservice

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"time"

	"google.golang.org/grpc/codes"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/change"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/internal/progress"
	"github.com/doproxy/doproxy/server/internal/txn"
)

// Service implements pb.MemberServiceServer.
type Service struct {
	pb.UnimplementedMemberServiceServer

	Store *txn.Store
}

// DrainMember implements pb.MemberServiceServer.
func (s *Service) DrainMember(ctx context.Context, req *pb.DrainMemberRequest) (*pb.DrainMemberResponse, error) {
	if !req.GetForce() {
		if err := s.awaitChecks(ctx, req); err != nil {
			return nil, err
		}
	}
	m := txn.For(req, "drain "+req.GetMember())
	out, err := txn.Run(ctx, s.Store, m, func(st *inventory.State) (d txn.Decision[*pb.DrainMemberResponse], err error) {
		found, others, err := s.find(ctx, st, req.GetMember(), req.GetPool())
		if err != nil {
			return d, err
		}
		d.Result = &pb.DrainMemberResponse{Operations: operations(found, api.OperationDrain), OtherPools: int32(others)}
		d.Operation = awaitAll(found, api.OperationDrain)
		for _, u := range found {
			if u.IsDrained && u.Phase == inventory.Draining {
				s.guard(&d.Txn, u)
				continue
			}
			if !req.GetForce() {
				if err := s.guardRemaining(&d.Txn, st, u, found); err != nil {
					return d, err
				}
			}
			s.setPhase(&d.Txn, u, inventory.Draining)
			d.Events = append(d.Events, &inventory.Event{
				Type: condition.MemberDrainRequested, Pool: u.Pool, Message: "draining member " + u.Name + ", by request",
			})
		}
		return d, nil
	})
	return out.Result, err
}

// awaitChecks waits briefly while a serving member of the affected pools has no check result on any node, as after a reload.
// guardRemaining cannot rely on such a member.
func (s *Service) awaitChecks(ctx context.Context, req *pb.DrainMemberRequest) error {
	const limit = 10 * time.Second
	end := time.Now().Add(limit)
	return s.Store.FollowUntil(ctx, func(st *inventory.State) (time.Time, bool, error) {
		isUnchecked := func(d *inventory.Droplet) bool {
			return d.Phase == inventory.Serving && st.Reports().CountUp(d)+st.CountDown(d) == 0
		}
		found, _, _ := s.find(ctx, st, req.GetMember(), req.GetPool()) // the transaction reports the error
		isPending := slices.ContainsFunc(found, func(u *inventory.Upstream) bool {
			return slices.ContainsFunc(st.PoolServers(u.Pool), isUnchecked)
		})
		return end, !isPending || !time.Now().Before(end), nil
	})
}

// UndrainMember implements pb.MemberServiceServer.
func (s *Service) UndrainMember(ctx context.Context, req *pb.UndrainMemberRequest) (*pb.UndrainMemberResponse, error) {
	m := txn.For(req, "undrain "+req.GetMember())
	out, err := txn.Run(ctx, s.Store, m, func(st *inventory.State) (d txn.Decision[*pb.UndrainMemberResponse], err error) {
		found, _, err := s.find(ctx, st, req.GetMember(), req.GetPool())
		if err != nil {
			return d, err
		}
		if found = slices.DeleteFunc(found, func(u *inventory.Upstream) bool { return u.IsRemoved }); len(found) == 0 {
			return d, notFound(req.GetMember(), "it is leaving its pool")
		}
		d.Result = &pb.UndrainMemberResponse{Operations: operations(found, progress.OperationUndrain)}
		d.Operation = awaitAll(found, progress.OperationUndrain)
		for _, u := range found {
			if u.Phase != inventory.Draining {
				s.guard(&d.Txn, u)
				continue
			}
			s.setPhase(&d.Txn, u, inventory.Booting)
			d.Events = append(d.Events, &inventory.Event{
				Type: condition.MemberUndrainRequested, Pool: u.Pool, Message: "undraining member " + u.Name + ", by request",
			})
		}
		return d, nil
	})
	return out.Result, err
}

func (s *Service) setPhase(tx *inventory.Txn, u *inventory.Upstream, phase inventory.Phase) {
	next := *u
	next.Phase, next.Since, next.IsDrained, next.Ejection = phase, timing.StampNow(), true, nil
	tx.Add(inventory.Put(s.Store.Keys, &next))
}

func (s *Service) guard(tx *inventory.Txn, u *inventory.Upstream) {
	if guard, _ := inventory.Put(s.Store.Keys, u); !slices.Contains(tx.Guards, guard) {
		tx.Guards = append(tx.Guards, guard)
	}
}

// guardRemaining fails unless each node that uses u has another healthy member. It guards the transaction with those, so that concurrent
// drains cannot each rely on the other's server.
func (s *Service) guardRemaining(tx *inventory.Txn, st *inventory.State, u *inventory.Upstream, drained []*inventory.Upstream) error {
	servers := st.PoolServers(u.Pool)
	for _, n := range st.SortedNodes() {
		isUsable := func(d *inventory.Droplet) bool {
			return d.Phase == inventory.Serving && n.Health(d).Health != inventory.Down
		}
		if !isUsable(u.Server()) {
			continue
		}
		i := slices.IndexFunc(servers, func(d *inventory.Droplet) bool {
			return d.Upstream != nil && !slices.Contains(drained, d.Upstream) && isUsable(d) && !d.IsEjected() && st.Reports().CountUp(d) > 0
		})
		if i < 0 {
			return &api.Error{
				Code: codes.FailedPrecondition, Reason: api.ReasonLastMember, Subject: api.PoolName(u.Pool), Claim: api.NothingChanged,
				Message:  fmt.Sprintf("%s is the last healthy member of pool %s on %s", u.Name, u.Pool, n.Name),
				Metadata: map[string]string{"fix": "undrain or repair another member first, or accept the downtime with --force"},
			}
		}
		s.guard(tx, servers[i].Upstream)
	}
	return nil
}

func operations(found []*inventory.Upstream, kind string) (names []string) {
	for _, u := range found {
		names = append(names, api.OperationName("pools", u.Pool, kind, strconv.FormatInt(u.ID, 10)))
	}
	return names
}

// awaitAll returns the one operation that includes those of all records.
func awaitAll(found []*inventory.Upstream, kind string) *txn.Operation {
	var steps []change.Step
	for i, name := range operations(found, kind) {
		steps = append(steps, change.ForOperation(found[i].Pool, api.ID(name)))
	}
	return txn.Awaiting(steps...)
}
