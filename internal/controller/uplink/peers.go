package uplink

import (
	"context"
	"errors"
	"net"
	"net/url"
	"sync"
	"syscall"

	"github.com/doproxy/doproxy/inventory"
)

// probePeers returns inventory.Uplink.Peers. It is nil if the cluster has no traffic that it could move.
func (m *Monitor) probePeers(ctx context.Context, s *inventory.State) map[string]bool {
	if s.Settings == nil || len(s.Settings.Ingress.ReservedIPs)+len(s.Settings.Ingress.DNS) == 0 {
		return nil
	}

	var mu sync.Mutex
	var probes sync.WaitGroup
	connects := map[string]bool{}
	for _, peer := range s.SortedNodes() {
		address := publicAddress(peer)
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

// connects reports whether the machine at an address responds. A refused connection is a response.
func (m *Monitor) connects(ctx context.Context, address string) bool {
	conn, err := m.o.Dial(ctx, "tcp", address)
	if err != nil {
		return errors.Is(err, syscall.ECONNREFUSED) || errors.Is(err, syscall.ECONNRESET)
	}
	_ = conn.Close() // nothing was sent
	return true
}

// publicAddress returns a node's public IPv4 address with the port of its first HTTP frontend, or "". A firewall leaves that port open for
// clients, and HAProxy passes an empty connection to no server there.
func publicAddress(n *inventory.Node) string {
	if !n.PublicIPv4.IsValid() || len(n.HTTP) == 0 {
		return ""
	}
	frontend, err := url.Parse(n.HTTP[0])
	if err != nil || frontend.Port() == "" {
		return ""
	}
	return net.JoinHostPort(n.PublicIPv4.String(), frontend.Port())
}
