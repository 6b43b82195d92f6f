package lifecycle

import (
	"github.com/doproxy/doproxy/fleet/internal/draft"
	"github.com/doproxy/doproxy/fleet/internal/event"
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
		pr.removeBooting(m, inventory.ReasonUnhealthy, "unable to start: "+m.Boot.Message)
		pr.addFailure(m.Name+" was "+m.Reason, event.PoolUnhealthy, m.Droplet)
	default:
		return false
	}
	return true
}

// bootFailure returns the explanation of a container droplet's failed boot, or nil for any other failure.
func bootFailure(reason string, kind inventory.EventType, d *inventory.Droplet) *inventory.BootFailure {
	if kind != event.PoolUnhealthy || d.Boot == nil {
		return nil
	}
	return &inventory.BootFailure{Generation: d.Generation, Message: reason, Log: d.Boot.Log}
}
