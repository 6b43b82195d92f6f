package node

import (
	"fmt"

	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory"
)

// reportBusyPorts keeps a condition active while HAProxy runs without some ports; see haproxy.Status.BusyPorts.
func (r *Reporter) reportBusyPorts(ports string) {
	before, node := r.Conditions(sourceBusyPorts), r.o.Self.Name
	c := inventory.Condition{
		Key: string(condition.HAProxyPort), Type: condition.HAProxyPort, Node: node, Since: timing.StampNow(),
		Message: fmt.Sprintf("HAProxy on %s does not listen on %s: in use by another program", node, ports),
		Fix:     "stop that program (`ss -ltnp` names it), or choose another port; HAProxy binds the port once it is free",
	}
	switch {
	case ports == "" && len(before) > 0:
		r.SetConditions(sourceBusyPorts)
	case ports != "" && (len(before) == 0 || before[0].Message != c.Message):
		r.SetConditions(sourceBusyPorts, c)
		r.o.Journal.Record(inventory.Event{Type: c.Type, Node: node, Message: c.Message, Fix: c.Fix})
	}
}
