package release

import (
	"slices"
	"time"

	"github.com/doproxy/doproxy/internal/model/running"
	"github.com/doproxy/doproxy/inventory"
)

// Obstacle is why the image of a pool, the source, may not be promoted to another pool.
type Obstacle string

// The obstacles to a promotion.
const (
	SourceRolledBack Obstacle = "rolled-back" // it runs the image from before its latest deploy
	SourceFails      Obstacle = "fails"       // its latest release has failed or is failing, there or in a linked pool
	SourceUnfinished Obstacle = "unfinished"  // its latest release has no verdict yet
	SourceEmpty      Obstacle = "empty"       // it is scaled to zero
	SourceDiverged   Obstacle = "diverged"    // its droplets run another image than the stored one
)

// Explain returns the reason and the fix for an obstacle in a pool.
func (o Obstacle) Explain(pool string) (reason, fix string) {
	const deployAgain = "deploy a release that works there, or name the image instead of the pool"
	switch o {
	case SourceRolledBack:
		return "its latest deploy was rolled back", "deploy a new image there, or name the image instead of the pool"
	case SourceUnfinished:
		return "its latest deploy has not finished", "wait for it with `doproxy rollout status " + pool + " --follow`, and retry"
	case SourceEmpty:
		return "it has no droplets that run the image", "run `doproxy scale " + pool + "=1`, and retry"
	case SourceDiverged:
		return "its droplets run another image than the stored one", "see `doproxy status`, and deploy the intended image there"
	}
	return "its latest deploy has failed, or is failing", deployAgain
}

// PromotionObstacle returns what the records hold against promoting the image of a container pool, or "". A release that completed
// without evidence may be promoted, as its deploy has succeeded too.
func PromotionObstacle(st *inventory.State, p *inventory.Pool) Obstacle {
	hasFailed := func(p *inventory.Pool) bool { return hasFailedRelease(st, p) }
	switch {
	case hasReturned(st, p):
		return SourceRolledBack
	case hasFailed(p), slices.ContainsFunc(Linked(st, p.Name), hasFailed):
		return SourceFails
	case p.Desired == 0:
		return SourceEmpty
	case lastState(st, p) != Complete, IsFirstPending(p), IsCheckRunPending(p):
		return SourceUnfinished
	case running.Compare(st, p).Image:
		return SourceDiverged
	}
	return ""
}

// MayCountReplacedDroplets reports whether the failed requests that the nodes report for a pool may be those of droplets which its latest
// release has just replaced.
func MayCountReplacedDroplets(st *inventory.State, p *inventory.Pool, now time.Time) bool {
	return start{st: st, last: CurrentRollout(st, p), now: now}.mayCountReplacedDroplets()
}

// hasFailedRelease reports whether a pool's latest release has stopped with a failure, completed failing, or fails a declared check.
func hasFailedRelease(st *inventory.State, p *inventory.Pool) bool {
	if state := lastState(st, p); state == Failed || state == State(MigrationFailed) {
		return true
	}
	failsChecks := p.CheckRun != nil && len(p.CheckRun.Failing) > 0
	return failsChecks || EndedFailing(st, CurrentRollout(st, p))
}

// hasReturned reports whether a pool's latest release is a rollback, or its image has come back in place of a later one. A change of
// secrets or settings after that does not make it the latest deploy.
func hasReturned(st *inventory.State, p *inventory.Pool) bool {
	if IsRollback(st, CurrentRollout(st, p)) {
		return true
	}
	hasImage := func(g *inventory.Generation) bool {
		c := g.Template.Container
		return c != nil && c.Image == p.Template.Container.Image && c.Digest == p.Template.Container.Digest
	}

	history := st.PoolGenerations(p.Name) // the newest first
	other := slices.IndexFunc(history, func(g *inventory.Generation) bool { return !hasImage(g) })
	if other < 1 {
		return false
	}
	if isRollback(history[other-1]) {
		return true
	}

	// A change of secrets or settings abandons a failed image without a rollback.
	servedBefore := slices.ContainsFunc(history[other:], func(g *inventory.Generation) bool { return hasImage(g) && !g.Completed.IsZero() })
	return servedBefore && ownResult(st, p, history[other]).HasFailed() && history[other].Completed.IsZero()
}
