package health

import (
	"fmt"
	"time"

	"github.com/doproxy/doproxy/fleet/internal/draft"
	"github.com/doproxy/doproxy/fleet/internal/observe"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
)

// If more than half of a pool is down, the application or its health check is the likely cause, and new droplets would be no better.
// Healing then stops, as at Envoy's panic threshold. A new droplet that works proves otherwise: healing resumes, with as many replacements
// at a time as there are such proofs.

// Status is the health of a pool as a whole.
type Status struct {
	IsPanicking bool // most droplets are down, and nothing proves that new ones would work
	Proofs      int  // healthy droplets that started serving after most went down
	isFlapping  bool // most droplets are down or were recently
}

// healthCount counts a pool's serving droplets outside failed regions.
type healthCount struct {
	serving      int
	down         int // by their last known health
	unknown      int // unchecked, and not down before
	recentlyDown int // including those whose downtime has not decayed
}

func (c *healthCount) add(health string, wasDown, wasRecentlyDown bool) {
	c.serving++
	switch {
	case wasDown:
		c.down++
	case health == inventory.Unchecked:
		c.unknown++
	}
	if wasDown || wasRecentlyDown {
		c.recentlyDown++
	}
}

// updatePanic enters or leaves panic mode. Unknown health does not end it, since all droplets are unchecked after a reload.
func updatePanic(p *draft.Proposal, c healthCount) Status {
	status := Status{isFlapping: 2*c.recentlyDown > c.serving}
	isKnown := !p.Record().FailingSince.IsZero()
	isFailing := 2*c.down > c.serving || isKnown && 2*(c.down+c.unknown) > c.serving
	switch {
	case isKnown:
		status.Proofs = countProofs(p.Pool)
	case isFailing:
		p.EditPool().FailingSince = p.View.Now
	}
	status.IsPanicking = isFailing && status.Proofs == 0
	if isKnown && !isFailing && (status.Proofs == 0 || c.down+c.unknown <= MaxConcurrent(p.Record().Desired)) {
		p.EditPool().FailingSince, status.Proofs = time.Time{}, 0
	}
	return status
}

// countProofs counts the droplets that became healthy after most of their pool went down, and have been so for long enough.
//
// Replacements that a proof led to count only beside another proof, or once they have outlived Settings.EarlyDeath. With an application
// that crashes after a few minutes, each would otherwise justify the next.
func countProofs(p *draft.Pool) (n int) {
	dependent := 0
	since := p.View.RecordedTime(p.Record().FailingSince)
	for _, m := range p.Droplets() {
		served := p.View.RecordedTime(m.Served)
		if m.Phase != inventory.Serving || m.State() != observe.Exists || m.Adopted || !served.After(since) ||
			p.View.Nodes.Health(m.Droplet) != inventory.Up {
			continue
		}
		if m.HealthFailure != nil { // it is up only because its health command is waived
			continue
		}
		reliable, lasting := served.Add(time.Duration(p.RolloutPolicy.MinHealthyTime)), served.Add(p.View.Settings.EarlyDeath)
		isHealed := m.Replaces != "" && m.Cause != nil && m.Cause.Identity == inventory.CauseHealing
		switch {
		case p.View.Now.Before(reliable):
			p.Notes.WakeAt(reliable)
		case isHealed && p.View.RecordedTime(m.Created).After(since) && p.View.Now.Before(lasting):
			p.Notes.WakeAt(lasting)
			dependent++
		default:
			n++
		}
	}
	if n == 0 {
		return 0
	}
	return n + dependent
}

// failsAfterRelease reports whether most of the pool went down within an hour after a new template replaced one that had served.
// A change of the scheduled jobs alone does not count.
func failsAfterRelease(p *draft.Pool) bool {
	r := p.Rollout()
	if r == nil || release.IsInProgress(r) || p.Record().FailingSince.Sub(r.Since) > time.Hour {
		return false
	}
	g := p.View.State.Generation(p.Name(), r.Generation)
	if g == nil || g.Trigger != inventory.TriggerTemplate {
		return false
	}
	target := release.LastGood(p.View.State, r)
	return target != nil && !release.UndoesOnlyJobs(p.View.State, p.Record(), target)
}

// reportPanic reports that nothing is replaced although droplets are down.
func reportPanic(p *draft.Pool, down []*draft.Droplet, serving int) {
	outcome, fix := "none is replaced", "if the droplets are at fault, `doproxy rollout restart "+p.Name()+"` replaces them"
	if p.IsRolling() {
		outcome, fix = "none is replaced for that reason alone", "the rollout in progress replaces outdated droplets"
	} else if failsAfterRelease(p) {
		outcome += ", and the completed rollout is not rolled back automatically"
		fix = "find the cause with `doproxy droplet list " + p.Name() + "`. Only if the recent release is at fault, " +
			release.UndoCommand(p.View.State, p.Record()) + " rolls it back"
	}
	p.Notes.AddPoolCondition("healing "+p.Name(), condition.HealingHeld, p.Name(), fmt.Sprintf(
		"%d of %d droplets fail their health check. The application or the check is the likely cause, so %s",
		len(down), serving, outcome)).Fix = fix
}
