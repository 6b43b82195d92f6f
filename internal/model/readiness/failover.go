package readiness

import (
	"time"

	"github.com/doproxy/doproxy/inventory"
)

// externalFailoverTime covers a reload of HAProxy, and the two failed checks after which the manual's keepalived gives up its address.
const externalFailoverTime = 5 * time.Second

// ExternalFailover returns why keepalived may still send clients to a drained node, or "". next is when that changes by itself, if
// ever. node is nil if it is unresponsive.
func ExternalFailover(m *inventory.Member, node *inventory.Node, now time.Time) (why string, next time.Time) {
	switch moved := m.Drained.Add(externalFailoverTime); {
	case !m.NoCloud && m.Droplet != 0: // keepalived does not work on droplets
	case now.Before(moved):
		return "keepalived, if it is used, may still be moving its address", moved
	case m.NoCloud && node != nil && node.HAProxy == "running" && node.Error != "" && len(node.RejectedItems) == 0:
		why = "keepalived may not see the drain, because HAProxy keeps its previous configuration: " + node.Error
	}
	return why, next
}
