package rollout

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/doproxy/doproxy/fleet/internal/draft"
	"github.com/doproxy/doproxy/fleet/internal/text"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
)

// Obstacles are the findings of other stages that may explain a stall.
type Obstacles struct {
	UnresponsiveNodes []string // that delay drains
	DeferredRemovals  int      // by limits.leave_percent
	Limit, LimitFix   string   // the limit that blocks creates, if any
}

// ReportStalled reports that a rollout makes no progress, and why.
func ReportStalled(p *draft.Pool, progress Progress, o Obstacles) {
	if !progress.isStalled || p.View.State.AwaitsCommand(p.Name()) {
		return
	}
	why, fix := explainStall(p, o)
	p.Notes.AddCondition("rollout "+p.Name(), condition.RolloutStalled, p.Name(), "", fmt.Sprintf(
		"the rollout of generation %d in pool %s has made no progress for %s, and %d outdated %s left: %s",
		p.Rollout().Generation, p.Name(), p.RolloutPolicy.HealthyDeadline, progress.outdated,
		text.Plural(progress.outdated, "droplet is", "droplets are"), why)).Fix = fix + "; " + release.UndoAdvice(p.View.State, p.Rollout())
}

// lacksSurge reports whether a rollout cannot begin to replace a pool's only droplet.
func lacksSurge(p *draft.Pool) bool {
	return release.CannotDeploy(p.Record(), p.Record().Desired) && p.IsRolling() && p.CountLatest(nil) == 0
}

// explainStall returns what a rollout waits for, and the fix.
func explainStall(p *draft.Pool, o Obstacles) (why, fix string) {
	pool := p.Record()
	var starting, failing, leaving, undeletable *inventory.Droplet // the first of each
	for _, m := range p.Droplets() {
		switch {
		case m.IsDropped(), m.IsKept():
		case p.View.IsUndeletable(m.Droplet):
			undeletable = cmp.Or(undeletable, m.Droplet)
		case m.Phase.Leaving():
			leaving = cmp.Or(leaving, m.Droplet)
		case m.Phase == inventory.Booting:
			starting = cmp.Or(starting, m.Droplet)
		case m.Phase == inventory.Serving && p.View.Nodes.HasQuorum(m.Droplet, inventory.Down):
			failing = cmp.Or(failing, m.Droplet)
		}
	}
	switch unhealthy := cmp.Or(starting, failing); {
	case p.View.IsPaused(p.Name()):
		return "the pool or the cluster is paused", "continue with `doproxy resume " + p.Name() + "`, or `doproxy resume` for the cluster"
	case lacksSurge(p):
		return "rollout.max_surge is 0, and a pool keeps its last serving droplet", release.SurgeAdvice
	case p.CountAwaiting(p.HasOutage) > 0:
		return "droplets in an unreachable region are waiting for it to recover", "check DigitalOcean's status page for the region"
	case pool.Reason != "":
		return "creates are in backoff: " + pool.Reason, cmp.Or(pool.BackoffFix(), "fix the cause")
	case len(o.UnresponsiveNodes) > 0:
		return strings.Join(o.UnresponsiveNodes, ", ") + " stopped reporting, which delays draining",
			text.UnresponsiveFix(p.View.State, o.UnresponsiveNodes)
	case (o.Limit != "" || o.DeferredRemovals > 0) && undeletable != nil:
		return fmt.Sprintf("DigitalOcean does not delete %s (%s), and %s", undeletable.Name, p.View.Deletion(undeletable.ID).Failure,
			cmp.Or(o.Limit, "limits.leave_percent is reached")), "fix the cause, or raise the limit with `doproxy apply`"
	case o.Limit != "":
		return o.Limit, o.LimitFix
	case unhealthy != nil:
		return unhealthy.Name + " is not healthy" + p.View.Nodes.DescribeCheck(unhealthy), "see the application's log on that droplet"
	case leaving != nil && leaving.Phase == inventory.Deleting:
		return "DigitalOcean has not deleted " + leaving.Name + " yet", "check that droplet in DigitalOcean's control panel"
	case leaving != nil:
		return leaving.Name + " is still draining sessions", "wait, or set a shorter policy.drain_deadline with `doproxy apply`"
	}
	return "no droplet has been replaced", "see `doproxy droplet list " + p.Name() + "`"
}
