package incident

import (
	"bufio"
	"context"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"sync"
	"time"

	"github.com/doproxy/doproxy/internal/remote/peer"
	"github.com/doproxy/doproxy/inventory"
)

// siteTimeout bounds a connection to a public address, together with its request.
const siteTimeout = 3 * time.Second

// Site reaches the load balancers over the public network, as clients do.
type Site struct {
	Dial peer.Dialer
	// Port is one at which the load balancers accept clients. If it IsTLS, they get a connection and no request.
	Port  uint16
	IsTLS bool
}

// siteResponse is what a client gets at an address.
type siteResponse struct {
	err    error // why there was none
	status int   // zero if there was no request
}

func (r siteResponse) isGood() bool { return r.err == nil && r.status < http.StatusInternalServerError }

func (r siteResponse) isBetterThan(other siteResponse) bool {
	if other.err != nil {
		return r.err == nil
	}
	return r.isGood() && !other.isGood()
}

// probeAll probes addresses concurrently.
func probeAll(
	ctx context.Context, addresses []netip.Addr, probe func(context.Context, netip.Addr) siteResponse,
) map[netip.Addr]siteResponse {
	ctx, cancel := context.WithTimeout(ctx, siteTimeout)
	defer cancel()

	var mu sync.Mutex
	var probes sync.WaitGroup
	all := map[netip.Addr]siteResponse{}
	for _, address := range addresses {
		probes.Go(func() {
			response := probe(ctx, address)
			mu.Lock()
			defer mu.Unlock()
			all[address] = response
		})
	}
	probes.Wait()
	return all
}

func (s Site) dial(ctx context.Context, address netip.Addr) (net.Conn, error) {
	return s.Dial(ctx, "tcp", netip.AddrPortFrom(address, s.Port).String())
}

// connect opens a connection and closes it. No application sees that, so it can be repeated for long.
func (s Site) connect(ctx context.Context, address netip.Addr) siteResponse {
	conn, err := s.dial(ctx, address)
	if err == nil {
		_ = conn.Close()
	}
	return siteResponse{err: err}
}

// request sends GET / to an address.
func (s Site) request(ctx context.Context, address netip.Addr) siteResponse {
	if s.IsTLS {
		return s.connect(ctx, address)
	}
	conn, err := s.dial(ctx, address)
	if err != nil {
		return siteResponse{err: err}
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()

	const format = "GET / HTTP/1.1\r\nHost: %s\r\nUser-Agent: doproxy-probe\r\nConnection: close\r\n\r\n"
	if _, err := fmt.Fprintf(conn, format, netip.AddrPortFrom(address, s.Port)); err != nil {
		return siteResponse{err: err}
	}
	response, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		return siteResponse{err: err}
	}
	_ = conn.Close() // otherwise closing the body would read all of it
	_ = response.Body.Close()
	return siteResponse{status: response.StatusCode}
}

// publicAddresses returns the IPv4 addresses of those of the named members that have one.
func publicAddresses(st *inventory.State, names []string) (all []netip.Addr) {
	for _, name := range names {
		if m := st.Members.Get(name); m != nil && m.PublicIPv4.IsValid() {
			all = append(all, m.PublicIPv4)
		}
	}
	return all
}
