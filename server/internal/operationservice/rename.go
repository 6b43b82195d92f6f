package operationservice

import (
	"cmp"
	"time"

	"github.com/doproxy/doproxy/api"
	catalog "github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/rename"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/server/internal/condition"
)

// renamePatience is how long the leader may take to probe a renamed pool's droplets, including its retries and an election.
const renamePatience = time.Minute

// renameWait waits until a renamed pool's droplets accept its new name, and fails if they reject it.
type renameWait struct {
	pool      string
	isRestore bool
	deadline  time.Time
}

func (w *renameWait) evaluate(st *inventory.State, prior status, now time.Time) status {
	p := st.Pools.Get(w.pool)
	if p == nil || rename.Of(p) == nil {
		return prior
	}

	checking := inProgress(api.PoolName(w.pool), "Checking the name of "+w.pool)
	checking.Message = "checking that the application accepts " + p.Rename.To
	switch c := groupCondition(st, p); {
	case c != nil && c.Type == catalog.RedirectPending && c.Pool != w.pool: // that pool's step waits for it
		return prior
	case c != nil && c.Type == catalog.RedirectPending: // the call has accepted that the rollout is paused
		prior.op.Outcome = api.OutcomeDeferred
		return prior
	case c != nil && w.isRestore && p.Rename.IsHolding(): // the old name serves, and a recovery must go on
		prior.op.Outcome = api.OutcomeDeferred
		return prior
	case c != nil:
		return status{op: checking, err: api.OperationStopped(api.PoolName(c.Pool), inPool(c, w.pool), c.Fix)}
	case !p.Rename.IsHolding() && !rename.IsUntested(st, p):
		return prior
	}

	w.deadline = cmp.Or(w.deadline, now.Add(renamePatience))
	if !now.Before(w.deadline) {
		why := "it is unknown whether the application accepts " + p.Rename.To
		return status{op: checking, err: api.OperationStalled(why, "see `doproxy status`")}
	}
	checking.Wait = awaitEvidence("the droplets' responses to "+p.Rename.To, w.deadline)
	return status{op: checking, next: w.deadline}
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
