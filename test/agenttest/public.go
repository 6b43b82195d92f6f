package agenttest

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"sync/atomic"
	"syscall"
)

// publicNetwork has the faults of a node's public network. All but isAPIBlocked drop packets silently.
type publicNetwork struct {
	isCut        atomic.Bool
	isAPICut     atomic.Bool
	isAPIBlocked atomic.Bool
	isFirewalled atomic.Bool
	isPoweredOff atomic.Bool
	pings        atomic.Int64
	// unreachable is a node to which this one cannot connect, or nil.
	unreachable atomic.Pointer[Node]
}

// CutPublic cuts or restores the node's public network, over which clients, other nodes' probes, DigitalOcean's API and webhooks go.
func (n *Node) CutPublic(isCut bool) { n.public.isCut.Store(isCut) }

// CutAPI cuts or restores only the node's route to DigitalOcean's API.
func (n *Node) CutAPI(isCut bool) { n.public.isAPICut.Store(isCut) }

// BlockAPI makes Cloudflare, in front of DigitalOcean's API, respond to this node with an HTML page, or ends that.
func (n *Node) BlockAPI(isBlocked bool) { n.public.isAPIBlocked.Store(isBlocked) }

// SetFirewalled closes or opens the node's public address to the other nodes. Clients still connect.
func (n *Node) SetFirewalled(isClosed bool) { n.public.isFirewalled.Store(isClosed) }

// CutDirection drops or passes this node's connections to the public address of one other node. Those in the opposite direction work.
func (n *Node) CutDirection(to *Node, isCut bool) {
	if !isCut {
		to = nil
	}
	n.public.unreachable.Store(to)
}

// Pings returns how many requests without a token have reached DigitalOcean from the node.
func (n *Node) Pings() int64 { return n.public.pings.Load() }

var errCutOff = errors.New("the node has no public network")

// drop waits as a caller does whose packets are dropped.
func drop(ctx context.Context) error {
	<-ctx.Done()
	return ctx.Err()
}

// outbound sends a node's requests to the internet.
type outbound struct {
	isDropped func() bool
	next      http.RoundTripper
}

func (o outbound) RoundTrip(r *http.Request) (*http.Response, error) {
	if !o.isDropped() {
		return o.next.RoundTrip(r)
	}
	if r.Body != nil {
		_ = r.Body.Close()
	}
	return nil, drop(r.Context())
}

// cloudflare stands between a node and DigitalOcean's API.
type cloudflare struct {
	isBlocked func() bool
	next      http.RoundTripper
}

func (c cloudflare) RoundTrip(r *http.Request) (*http.Response, error) {
	if !c.isBlocked() {
		return c.next.RoundTrip(r)
	}
	if r.Body != nil {
		_ = r.Body.Close()
	}
	return &http.Response{
		Request: r, StatusCode: http.StatusForbidden, Header: http.Header{"Content-Type": {"text/html"}},
		Body: io.NopCloser(strings.NewReader("<html>Sorry, you have been blocked</html>")),
	}, nil
}

func (p *publicNetwork) dropsPeers() bool {
	return p.isCut.Load() || p.isFirewalled.Load() || p.isPoweredOff.Load()
}

func (n *Node) lacksAPI() bool { return n.public.isCut.Load() || n.public.isAPICut.Load() }

// dialPublic connects this node to the public address of a node, or to the reserved IP.
func (n *Node) dialPublic(ctx context.Context, _, address string) (net.Conn, error) {
	to, err := netip.ParseAddrPort(address)
	if err != nil {
		return nil, err
	}
	target := n.cluster.nodeAt(to.Addr())
	switch {
	case target == nil, target == n.public.unreachable.Load(), n.public.isCut.Load(), target.public.dropsPeers():
		return nil, drop(ctx)
	case to.Port() != 80, !target.HAProxy.IsRunning():
		return nil, fmt.Errorf("dial %s: %w", address, syscall.ECONNREFUSED)
	}

	client, server := net.Pipe()
	go target.respond(server)
	return client, nil
}

// nodeAt returns the node that has a public address or the reserved IP, or nil.
func (c *Cluster) nodeAt(address netip.Addr) *Node {
	if address == c.ReservedIP {
		return c.Holder()
	}
	for _, n := range c.CurrentNodes() {
		if n.address == address {
			return n
		}
	}
	return nil
}

// respond sends the request on a connection, if one comes, to the pool "web".
func (n *Node) respond(conn net.Conn) {
	defer conn.Close()
	const bufferSize = 64
	request, err := http.ReadRequest(bufio.NewReaderSize(conn, bufferSize))
	if err != nil {
		return
	}
	_, err = n.HAProxy.get(n.machine, "web", request.URL.Path, false)
	status, _ := statusOf(err)
	_, _ = fmt.Fprintf(conn, "HTTP/1.1 %d %s\r\nContent-Length: 0\r\nConnection: close\r\n\r\n", status, http.StatusText(status))
}
