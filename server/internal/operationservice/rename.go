package operationservice

import (
	"cmp"
	"time"

	"github.com/doproxy/doproxy/api"
	catalog "github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/rename"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/internal/condition"
)

// renamePatience is how long the leader may take to probe a renamed pool's droplets, including its retries and an election.
const renamePatience = time.Minute

// withRename prolongs an operation until a renamed pool's droplets accept its new name, and fails it if they reject that.
func withRename(pool string, inner operation) operation {
	var deadline time.Time
	return func(st *inventory.State, now time.Time) (*pb.Operation, time.Time, error) {
		m, next, err := inner(st, now)
		if err != nil || m.GetState() != pb.Operation_STATE_SUCCEEDED {
			return m, next, err
		}
		p := st.Pools.Get(pool)
		if p == nil || rename.Of(p) == nil {
			return m, next, nil
		}

		checking := inProgress(api.PoolName(pool), "Checking the name of "+pool)
		checking.Message = "checking that the application accepts " + p.Rename.To
		switch c := groupCondition(st, p); {
		case c != nil && c.Type == catalog.RedirectPending && c.Pool != pool: // that pool's step waits for it
			return m, next, nil
		case c != nil && c.Type == catalog.RedirectPending: // the call has accepted that the rollout is paused
			m.Outcome = api.OutcomeDeferred
			return m, next, nil
		case c != nil:
			return checking, next, api.OperationStopped(api.PoolName(c.Pool), inPool(c, pool), c.Fix)
		case !p.Rename.IsHolding() && !rename.IsUntested(st, p):
			return m, next, nil
		}

		deadline = cmp.Or(deadline, now.Add(renamePatience))
		if !now.Before(deadline) {
			return checking, next, api.OperationStalled("it is unknown whether the application accepts "+p.Rename.To, "see `doproxy status`")
		}
		checking.Wait = awaitEvidence("the droplets' responses to "+p.Rename.To, deadline)
		return checking, deadline, nil
	}
}

// groupCondition returns the condition of a renamed pool, or of another one for which its redirect waits. It is nil if none has one.
func groupCondition(st *inventory.State, p *inventory.Pool) *inventory.Condition {
	if !p.Rename.IsHolding() {
		return condition.OfRename(st, p)
	}
	for _, member := range rename.Group(st.Pools, p) {
		if c := condition.OfRename(st, member); c != nil {
			return c
		}
	}
	return nil
}

// inPool returns a condition's message, with its pool if that is not the expected one.
func inPool(c *inventory.Condition, expected string) string {
	if c.Pool == expected {
		return c.Message
	}
	return "in pool " + c.Pool + ", " + c.Message
}
