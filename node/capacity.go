package node

import (
	"fmt"

	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory"
)

// reportCapacity records connections that were cut since the last status, and keeps a condition active while HAProxy is overloaded.
func (r *Reporter) reportCapacity(s haproxy.Status) {
	before, node := r.current().status, r.o.Self.Name
	if cut := s.CutConnections - before.CutConnections; cut > 0 {
		r.o.Journal.Record(inventory.Event{
			Type: condition.HAProxyConnectionsCut, Node: node,
			Message: fmt.Sprintf("HAProxy on %s has too many old workers, and cut %d of their connections to free memory", node, cut),
			Fix:     "reload less often, use larger load balancers, or raise haproxy.max_old_workers",
		})
	}
	switch {
	case s.IsOverloaded && !before.IsOverloaded:
		c := inventory.Condition{
			Key: string(condition.HAProxyOverloaded), Type: condition.HAProxyOverloaded, Node: node, Since: timing.StampNow(),
			Message: fmt.Sprintf("HAProxy on %s is at its connection limit: new connections wait or time out", node),
			Fix:     "use larger load balancers, or raise haproxy.maxconn (or a frontend's own maxconn) if the node has free memory",
		}
		r.SetConditions(sourceCapacity, c)
		r.o.Journal.Record(inventory.Event{Type: c.Type, Node: node, Message: c.Message, Fix: c.Fix})
	case !s.IsOverloaded && before.IsOverloaded:
		r.SetConditions(sourceCapacity)
	}
}
