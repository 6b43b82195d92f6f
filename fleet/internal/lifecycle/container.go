package lifecycle

import (
	"fmt"
	"time"

	"github.com/doproxy/doproxy/fleet/internal/draft"
	"github.com/doproxy/doproxy/fleet/internal/observe"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
)

// decideContainer decides by what the release controller recorded about a booting droplet. It returns false if the boot deadline decides.
func (pr *poolReconciler) decideContainer(d *inventory.Droplet) (_ bootOutcome, isDecided bool) {
	if pr.pool.Record().RunningRelease().Runner == d.Name {
		return waitFor("it runs the release command", time.Time{}), true
	}
	if d.Boot == nil || pr.isRemovalBlocked(d) {
		return bootOutcome{}, false
	}

	switch state := d.Boot.State; {
	case state == inventory.BootHeld:
		return waitFor("it waits for a release command or for its source", time.Time{}), true
	case state == inventory.BootAbandoned:
		return bootOutcome{action: bootRemove, reason: d.Boot.Message, reasonType: inventory.ReasonOutdated}, true
	case state == inventory.BootFailed && !d.Adopted:
		return bootOutcome{action: bootRemove, reason: describeFailedBoot(d.Boot), reasonType: inventory.ReasonUnhealthy, isFailure: true}, true
	}
	return bootOutcome{}, false
}

// isRemovalBlocked reports whether protection, a pause or a node's hold keeps a droplet whose container fails.
func (pr *poolReconciler) isRemovalBlocked(d *inventory.Droplet) bool {
	return d.Protected || pr.view.IsPaused(d.Pool) || pr.view.Nodes.IsHeld(d)
}

// describeFailedBoot continues "the droplet was".
func describeFailedBoot(boot *inventory.Boot) string {
	if boot.FailsHealthCommand { // it has started
		return "not healthy: " + boot.Message
	}
	return "unable to start: " + boot.Message
}

// containerDeadline bounds the wait for package worker, whose own timeouts are shorter, to restart a container.
const containerDeadline = 40 * time.Second

// killWait is how long package worker has to kill a container after its grace period.
const killWait = 10 * time.Second

// stopContainer requests a graceful stop of the container on a droplet that has left HAProxy. It reports whether the wait for that is over.
// Workers are stopped while they drain.
func (pr *poolReconciler) stopContainer(m *draft.Droplet) bool {
	p := pr.pool
	switch deadline := pr.view.DrainDeadline(m.StopRequested, release.StopGrace(pr.view.State, m.Droplet)+killWait); {
	case m.Stopped != "", p.Stored().Worker, !m.PrivateIPv4.IsValid(), observe.IsOff(m.Droplet),
		pr.view.State.ContainerOf(p.Stored(), m.Droplet) == nil:
		return true
	case pr.view.IsPaused(m.Pool) && !m.IsKept(): // its deletion waits, and the pool may need it again
	case m.StopRequested.IsZero():
		p.Edit(m).StopRequested = pr.view.Now
	case pr.view.Now.Before(deadline):
		pr.notes.WakeAt(deadline)
	case m.IsRestorable():
		p.Discard(m, "its container did not exit")
	default:
		return true
	}
	return false
}

// decideRestart gives up on a restored droplet whose container cannot be started, so that a new droplet takes its place.
func (pr *poolReconciler) decideRestart(d *inventory.Droplet) bootOutcome {
	if deadline := pr.view.Deadline(d.Since, containerDeadline); pr.view.Now.Before(deadline) {
		return waitFor("its container is starting again", deadline)
	}
	if pr.isRemovalBlocked(d) {
		return waitFor("it may not be removed", time.Time{})
	}

	reason := fmt.Sprintf("its container did not start again within %s", containerDeadline)
	return bootOutcome{action: bootRemove, reason: reason, reasonType: inventory.ReasonUnhealthy}
}

// bootFailure returns the explanation of a container droplet's failed boot, or nil for any other failure.
func bootFailure(reason string, kind inventory.EventType, d *inventory.Droplet) *inventory.BootFailure {
	if kind != condition.PoolUnhealthy || d.Boot == nil {
		return nil
	}
	return &inventory.BootFailure{Generation: d.Generation, Message: reason, Log: d.Boot.Log}
}
