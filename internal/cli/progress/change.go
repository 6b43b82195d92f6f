package progress

import (
	"context"
	"strconv"

	"google.golang.org/grpc"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/client"
	"github.com/doproxy/doproxy/internal/change"
	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/cli/session"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// Change shows the steps of a change, one after the other. The server decides what they are and how they end.
type Change struct {
	s     *session.Session
	name  string // of the operation, without "operations/"
	steps []*doproxyv1.OperationStep
	done  int // how many of them were awaited
	pools *poolSurvey
	// unshown is the progress that came with the steps, until it is shown.
	unshown *doproxyv1.Operation
}

// FollowChange gives show the change whose operation a response has named. pools is how many it concerns.
func FollowChange(s *session.Session, operation string, pools int, show func(*Change) error) error {
	if operation == "" {
		return noOperation(s)
	}
	c := &Change{s: s, name: api.ID(operation), pools: newPoolSurvey(s, pools)}
	if err := c.readSteps(); err != nil {
		return err
	}
	return show(c)
}

// FollowStep waits for a change that has one step, and returns its last message. A command that is repeated with its --request-id
// waits again, because the cluster may have recovered or failed since its first result.
func FollowStep(s *session.Session, operation string) (last *doproxyv1.Operation, err error) {
	err = FollowChange(s, operation, 1, func(c *Change) (err error) {
		await := c.Await
		if s.HasRequestID && mayBeOutdated(c.Next().GetResult()) {
			await = c.AwaitAgain
		}

		for err == nil && c.Next() != nil {
			last, err = await()
		}
		return err
	})
	if s.HasRequestID && client.ReasonOf(err) == api.ReasonOverridden {
		return last, s.Fail(err, "to make the change again, use a new --request-id")
	}
	return last, err
}

// mayBeOutdated reports whether a step has a stored result that later events can change. result may be nil.
func mayBeOutdated(result *doproxyv1.Operation) bool {
	switch result.GetState() {
	case doproxyv1.Operation_STATE_SUCCEEDED:
		return true
	case doproxyv1.Operation_STATE_FAILED:
		return result.GetOutcome() != api.OutcomeSuperseded && result.GetOutcome() != api.OutcomeRolledBack
	default:
		return false
	}
}

func (c *Change) readSteps() error {
	if api.OperationName(c.name) == change.OperationName(change.None) {
		return nil
	}
	first, err := FirstResponse(c.s, Idempotent, c.s.WatchOperation, &doproxyv1.WatchOperationRequest{Name: api.OperationName(c.name, "1")})
	if err != nil {
		return WaitError(c.s, orUnknownResult(c.s, err), StatusHint)
	}
	c.steps = first.GetSteps()
	if first.GetState() == doproxyv1.Operation_STATE_RUNNING {
		c.unshown = first
	}
	return nil
}

// Next returns the step that Await waits for, or nil after the last.
func (c *Change) Next() *doproxyv1.OperationStep {
	if c.done < len(c.steps) {
		return output.Sanitized(c.steps[c.done])
	}
	return nil
}

// Await shows the next step until it ends, and returns its last message.
func (c *Change) Await() (*doproxyv1.Operation, error) {
	step := c.Next()
	c.done++

	open := c.watch
	if step.GetResult().GetState() == doproxyv1.Operation_STATE_SUCCEEDED { // this saves a call for each of many pools
		open = replay(step.GetResult())
	} else {
		c.pools.isStale = true
	}
	return c.follow(step, open, c.name+"."+strconv.Itoa(c.done))
}

// AwaitAgain is like Await, but the server judges the step by the present state, and not by a result that it may have stored.
func (c *Change) AwaitAgain() (*doproxyv1.Operation, error) {
	step := c.Next()
	c.done++
	c.unshown = nil
	c.pools.isStale = true
	return c.follow(step, c.s.WatchOperation, c.name+"."+strconv.Itoa(c.done)+"."+change.Again)
}

// follow shows a step, whose operation has a name, until it ends.
func (c *Change) follow(step *doproxyv1.OperationStep, open source, name string) (*doproxyv1.Operation, error) {
	hint := StatusHint
	if change.Kind(step.GetKind()).FollowsRollout() {
		hint = rolloutHint(step.GetSubject())
	}

	last, err := followSource(c.s, open, name, hint)
	if err != nil {
		return last, orUnknownResult(c.s, err)
	}
	if len(last.GetSteps()) > 0 {
		c.steps = last.GetSteps()
	}
	if !change.AwaitsStart(last) {
		warnOfSideEffects(c.s, last.GetRollout())
	}
	return last, nil
}

// watch is a source that begins with the unshown progress.
func (c *Change) watch(ctx context.Context, req *doproxyv1.WatchOperationRequest, options ...grpc.CallOption) (
	grpc.ServerStreamingClient[doproxyv1.Operation], error,
) {
	stream, err := c.s.WatchOperation(ctx, req, options...)
	return &operationStream{next: func() (*doproxyv1.Operation, error) {
		if m := c.unshown; m != nil {
			c.unshown = nil
			return m, nil
		}
		return stream.Recv()
	}}, err
}

// Pool returns a pool as it is after the last step.
func (c *Change) Pool(id string) (*doproxyv1.Pool, error) { return c.pools.pool(api.PoolName(id)) }
