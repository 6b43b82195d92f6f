package release

import (
	"slices"

	"github.com/doproxy/doproxy/inventory"
)

// State is the situation of a pool's latest rollout. It is derived from the records, which older versions of doproxy read too.
type State string

// The states of a rollout that has ended.
const (
	Complete State = "complete" // no droplet is left to replace
	Untried  State = "untried"  // the pool has no droplet to try the template on; the rollout continues when it grows
)

// The states of a rollout that continues automatically.
const (
	Held         State = "held"          // another pool must release the image first, so no new droplet starts
	Migrating    State = "migrating"     // the release command has not succeeded yet
	Canary       State = "canary"        // the first new droplets are compared with the old ones
	Progressing  State = "progressing"   // old droplets leave as new ones prove themselves
	RollingBack  State = "rolling-back"  // an earlier template returns, and needs no proof
	SharedOutage State = "shared-outage" // old and new droplets began to fail; it waits until healthy_deadline
	PriorOutage  State = "prior-outage"  // a linked pool failed before the rollout and still does; it waits without a deadline
)

// The states of a rollout that waits for an operator.
const (
	AwaitingStart State = "awaiting-start" // rollout.start is manual
	Paused        State = "paused"         // by request
	Inconclusive  State = "inconclusive"   // the canary neither passed nor failed in time
	Failed        State = "failed"         // the new droplets do not work, and the pool was not rolled back
)

// StateOf returns the state of a pool's latest rollout.
func StateOf(st *inventory.State, p *inventory.Pool) State {
	return StateWith(st, p, CurrentRollout(st, p))
}

// StateWith is StateOf for records that may be newer than st.
func StateWith(st *inventory.State, p *inventory.Pool, r *inventory.Rollout) State {
	switch {
	case r.IsUntried:
		return Untried
	case r.Phase == inventory.RolloutComplete:
		return Complete
	case r.Paused != nil:
		return stateOfPause(r.Paused.Reason)
	case p.IsAwaiting():
		return Held
	case !p.CurrentRelease().State.IsDone():
		return Migrating
	case r.Outage != nil && r.Outage.IsPrior:
		return PriorOutage
	case r.Outage != nil:
		return SharedOutage
	case r.Phase == inventory.RolloutCanary:
		return Canary
	case IsRollback(st, r):
		return RollingBack
	}
	return Progressing
}

func stateOfPause(reason inventory.PauseReason) State {
	switch reason {
	case inventory.PausedManualStart:
		return AwaitingStart
	case inventory.PausedInconclusive:
		return Inconclusive
	case inventory.PausedFailed:
		return Failed
	}
	return Paused
}

// HasEnded reports whether no rollout is in progress.
func (s State) HasEnded() bool { return s == Complete || s == Untried }

// NeedsOperator reports whether only a command ends the state.
func (s State) NeedsOperator() bool {
	return slices.Contains([]State{AwaitingStart, Paused, Inconclusive, Failed}, s)
}

// IsRollback reports whether an operator or the leader began the rollout to restore an earlier template.
func IsRollback(st *inventory.State, r *inventory.Rollout) bool {
	return isRollback(st.Generation(r.Pool, r.Generation))
}

func isRollback(g *inventory.Generation) bool {
	return g != nil && (g.Trigger == inventory.TriggerUndo || g.Trigger == inventory.TriggerRevert)
}

// IsInOutage reports whether a rollout, which may be nil, waits for an outage to end. Its droplets' boots do not fail meanwhile, because
// other droplets would do no better.
func IsInOutage(r *inventory.Rollout) bool { return r != nil && r.Outage != nil && r.Paused == nil }

// IsInProgress is the opposite of State.HasEnded, for a caller that has only the rollout. r may be nil.
func IsInProgress(r *inventory.Rollout) bool { return r != nil && r.Phase != inventory.RolloutComplete }

// AwaitsCanary reports whether a rollout's canary has yet to pass, also while it is held, migrating or paused. r may be nil.
func AwaitsCanary(r *inventory.Rollout) bool { return r != nil && r.Phase == inventory.RolloutCanary }

// IsReplacing reports whether a rollout is past its canary and its hold, and needs no operator. r may be nil.
func IsReplacing(p *inventory.Pool, r *inventory.Rollout) bool {
	return isUnobstructed(r) && !p.IsAwaiting()
}

// isUnobstructed reports whether neither a canary nor a pause holds a rollout in progress. r may be nil.
func isUnobstructed(r *inventory.Rollout) bool {
	return IsRunning(r) && !AwaitsCanary(r)
}

// IsRunning reports whether a rollout is in progress and needs no operator. r may be nil.
func IsRunning(r *inventory.Rollout) bool { return IsInProgress(r) && r.Paused == nil }

// IsRolledOut reports whether a rollout is Complete. r may be nil, which it is if the pool's template never changed.
func IsRolledOut(r *inventory.Rollout) bool {
	if r == nil {
		return true
	}
	return !IsInProgress(r) && !r.IsUntried
}

// isSuspended reports whether a rollout is Paused or Inconclusive. It makes no progress, but its new droplets may serve clients.
func isSuspended(r *inventory.Rollout) bool {
	if !IsInProgress(r) || r.Paused == nil {
		return false
	}
	state := stateOfPause(r.Paused.Reason)
	return state == Paused || state == Inconclusive
}
