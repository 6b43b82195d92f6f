package routeservice

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/change"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/routing"
	"github.com/doproxy/doproxy/internal/model/serving"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/internal/txn"
	"github.com/doproxy/doproxy/server/internal/view"
)

// GetSplit implements pb.RouteServiceServer.
func (s *Service) GetSplit(_ context.Context, req *pb.GetSplitRequest) (*pb.Split, error) {
	st, err := s.Store.State()
	if err != nil {
		return nil, err
	}
	p, err := s.findOwner(st, req.GetName())
	if err != nil {
		return nil, err
	}
	m := splitToProto(st, p)
	for _, n := range view.LaggingNodes(st, p) {
		m.LaggingNodes = append(m.LaggingNodes, n.GetNode())
	}
	return m, nil
}

// ShiftTraffic implements pb.RouteServiceServer.
func (s *Service) ShiftTraffic(ctx context.Context, req *pb.ShiftTrafficRequest) (*pb.Split, error) {
	m := txn.For(req, fmt.Sprintf("shift %s %s=%d steps=%v force=%t",
		req.GetName(), req.GetTarget(), req.GetWeight(), req.GetSteps(), req.GetForce()))
	before := s.baselineOf(ctx, req)
	out, err := txn.Run(ctx, s.Store, m, func(st *inventory.State) (d txn.Decision[*pb.Split], err error) {
		p, err := s.findOwner(st, req.GetName())
		if err != nil {
			return d, err
		}
		next := *p
		if next.Shift, err = requestedShift(st, p, req, before); err != nil {
			return d, err
		}
		if next.Shift != p.Shift {
			for _, pool := range p.SplitPools() {
				if o := serving.CheckPool(st, p.Name, pool); o != nil && next.Shift.Weights[pool] > p.SplitWeights()[pool] && !req.GetForce() {
					return d, api.Invalid("target", pool, o.Problem+": "+o.Fix+", or use --force")
				}
			}
			// Clients order shifts by their start, whatever the nodes' clocks say.
			if next.Shift.Started = time.Now().UTC(); p.Shift != nil && !next.Shift.Started.After(p.Shift.Started) {
				next.Shift.Started = p.Shift.Started.Add(time.Millisecond)
			}
			d.Event = beginShift(p, next.Shift)
		}
		s.Store.PutPool(&d.Txn, p, &next)
		d.Named.All = req.GetRemoveSafeguards() || req.GetRollback()
		shift := cmp.Or(next.Shift, new(inventory.Shift))
		d.Operation = txn.Awaiting(change.Step{Kind: change.Shift, Pool: p.Name, Time: shift.Started, Subject: shift.RollbackReason})
		d.Result = splitToProto(st, &next)
		return d, nil
	})
	return out.Result, err
}

// beginShift returns the event of a pool's new shift. If the candidate has no clients, it sets the shift's weights to the present ones,
// which the leader replaces once the candidate has passed its check.
func beginShift(p *inventory.Pool, next *inventory.Shift) *inventory.Event {
	message := fmt.Sprintf("traffic goes to %s, by request", next.Weights)
	if current := p.SplitWeights(); next.IsActive() && current[next.Candidate] == 0 {
		message = fmt.Sprintf("traffic goes to %s once pool %s has passed its check", next.Weights, next.Candidate)
		next.Weights = current
	}
	return &inventory.Event{Type: condition.TrafficShifted, Pool: p.Name, Message: message}
}

// baselineOf returns what clients got before the shift that a request begins. The statistics are of whole pools, so they say nothing about
// a split of single routes.
func (s *Service) baselineOf(ctx context.Context, req *pb.ShiftTrafficRequest) (unknown inventory.ShiftBaseline) {
	isAnalyzed := !req.GetRollback() && !req.GetForce() && !req.GetValidateOnly()
	st, err := s.Store.State()
	if err != nil || !isAnalyzed || s.Baseline == nil {
		return unknown
	}

	p, err := s.findOwner(st, req.GetName())
	switch {
	case err != nil, p.Backend.HasRouteSplit(): // the transaction reports an error
		return unknown
	case p.Shift.IsActive(): // the new shift has the same previous weights
		return p.Shift.Before
	}
	current := p.SplitWeights()
	goal := withWeight(p, req.GetTarget(), int(req.GetWeight()))
	previous := slices.DeleteFunc(p.SplitPools(), func(pool string) bool { return goal[pool] >= current[pool] })
	if len(previous) == 0 { // no names would select all pools
		return unknown
	}
	return s.Baseline(ctx, previous)
}

func (s *Service) findOwner(st *inventory.State, resource string) (*inventory.Pool, error) {
	name, err := api.ParsePool("name", resource)
	if err != nil {
		return nil, err
	}
	p, err := s.Store.FindPool(st, name, "")
	if err == nil && len(p.Backend.Split) == 0 {
		return nil, api.Invalid("name", name, "has no traffic split: list the target pools in its backend.split")
	}
	return p, err
}

