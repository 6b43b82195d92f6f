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

// advanceContainer acts on what the release controller recorded about a booting droplet. It returns false if the boot deadline decides.
func (pr *poolReconciler) advanceContainer(m *draft.Droplet) bool {
	p := pr.pool
	switch {
	case p.Record().RunningRelease().Runner == m.Name:
	case m.Boot == nil || m.Protected || pr.view.IsPaused(m.Pool) || pr.view.Nodes.IsHeld(m.Droplet):
		return false
	case m.Boot.State == inventory.BootHeld:
	case m.Boot.State == inventory.BootAbandoned:
		pr.removeBooting(m, inventory.ReasonOutdated, m.Boot.Message)
	case m.Boot.State == inventory.BootFailed && !m.Adopted:
		pr.removeBooting(m, inventory.ReasonUnhealthy, describeFailedBoot(m.Boot))
		pr.addFailure(m.Name+" was "+m.Reason, condition.PoolUnhealthy, m.Droplet)
	default:
		return false
	}
	return true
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

// awaitRestart gives up on a restored droplet whose container cannot be started, so that a new droplet takes its place.
func (pr *poolReconciler) awaitRestart(m *draft.Droplet) {
	if deadline := pr.view.Deadline(m.Since, containerDeadline); pr.view.Now.Before(deadline) {
		pr.notes.WakeAt(deadline)
	} else if !m.Protected && !pr.view.IsPaused(m.Pool) && !pr.view.Nodes.IsHeld(m.Droplet) {
		pr.removeBooting(m, inventory.ReasonUnhealthy, fmt.Sprintf("its container did not start again within %s", containerDeadline))
	}
}

// bootFailure returns the explanation of a container droplet's failed boot, or nil for any other failure.
func bootFailure(reason string, kind inventory.EventType, d *inventory.Droplet) *inventory.BootFailure {
	if kind != condition.PoolUnhealthy || d.Boot == nil {
		return nil
	}
	return &inventory.BootFailure{Generation: d.Generation, Message: reason, Log: d.Boot.Log}
}
