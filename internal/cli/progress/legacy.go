// This file has what commands share to wait on older agents: those without OperationService, and those whose changes return no
// operation. It has no rules about what a change waits for, which are in package change.

package progress

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/client"
	"github.com/doproxy/doproxy/fleet"
	"github.com/doproxy/doproxy/internal/change"
	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/session"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// Source opens a stream of progress: WatchOperation, or a substitute for nodes without OperationService.
type Source = client.Opener[doproxyv1.WatchOperationRequest, doproxyv1.Operation]

// operationStream adapts next to a stream. If next returns both a state and an error, the state is delivered first.
type operationStream struct {
	grpc.ClientStream
	next func() (*doproxyv1.Operation, error)
	end  error
}

func (s *operationStream) Recv() (m *doproxyv1.Operation, err error) {
	if s.end != nil {
		return nil, s.end
	}
	if m, err = s.next(); m != nil {
		s.end, err = err, nil
	}
	return m, err
}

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

// poll returns a Source that calls look every second.
func poll(look func(context.Context) (*doproxyv1.Operation, error)) Source {
	return func(ctx context.Context, _ *doproxyv1.WatchOperationRequest, _ ...grpc.CallOption) (
		grpc.ServerStreamingClient[doproxyv1.Operation], error,
	) {
		pause := time.Duration(0)
		return &operationStream{next: func() (*doproxyv1.Operation, error) {
			select {
			case <-ctx.Done():
				return nil, ctx.Err()
			case <-time.After(pause):
				pause = time.Second
				return look(ctx)
			}
		}}, nil
	}
}

// loadTimeout is how long HAProxy may take to load a change, including queued ones.
const loadTimeout = 30 * time.Second

// PollPool returns a Source that polls a pool until it reaches its desired state. kind is the operation's kind.
func PollPool(s *session.Session, name, kind string) Source {
	var loading time.Time // when only HAProxy updates remained
	return poll(func(ctx context.Context) (*doproxyv1.Operation, error) {
		p, err := s.GetPool(ctx, &doproxyv1.GetPoolRequest{Name: name})
		if err != nil {
			return nil, err
		}
		m := &doproxyv1.Operation{Target: name, Title: "Changing " + output.PoolID(name), Conditions: p.GetConditions(),
			Message: fmt.Sprintf("serving %d/%d, starting %d, leaving %d", p.GetServing(), p.GetDesired(), p.GetStarting(), p.GetLeaving())}
		all := p.GetServing() + p.GetStarting() + p.GetLeaving()
		isDone := p.GetServing() == p.GetDesired() && all == p.GetDesired()
		isRegionOut := slices.ContainsFunc(p.GetConditions(), func(c *doproxyv1.Condition) bool {
			return c.GetType() == string(fleet.EventRegionOutage) || c.GetType() == string(fleet.EventRegionBack)
		})
		if p.GetActiveRollout() != nil || p.GetRebalanceTime() != nil || isRegionOut { // extra droplets are expected
			isDone = p.GetServing() >= p.GetDesired() && (kind != api.OperationRebalance || p.GetRebalanceTime() == nil)
		}
		isApply := kind == api.OperationApply
		staged, behind := p.GetStagedBackend(), p.GetLaggingNodes()
		switch {
		case isApply && staged.GetRevertTime() != nil:
			return m, api.BackendReverted(name, staged.GetReason())
		case isDone && isApply && (staged != nil || len(behind) > 0):
			m.Message = "the change has not reached every HAProxy yet"
			if staged != nil || loading.IsZero() { // the timeout starts after staging
				loading = s.Options.Now()
			}
			return m, api.ChangeRefused(name, behind, &doproxyv1.Progress{Done: true}, s.Options.Now().Sub(loading) >= loadTimeout)
		case isDone:
			m.State, m.Message = doproxyv1.Operation_STATE_SUCCEEDED, ""
		case all > p.GetDesired() && all == p.GetProtected():
			return m, api.SurplusProtected(name, p.GetDesired(), all)
		case p.GetServing() < p.GetDesired():
			return m, api.CreatesBlocked(p)
		}
		return m, nil
	})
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