// requestedShift returns the pool's shift after a request. A repeated request returns the current one.
func requestedShift(
	st *inventory.State, p *inventory.Pool, req *pb.ShiftTrafficRequest, before inventory.ShiftBaseline,
) (*inventory.Shift, error) {
	if err := checkShift(p, req); err != nil {
		return nil, err
	}
	if req.GetRollback() {
		if p.Shift.RollbackReason != "" && !p.Shift.IsRollbackBlocked() {
			return p.Shift, nil
		}
		return p.Shift.RolledBack(serving.RollbackRequested), nil
	}
	current, goal := p.SplitWeights(), withWeight(p, req.GetTarget(), int(req.GetWeight()))
	if s := p.Shift; s != nil && (s.IsHeld || s.IsRollbackBlocked()) && maps.Equal(current, goal) { // the operator confirms these weights
		return &inventory.Shift{Weights: goal, Previous: s.Previous}, nil
	}
	if p.Shift.IsActive() && !req.GetForce() && p.Shift.Steps[len(p.Shift.Steps)-1][req.GetTarget()] == int(req.GetWeight()) ||
		!p.Shift.IsActive() && maps.Equal(current, goal) {
		return p.Shift, nil
	}
	next := &inventory.Shift{Weights: goal, Previous: p.StableWeights()}
	if req.GetForce() || maps.Equal(goal, next.Previous) {
		return next, nil
	}
	next.Before = before
	return withSteps(st, p, req, next), nil
}

// withSteps completes a shift that has only its final and its previous weights.
func withSteps(st *inventory.State, p *inventory.Pool, req *pb.ShiftTrafficRequest, next *inventory.Shift) *inventory.Shift {
	goal := next.Weights
	for _, step := range req.GetSteps() {
		if int(step) > next.Previous[req.GetTarget()] && step < req.GetWeight() {
			next.Steps = append(next.Steps, withWeight(p, req.GetTarget(), int(step)))
		}
	}
	next.Steps = append(next.Steps, goal)
	next.Weights = next.Steps[0]
	gain := func(pool string) int { return goal[pool] - next.Previous[pool] }
	next.Candidate = slices.MaxFunc(p.SplitPools(), func(a, b string) int { return gain(a) - gain(b) })
	policy := &inventory.RolloutPolicy{Canary: new(inventory.Canary)}
	if c := st.Pools.Get(next.Candidate); c != nil && c.Rollout != nil && c.Rollout.Canary != nil {
		policy = c.Rollout
	}
	next.Policy = *policy.WithDefaults().Canary
	return next
}

func checkShift(p *inventory.Pool, req *pb.ShiftTrafficRequest) error {
	var v api.Violations
	if req.GetRollback() {
		v.Check(req.GetTarget() == "" && len(req.GetSteps()) == 0, "rollback", true, "takes no target or steps: remove them")
		v.Check(p.Shift != nil, "rollback", true, "has no shift to undo: the weights are those of backend.split")
		return v.Err()
	}
	v.Check(slices.Contains(p.SplitPools(), req.GetTarget()), "target", req.GetTarget(),
		"is not in the split: use one of "+strings.Join(p.SplitPools(), ", "))
	v.Check(req.GetWeight() >= 0 && req.GetWeight() <= 100, "weight", req.GetWeight(), "must be a percentage from 0 to 100")
	v.Check(!req.GetForce() || len(req.GetSteps()) == 0, "force", true, "skips the analysis of steps: remove one of the two")
	var last int32
	for _, step := range req.GetSteps() {
		if step <= last || step > req.GetWeight() {
			return api.Invalid("steps", step, "must be above the previous step and at most the final weight, as in 10,50")
		}
		last = step
	}
	return v.Err()
}

// withWeight gives one pool a weight. The others share the rest in proportion, and the largest gets the remainder.
func withWeight(p *inventory.Pool, target string, weight int) inventory.SplitWeights {
	before, next, rest := p.StableWeights(), inventory.SplitWeights{target: weight}, 100-weight
	largest := target
	for _, pool := range p.SplitPools() {
		if pool == target {
			continue
		}
		next[pool] = before[pool] * (100 - weight) / max(1, 100-before[target])
		if rest -= next[pool]; largest == target || before[pool] > before[largest] {
			largest = pool
		}
	}
	next[largest] += rest
	maps.DeleteFunc(next, func(_ string, weight int) bool { return weight == 0 })
	return next
}

func splitToProto(st *inventory.State, p *inventory.Pool) *pb.Split {
	m := &pb.Split{Name: api.PoolName(p.Name)}
	for _, pool := range p.SplitPools() {
		m.Shares = append(m.Shares, &pb.SplitShare{
			Pool: api.PoolName(pool), Weight: int32(p.SplitWeights()[pool]), Healthy: serving.IsHealthy(st, pool),
		})
	}
	if routes, isWholePool := routing.SplitRoutes(&p.PoolSpec); !isWholePool {
		for _, route := range routes {
			m.Routes = append(m.Routes, route.String())
		}
	}
	if s := p.Shift; s != nil {
		m.StartTime, m.RollbackReason, m.RemainingSteps = timestamppb.New(s.Started), s.RollbackReason, int32(len(s.Steps))
		m.RollbackBlocked, m.Unverified = s.IsRollbackBlocked(), s.IsUnverified
		if s.IsActive() {
			m.Candidate, m.Paused = api.PoolName(s.Candidate), serving.IsShiftPaused(st, p)
		}
	}
	return m
}
