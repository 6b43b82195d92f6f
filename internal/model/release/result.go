package release

import (
	"slices"

	"github.com/doproxy/doproxy/inventory"
)

// MigrationFailed is the Result of a release whose command failed, or has an unknown outcome.
const MigrationFailed Outcome = "migration-failed"

// Replaced is what the API shows as the State of a rollout that had ended when another began.
const Replaced State = "replaced"

// Result is how the wait for a release has ended. Unlike OutcomeOf, it includes the linked pools, and no later request changes it.
type Result struct {
	// Outcome is Complete, Unverified, Untried, PriorOutage, Failing, Failed, MigrationFailed or Superseded, which includes rollbacks.
	Outcome Outcome
	// Of is the generation with that outcome, which may be of a linked pool.
	Of *inventory.Generation
}

// HasFailed reports whether the release failed and was not rolled back automatically.
func (r Result) HasFailed() bool {
	return slices.Contains([]Outcome{Failing, Outcome(Failed), MigrationFailed}, r.Outcome)
}

// ResultOf returns the result of a generation that another has followed.
func ResultOf(st *inventory.State, p *inventory.Pool, g *inventory.Generation) Result {
	if next := st.Generation(p.Name, g.Number+1); next != nil && next.Trigger == inventory.TriggerRevert {
		return Result{Superseded, g}
	}
	result := ownResult(st, p, g)
	if result.HasFailed() || result.Outcome == Superseded {
		return result
	}
	if result.Outcome == Outcome(PriorOutage) { // only the wait for its source passes over it
		return Result{Outcome(Failed), g}
	}

	for _, linked := range Linked(st, p.Name) {
		follower := followerOf(st, linked, g)
		if follower == nil {
			continue
		}
		switch other := ownResult(st, linked, follower); {
		case other.HasFailed(), other.Outcome == Superseded:
			return other
		case result.Outcome == Outcome(Complete):
			result = other
		}
	}
	return result
}

// PastRollout returns what the history knows of a rollout that is Replaced. It is for display only.
func PastRollout(g *inventory.Generation) *inventory.Rollout {
	return &inventory.Rollout{
		Pool: g.Pool, Generation: g.Number, Phase: inventory.RolloutComplete, Started: g.Created, Since: g.Completed, Guard: g.Guard,
	}
}

// followerOf returns the last generation with which a linked pool ran the release of its source's generation, or nil.
func followerOf(st *inventory.State, linked *inventory.Pool, source *inventory.Generation) *inventory.Generation {
	for _, g := range st.PoolGenerations(linked.Name) { // the newest first
		if g.Created.Before(source.Ended) && Same(g.Template.Container, source.Template.Container) {
			return g
		}
	}
	return nil
}

func ownResult(st *inventory.State, p *inventory.Pool, g *inventory.Generation) Result {
	state := State(g.LastState)
	guard := g.Guard
	if r := CurrentRollout(st, p); r.Generation == g.Number {
		state = lastState(st, p)
		guard = r.Guard
	}
	if state == "" && !g.Completed.IsZero() { // an older version has ended it
		state = Complete
	}

	switch {
	case slices.Contains([]State{Untried, PriorOutage, Failed, State(MigrationFailed)}, state):
		return Result{Outcome(state), g}
	case state != Complete:
		return Result{Superseded, g}
	case isFailing(guard, isRollback(g)):
		return Result{Failing, g}
	case guard != nil && !hasPassed(guard):
		return Result{Unverified, g}
	}
	return Result{Outcome(Complete), g}
}

// lastState returns Generation.LastState for a pool's current generation. That is its State, or MigrationFailed. A rollout with nothing to
// replace is Complete from its beginning, which counts only once a droplet has served.
func lastState(st *inventory.State, p *inventory.Pool) State {
	switch state, run := StateOf(st, p), p.CurrentRelease(); {
	case run.State.NeedsOperator():
		return State(MigrationFailed)
	case state != Complete:
		return state
	case p.Desired == 0 && !run.State.IsDone(), p.Desired == 0 && lacksProof(st, p):
		return Untried
	case p.Desired == 0, slices.ContainsFunc(st.PoolDroplets(p.Name), hasServed):
		return Complete
	case st.FatalBootFailure(p) != nil:
		return Failed
	}
	return Progressing
}

// IsUntried reports whether a pool is at zero with a release that it has not tried. Unlike the State, it includes a pool that wakes with
// that release, as a worker does.
func IsUntried(st *inventory.State, p *inventory.Pool) bool { return lastState(st, p) == Untried }

// lacksProof reports whether a pool has got a new template, and no droplet proved it during its rollout.
func lacksProof(st *inventory.State, p *inventory.Pool) bool {
	r := CurrentRollout(st, p)
	isNewTemplate := r.Generation > 1 && !IsRollback(st, r)
	return isNewTemplate && r.Proven.IsZero()
}
