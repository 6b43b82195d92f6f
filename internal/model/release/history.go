package release

import (
	"fmt"
	"slices"

	"github.com/doproxy/doproxy/inventory"
)

// Outcome is what became of a generation. The latest one has its rollout's State until that is complete.
type Outcome string

// The outcomes that are not states.
const (
	Unverified Outcome = "unverified"  // it completed without evidence that its requests succeed
	RolledBack Outcome = "rolled-back" // by request, or because it failed
	Superseded Outcome = "superseded"  // another release began before it completed
)

// OutcomeOf returns what became of one of a pool's generations, and why. The reason is empty if there is nothing to explain.
func OutcomeOf(st *inventory.State, p *inventory.Pool, g *inventory.Generation) (outcome Outcome, reason string) {
	r, next := inventory.CurrentRollout(st, p), st.Generation(p.Name, g.Number+1)
	switch {
	case g.Number == r.Generation:
		return currentOutcome(StateOf(st, p), r)
	case isRollback(next) && g.Failure == "" && g.Guard != nil && g.Guard.Verdict == inventory.VerdictFailed:
		return RolledBack, "by request, after " + g.Guard.Message
	case isRollback(next) && g.Failure == "":
		return RolledBack, "by request"
	case isRollback(next):
		return RolledBack, g.Failure
	case g.Failure != "":
		return Outcome(Failed), g.Failure
	case g.Completed.IsZero():
		return Superseded, fmt.Sprintf("generation %d began before it completed", g.Number+1)
	}
	return completedOutcome(g.Guard)
}

func currentOutcome(state State, r *inventory.Rollout) (outcome Outcome, reason string) {
	switch {
	case state == Complete:
		return completedOutcome(r.Guard)
	case r.Paused != nil:
		return Outcome(state), r.Paused.Message
	case r.Outage != nil:
		return Outcome(state), r.Outage.Message
	}
	return Outcome(state), ""
}

func completedOutcome(guard *inventory.GuardResult) (outcome Outcome, reason string) {
	if guard != nil && guard.Verdict != inventory.VerdictPassed {
		return Unverified, guard.Message
	}
	return Outcome(Complete), ""
}

// IsRejected reports whether a generation failed, or was rolled back.
func IsRejected(st *inventory.State, g *inventory.Generation) bool {
	next := st.Generation(g.Pool, g.Number+1)
	return g.Failure != "" || (next != nil && next.Restored > 0)
}

// LastGood returns the default target of a rollback: the latest generation before the rollout's that has served, or nil. A container's
// release must not have been rejected since.
func LastGood(st *inventory.State, r *inventory.Rollout) *inventory.Generation {
	history := st.PoolGenerations(r.Pool)
	i := slices.IndexFunc(history, func(g *inventory.Generation) bool {
		isAccepted := g.Template.Container == nil || !IsRejected(st, g)
		return g.Number != r.Generation && !g.Completed.IsZero() && isAccepted
	})
	if i < 0 {
		return nil
	}
	return history[i]
}

// RollbackInProgress returns the generation of the rollback that a request for one joins, or nil. to is the generation that the request
// names, or zero. A rollback lasts until the linked pools have followed it.
func RollbackInProgress(st *inventory.State, p *inventory.Pool, to int64) *inventory.Generation {
	g := st.Generation(p.Name, inventory.CurrentRollout(st, p).Generation)
	if !isRollback(g) || (to != 0 && to != g.Restored) {
		return nil
	}
	isFollowing := func(linked *inventory.Pool) bool { return IsBehind(linked, p) || StateOf(st, linked) == RollingBack }
	if StateOf(st, p) == RollingBack || slices.ContainsFunc(Linked(st, p.Name), isFollowing) {
		return g
	}
	return nil
}

// Survivor returns the generation that still serves because a pool's latest release failed, or nil.
func Survivor(st *inventory.State, p *inventory.Pool) *inventory.Generation {
	if StateOf(st, p) != Failed && !p.CurrentRelease().State.NeedsOperator() {
		return nil
	}
	if g := st.StableGeneration(p); g != nil && g.Template.Container != nil && !Same(g.Template.Container, p.Template.Container) {
		return g
	}
	return nil
}

// FailureLog returns the excerpt of the log that explains why one of a pool's generations did not complete, or nil.
func FailureLog(st *inventory.State, p *inventory.Pool, g *inventory.Generation) []string {
	isCurrent := g.Number == inventory.CurrentRollout(st, p).Generation
	switch {
	case isCurrent && g.Failure == "":
		return startLog(p, g)
	case g.Failure != "", g.Completed.IsZero():
		return g.FailureLog
	}
	return nil
}

// startLog returns the log with which the current generation has failed to start, or nil. A pool without an earlier template keeps
// trying, so only the pool's record has it.
func startLog(p *inventory.Pool, g *inventory.Generation) []string {
	if run := p.CurrentRelease(); run.State.NeedsOperator() {
		return run.Log
	}
	if f := p.BootFailure; f != nil && max(f.Generation, 1) == g.Number {
		return f.Log
	}
	return nil
}
