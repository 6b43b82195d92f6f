package uplink

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"net/url"
	"sync"
	"syscall"

	"github.com/doproxy/doproxy/inventory"
)

// probePeers returns inventory.Uplink.Peers. It is nil if the cluster has no traffic that it could move.
func (m *Monitor) probePeers(ctx context.Context, s *inventory.State) map[string]bool {
	if !hasMovableTraffic(s) {
		return nil
	}

	var mu sync.Mutex
	var probes sync.WaitGroup
	connects := map[string]bool{}
	for _, peer := range s.SortedNodes() {
		address := frontendAddress(peer, peer.PublicIPv4)
		if address == "" || peer.Name == m.o.Node {
			continue
		}
		probes.Go(func() {
			isReached := m.connects(ctx, address)
			mu.Lock()
			defer mu.Unlock()
			connects[peer.Name] = isReached
		})
	}
	probes.Wait()
	return connects
}

func hasMovableTraffic(s *inventory.State) bool {
	return s.Settings != nil && len(s.Settings.Ingress.ReservedIPs)+len(s.Settings.Ingress.DNS) > 0
}

// connects reports whether the machine at an address responds. A refused connection is a response.
func (m *Monitor) connects(ctx context.Context, address string) bool {
	conn, err := m.o.Dial(ctx, "tcp", address)
	if err != nil {
		return errors.Is(err, syscall.ECONNREFUSED) || errors.Is(err, syscall.ECONNRESET)
	}
	_ = conn.Close() // nothing was sent
	return true
}

// frontendAddress returns one of a node's addresses with the port of its first HTTP frontend, or "". A firewall leaves that port open for
// clients, and HAProxy passes an empty connection to no server there.
func frontendAddress(n *inventory.Node, host netip.Addr) string {
	if !host.IsValid() || len(n.HTTP) == 0 {
		return ""
	}
	frontend, err := url.Parse(n.HTTP[0])
	if err != nil || frontend.Port() == "" {
		return ""
	}
	return net.JoinHostPort(host.String(), frontend.Port())
}
