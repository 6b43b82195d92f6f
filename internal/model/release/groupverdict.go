package release

import (
	"slices"

	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
)

// A source's rollout stays open until its linked pools have their verdicts, because only an open one is rolled back. Its old droplets
// leave service as usual, and are kept. They therefore take no room from a linked pool, and get no clients if a migration has broken them.

// AwaitedLinkedPool returns a linked pool that keeps a source's rollout open after its release has taken over, or nil. r may be newer
// than st.
func AwaitedLinkedPool(st *inventory.State, source *inventory.Pool, r *inventory.Rollout) *inventory.Pool {
	if !IsRunning(r) || !mayRollBackForLinked(st, source) || !hasTakenOver(st, source, r) {
		return nil
	}
	if _, failed := GroupFailure(st, source); failed != nil { // Follow has yet to begin the rollback
		return st.Pools.Get(failed.Pool)
	}
	for _, p := range Linked(st, source.Name) {
		if lacksVerdict(st, p, source) {
			return p
		}
	}
	return nil
}

// mayRollBackForLinked reports whether a linked pool's failure would roll a source back. Without the guard, a source cannot know whether
// its previous release still works, and so waits for no verdict.
func mayRollBackForLinked(st *inventory.State, source *inventory.Pool) bool {
	isUnguarded := CurrentRollout(st, source).SkipsGuard || source.RolloutWithDefaults().Guard == inventory.ActionNone
	if source.Desired == 0 || isUnguarded || !mayRollBackGroup(st, source) {
		return false
	}
	return previousRelease(st, source) != nil && !wouldRollbackHarm(st, source)
}

// lacksVerdict reports whether a linked pool is trying its source's release, and gets a verdict without an operator.
func lacksVerdict(st *inventory.State, p, source *inventory.Pool) bool {
	r := CurrentRollout(st, p)
	switch state := StateOf(st, p); {
	case p.Desired == 0, p.Paused != nil, state.NeedsOperator(), isStalled(st, p): // it cannot start or continue
		return false
	case state == PriorOutage, r.IsStableBroken: // it was already failing
		return false
	case IsBehind(p, source):
		return true
	}
	stable := Fallback(st, p)
	triesRelease := stable != nil && LeavesSource(p, stable)
	return triesRelease && !hasTakenOver(st, p, r)
}

// isStalled reports whether the leader has found that a pool's rollout makes no progress, as at a limit.
func isStalled(st *inventory.State, p *inventory.Pool) bool {
	return st.Report != nil && slices.ContainsFunc(st.Report.Conditions, func(c inventory.Condition) bool {
		return c.Type == condition.RolloutStalled && c.Pool == p.Name
	})
}

// linkedWait returns the wait of a source for a linked pool, or nil.
func (m *machine) linkedWait() *inventory.Wait {
	p := AwaitedLinkedPool(m.State, m.Pool, m.Rollout)
	if p == nil {
		return nil
	}
	wait := &inventory.Wait{Reason: inventory.WaitEvidence, Message: "the verdict of linked pool " + p.Name}
	if its := WaitOf(m.State, CurrentRollout(m.State, p)); its != nil {
		wait.Message += ", which waits for " + its.Message
		wait.Until = its.Until
	}
	return wait
}
