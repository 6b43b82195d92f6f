package release

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/internal/container/unit"
	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/inventory"
)

// maxListeners bounds the addresses in a message.
const maxListeners = 4

// strayListeners says where a droplet's application listens instead of its port, or returns "". This never fails a boot, because a slow
// application may open its port later.
func (in input) strayListeners(d *inventory.Droplet, o observation) string {
	port := in.containerOf(d).Port
	if in.pool.Worker || port == 0 || o.status.State != unit.Running {
		return ""
	}
	if in.elapsed(append(slices.Clone(o.exits), o.firstExit, o.notStarted)...) < startGrace { // it has only just started or restarted
		return ""
	}
	return describeListeners(o.status.Listeners, port)
}

// describeListeners says why none of the sockets gets the requests for a port, and how to fix that. It returns "" if one does, or if there
// are none.
func describeListeners(sockets []unit.Socket, port uint16) string {
	var reachable, loopback []netip.AddrPort
	for _, socket := range sockets {
		switch address := socket.Address(); {
		case address.Addr().IsLoopback():
			loopback = append(loopback, address)
		case address.IsValid():
			reachable = append(reachable, address)
		}
	}

	hasPort := func(address netip.AddrPort) bool { return address.Port() == port }
	bindFix := fmt.Sprintf("make the application listen on 0.0.0.0:%d", port)
	if slices.ContainsFunc(reachable, hasPort) {
		return ""
	}
	if i := slices.IndexFunc(loopback, hasPort); i >= 0 {
		if len(reachable) == 0 {
			return fmt.Sprintf("the container listens only on %s; %s", loopback[i], bindFix)
		}
		// The port may be on loopback on purpose, as that of an admin API is.
		return fmt.Sprintf("the container listens on %s, and has port %d only on %s; change template.container.port, "+
			"or, if port %d is meant to be public, %s", joinAddresses(reachable), port, loopback[i].Addr(), port, bindFix)
	}
	if len(reachable) > 0 {
		return fmt.Sprintf("the container listens on %s, not on port %d; change template.container.port, or %s",
			joinAddresses(reachable), port, bindFix)
	}
	if len(loopback) > 0 {
		return fmt.Sprintf("the container listens only on %s, not on port %d; %s", joinAddresses(loopback), port, bindFix)
	}
	return ""
}

func joinAddresses(addresses []netip.AddrPort) string {
	texts := lists.Set(lists.Map(addresses, netip.AddrPort.String))
	if len(texts) > maxListeners {
		texts = append(texts[:maxListeners], "others")
	}
	return strings.Join(texts, " and ")
}
