// This file has what commands share to wait on older agents: those without OperationService, and those whose changes return no
// operation. It has no rules about what a change waits for, which are in package change.

package progress

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/client"
	"github.com/doproxy/doproxy/internal/change"
	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/session"
	"github.com/doproxy/doproxy/internal/model/condition"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// FromRequest returns a Source that repeats an idempotent streaming request.
func FromRequest[Req, Res any](s *session.Session, open client.Opener[Req, Res], req *Req) Source {
	return func(ctx context.Context, _ *doproxyv1.WatchOperationRequest, options ...grpc.CallOption) (
		grpc.ServerStreamingClient[doproxyv1.Operation], error,
	) {
		stream, err := open(ctx, req, options...)
		return &operationStream{next: func() (*doproxyv1.Operation, error) {
			answer, err := stream.Recv()
			if err != nil {
				return nil, err
			}
			switch m := any(answer).(type) {
			case *doproxyv1.CreateDropletsResponse:
				return api.CreateOperation(m.GetProgress()), nil
			case *doproxyv1.DeleteDropletsResponse:
				return api.DeleteOperation(m.GetProgress()), nil
			case *doproxyv1.DrainNodeResponse:
				return api.DrainOperation(m, s.Options.Now()), nil
			case *doproxyv1.WatchRolloutResponse:
				return api.RolloutOperation(m), api.RolloutStopped(m)
			}
			return nil, fmt.Errorf("%T does not report progress", answer)
		}}, err
	}
}

// PollPool returns a Source that polls a pool until it reaches its desired state. kind is the operation's kind.
func PollPool(s *session.Session, name, kind string) Source {
	backend := change.PoolWait{Kind: change.Backend}
	return poll(func(ctx context.Context) (*doproxyv1.Operation, error) {
		p, err := s.GetPool(ctx, &doproxyv1.GetPoolRequest{Name: name})
		if err != nil {
			return nil, err
		}

		isSized := hasReachedSize(p, kind)
		isReverted := p.GetStagedBackend().GetRevertTime() != nil
		if kind == api.OperationApply && (isSized || isReverted) {
			return backend.Progress(p, s.Options.Now())
		}

		m := &doproxyv1.Operation{Target: name, Title: "Changing " + output.PoolID(name), Conditions: p.GetConditions()}
		if isSized {
			m.State = doproxyv1.Operation_STATE_SUCCEEDED
			return m, nil
		}
		m.Message = fmt.Sprintf("serving %d/%d, starting %d, leaving %d", p.GetServing(), p.GetDesired(), p.GetStarting(), p.GetLeaving())
		return m, sizeBlocked(p)
	})
}

// hasReachedSize reports whether a pool has the droplets that an operation of a kind waits for.
func hasReachedSize(p *doproxyv1.Pool, kind string) bool {
	isRebalancing := p.GetRebalanceTime() != nil
	if isRebalancing && kind == api.OperationRebalance {
		return false
	}

	isRegionOut := slices.ContainsFunc(p.GetConditions(), func(c *doproxyv1.Condition) bool {
		return c.GetType() == string(condition.RegionOutage) || c.GetType() == string(condition.RegionBack)
	})
	if p.GetActiveRollout() != nil || isRebalancing || isRegionOut { // extra droplets are expected
		return p.GetServing() >= p.GetDesired()
	}
	return p.GetServing() == p.GetDesired() && p.GetStarting()+p.GetLeaving() == 0
}

// sizeBlocked returns an error if a pool cannot reach its desired size without an operator.
func sizeBlocked(p *doproxyv1.Pool) error {
	all := p.GetServing() + p.GetStarting() + p.GetLeaving()
	switch {
	case all > p.GetDesired() && all == p.GetProtected():
		return api.SurplusProtected(p.GetName(), p.GetDesired(), all)
	case p.GetServing() < p.GetDesired():
		return api.CreatesBlocked(p)
	}
	return nil
}

// PollFailover returns a Source that polls a reserved IP until it has moved. Repeating the request instead could move it twice.
func PollFailover(s *session.Session, asked *doproxyv1.ReservedIp) Source {
	return poll(func(ctx context.Context) (*doproxyv1.Operation, error) {
		res, err := s.GetStatus(ctx, &doproxyv1.GetStatusRequest{Events: 1})
		if err != nil {
			return nil, err
		}
		m := &doproxyv1.FailoverResponse{ReservedIp: asked}
		for _, ip := range res.GetReservedIps() {
			if ip.GetName() == asked.GetName() {
				m.ReservedIp = ip
			}
		}
		to, holder := cmp.Or(asked.GetRequestedNode(), asked.GetNode()), m.GetReservedIp().GetNode()
		switch isThere := holder == to || to == output.NodeName(api.Wildcard) && holder != asked.GetNode(); {
		case m.GetReservedIp().GetRequestedNode() != "":
		case !isThere:
			return nil, status.Errorf(codes.Aborted, "reserved IP %s did not move: it is assigned to %s", asked.GetAddress(),
				output.OrDash(output.NodeID(holder)))
		default:
			m.Done = m.GetReservedIp().GetVerifyTime() != nil
		}
		return api.FailoverOperation(m), nil
	})
}

