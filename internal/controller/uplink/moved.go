package uplink

import (
	"context"
	"net"
	"net/netip"
	"sync"

	"github.com/doproxy/doproxy/inventory"
)

// HasMoved reports whether a reserved IP accepts connections although the node that it was on accepts none. Only the node that it is
// moving to can explain that. A firewall that hides the address from this node gives false.
func (m *Monitor) HasMoved(ctx context.Context, s *inventory.State, address netip.Addr, from, to string) bool {
	previous := s.Members.Get(from)
	next := s.Nodes.Get(to)
	if previous == nil || next == nil {
		return false
	}
	atPrevious := frontendAddress(next, previous.PublicIPv4) // a node that is down reports no port
	if atPrevious == "" {
		return false
	}

	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	var isPreviousUp bool
	var probe sync.WaitGroup
	probe.Go(func() { isPreviousUp = accepts(ctx, m.o.Dial, atPrevious) })
	isServed := accepts(ctx, m.o.Dial, frontendAddress(next, address))
	probe.Wait()
	return isServed && !isPreviousUp
}

func accepts(ctx context.Context, dial func(context.Context, string, string) (net.Conn, error), address string) bool {
	conn, err := dial(ctx, "tcp", address)
	if err != nil {
		return false
	}
	_ = conn.Close() // nothing was sent
	return true
}
