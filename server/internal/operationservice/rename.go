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
		switch c := condition.OfRename(st, p); {
		case c != nil && c.Type == catalog.RedirectPending: // the call has accepted that the rollout is paused
			m.Outcome = api.OutcomeDeferred
			return m, next, nil
		case c != nil:
			return checking, next, api.OperationStopped(api.PoolName(pool), c.Message, c.Fix)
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