// isUnknownOperation reports whether a node is too old for a change's operation, or the store has lost it.
func isUnknownOperation(err error) bool {
	return isOlderNode(err) || client.ReasonOf(err) == api.ReasonRequestNotFound
}

func isOlderNode(err error) bool {
	return status.Code(err) == codes.Unimplemented || status.Code(err) == codes.InvalidArgument
}

// legacyChange follows the steps of a change in the CLI, with one call for each. It implements change.Cluster.
type legacyChange struct {
	s     *session.Session
	pools *poolSurvey
	steps []change.Step // those that are left
}

func newLegacyChange(s *session.Session, pools int) *Change {
	survey := newPoolSurvey(s, pools)
	return &Change{s: s, pools: survey, legacy: &legacyChange{s: s, pools: survey}}
}

// Plan adds steps to a change that has no operation. It does nothing otherwise, because the server has planned them.
func (c *Change) Plan(steps []change.Step) {
	if c.legacy != nil {
		c.legacy.steps = append(c.legacy.steps, steps...)
	}
}

// PlanPool is Plan for a pool of an Apply.
func (c *Change) PlanPool(asked change.Request, res *doproxyv1.PoolChange) error {
	if c.legacy == nil {
		return nil
	}
	stored, err := c.pools.pool(res.GetPool().GetName())
	if err == nil {
		c.Plan(change.ForPool(asked, res, stored))
	}
	return err
}

func (c *legacyChange) Pool(id string) (*doproxyv1.Pool, error) {
	return c.pools.pool(api.PoolName(id))
}

func (c *legacyChange) Settings() (*doproxyv1.Settings, error) {
	now, err := c.s.Status(0)
	if err != nil {
		return nil, WaitError(c.s, err, StatusHint)
	}
	return now.GetSettings(), nil
}

func (c *legacyChange) next() *doproxyv1.OperationStep {
	if len(c.steps) == 0 {
		return nil
	}
	return output.Sanitized(c.steps[0].Proto())
}

func (c *legacyChange) await() (*doproxyv1.Operation, error) {
	step := c.steps[0]
	last, err := c.follow(step)
	if err != nil && !step.AcceptsPause(last) {
		return last, err
	}
	added, err := step.Conclude(c)
	if err != nil {
		return last, c.s.Fail(err)
	}
	c.steps = slices.Replace(c.steps, 0, 1, added...)
	return last, nil
}

func (c *legacyChange) follow(step change.Step) (last *doproxyv1.Operation, err error) {
	pool, kind := api.PoolName(step.Pool), string(step.Kind)
	switch {
	case step.Kind == change.Apply && c.pools.isApplied(pool):
		return nil, nil
	case step.Kind == change.Apply, step.Kind == change.Size:
		last, err = Follow(c.s, "pools."+step.Pool+"."+kind, PollPool(c.s, pool, kind), StatusHint)
	case step.Kind.FollowsRollout():
		var m *doproxyv1.WatchRolloutResponse
		m, err = FollowRollout(c.s, output.Sanitize(step.Subject), step.Generation)
		last = &doproxyv1.Operation{Details: &doproxyv1.Operation_Rollout{Rollout: m}}
	case step.Kind == change.Backend, step.Kind == change.Healthy:
		last, err = FollowWith(c.s, c.pollStep(step), "", nil, StatusHint)
	case step.Kind == change.Settings:
		if last, err = Follow(c.s, api.SettingsName+"."+step.Subject, nil, StatusHint); isOlderNode(err) {
			c.s.Noticef("this node's version cannot report whether %s is in effect: check `doproxy status`", step.Subject)
			return nil, nil
		}
	default:
		return nil, nil
	}
	c.pools.isStale = true
	return last, err
}

func (c *legacyChange) pollStep(step change.Step) Source {
	wait := change.PoolWait{Kind: step.Kind}
	return poll(func(ctx context.Context) (*doproxyv1.Operation, error) {
		p, err := c.s.GetPool(ctx, &doproxyv1.GetPoolRequest{Name: api.PoolName(step.Pool)})
		if err != nil {
			return nil, err
		}
		return wait.Progress(p, c.s.Options.Now())
	})
}
