package uplink

import (
	"context"
	"errors"
	"net/netip"
	"os"
	"sync"
	"time"

	"github.com/doproxy/doproxy/inventory"
)

// ServesClients reports whether clients are served at a reserved IP that is moving between two nodes. It must accept connections, and
// those must not go to a previous holder that fails them. from may be empty. A firewall that hides the address from this node gives false.
func (m *Monitor) ServesClients(ctx context.Context, s *inventory.State, address netip.Addr, from, to string) bool {
	next := s.Nodes.Get(to)
	if next == nil {
		return false
	}
	previous := s.Members.Get(from)
	if previous == nil {
		previous = new(inventory.Member)
	}

	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	var isOpen, isPreviousOpen, hasPrivateNetwork bool
	var probes sync.WaitGroup
	probe := func(result *bool, host netip.Addr) {
		if target := frontendAddress(next, host); target != "" { // a node that is down reports no port
			probes.Go(func() { *result = m.staysOpen(ctx, target) })
		}
	}
	probe(&isOpen, address)
	probe(&isPreviousOpen, previous.PublicIPv4)
	probe(&hasPrivateNetwork, previous.PrivateIPv4)
	probes.Wait()

	if !isPreviousOpen {
		return isOpen
	}
	// Any other reason to leave a node that reports is a failure.
	isDrainedOrWithoutAgent := !previous.Drained.IsZero() || s.Nodes.Get(from) == nil
	return isOpen && isDrainedOrWithoutAgent && hasPrivateNetwork
}

// resetWithin is how long a connection must stay open.
const resetWithin = 250 * time.Millisecond

// staysOpen reports whether an address keeps a connection. A forwarder without a target may accept one, and then reset it.
func (m *Monitor) staysOpen(ctx context.Context, address string) bool {
	conn, err := m.o.Dial(ctx, "tcp", address)
	if err != nil {
		return false
	}
	defer conn.Close()

	if err := conn.SetReadDeadline(time.Now().Add(resetWithin)); err != nil {
		return false
	}
	_, err = conn.Read(make([]byte, 1))
	return errors.Is(err, os.ErrDeadlineExceeded)
}
