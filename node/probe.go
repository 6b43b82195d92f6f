package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"time"

	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/internal/model/verdict"
	"github.com/doproxy/doproxy/inventory"
)

const (
	// maxProbeStream is how long a response that keeps arriving is read.
	maxProbeStream = 5 * time.Second
	// maxProbeBody is how much of a response is read to see whether it is cut off.
	maxProbeBody = 1 << 20
	// maxRequestTime is the longest that one request takes: silence before its response, a stream, and silence again.
	maxRequestTime = 2*verdict.MaxProbeSilence + maxProbeStream
)

// errNoResponse is the failure of a request that timed out before its response began.
var errNoResponse = errors.New("no response")

// localProxyHeaders are the PROXY protocol headers of a connection that has no client behind it, by version.
var localProxyHeaders = map[string]string{"v1": "PROXY UNKNOWN\r\n", "v2": "\r\n\r\n\x00\r\nQUIT\n\x20\x00\x00\x00"}

// Prober sends droplets the request that HAProxy would forward for their pool's route. It connects directly, so that it can choose the
// droplet, works with any HAProxy template, and is not counted as load.
type Prober struct {
	Node string
	Base haproxy.Config // only Region, Binds and Timeouts are used
	// Dial may be nil, in which case the network is used.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
	// ReportsClientErrors makes a 4xx response a failure too, for a caller that compares it with another response.
	ReportsClientErrors bool
}

// Probe sends a GET request, and returns its failure, if any: 5xx, a redirect loop, a failed connection, a cut-off response, or silence
// for as long as HAProxy would wait. Nothing is known about a TCP pool or one whose rules let no request pass, or if ctx ends first.
//
// It follows a few redirects, one after the other and always on the same droplet: only to the host that it requested or one that the pool
// lists by name, and only if HAProxy would forward that URL to the pool. A redirect that it does not follow is a success.
//
// If the pool has rollout.checks, it requests those instead, one after the other, and its failure is a verdict.ChecksError. Only those run
// during maintenance, when the application may be down on purpose.
func (p Prober) Probe(ctx context.Context, state *inventory.State, d *inventory.Droplet) (isKnown bool, failure error) {
	pool := state.Pools.Get(d.Pool)
	if pool == nil || pool.Backend.TCPPort != 0 {
		return false, nil
	}
	address, backend, isReachable := p.serverOf(state, pool, d)
	if !isReachable {
		return false, nil
	}

	if len(pool.RolloutChecks()) > 0 {
		return p.runChecks(ctx, state, pool, address, &backend)
	}
	first, ok := p.chooseRequest(state, pool)
	if !ok || pool.IsInMaintenance() {
		return false, nil
	}
	err := p.visit(ctx, newRedirectChain(&first, pool, p.Base.Binds), address, &backend)
	if err != nil && ctx.Err() != nil {
		return false, nil
	}
	return true, err
}

// serverOf returns where and how this node's HAProxy reaches a droplet.
func (p Prober) serverOf(state *inventory.State, pool *inventory.Pool, d *inventory.Droplet) (netip.AddrPort, haproxy.Backend, bool) {
	var only inventory.State
	only.Pools.Set(pool.Name, pool)
	only.Droplets.Set(d.Name, d)
	b := haproxy.Wanted(haproxy.Config{Region: regionOf(p.Base, state, p.Node)}, only.Pools, only.Droplets).Backends[0]
	if len(b.Servers) == 0 {
		return netip.AddrPort{}, haproxy.Backend{}, false
	}
	s := &b.Servers[0]
	return netip.AddrPortFrom(s.Address, s.Port), b.For(s), true
}

// judgeStatus returns the failure that a status means for a page that doproxy chose.
func (p Prober) judgeStatus(status int) error {
	switch {
	case status >= http.StatusInternalServerError:
		return fmt.Errorf("status %d", status)
	case status >= http.StatusBadRequest && p.ReportsClientErrors:
		return verdict.ClientError(status)
	}
	return nil
}

// visit sends the requests of a chain to one address. It follows no redirect whose request could end after verdict.MaxProbeTime.
func (p Prober) visit(ctx context.Context, chain *redirectChain, address netip.AddrPort, b *haproxy.Backend) error {
	began := time.Now()
	first := &chain.first.probeRequest
	for request := first; ; {
		var next *probeRequest
		response, err := p.send(ctx, request, address, b, p.judgeStatus)
		if err == nil {
			next, err = chain.next(request, response)
		}
		if err != nil {
			return fmt.Errorf("GET %s: %.300w", describeRequest(request, first), err)
		}

		hasTime := time.Since(began)+maxRequestTime < verdict.MaxProbeTime
		if next == nil || !hasTime {
			return nil
		}
		request = next
	}
}

// describeRequest names a request's URL, and the first one if that differs.
func describeRequest(request, first *probeRequest) string {
	failed := describeURL(request.public)
	if origin := describeURL(first.public); origin != failed {
		return failed + " (redirected from " + origin + ")"
	}
	return failed
}

// probeResponse is what decides whether another request follows.
type probeResponse struct {
	status int
	header http.Header
}

// send makes one request on a connection of its own, and reads its response unless judge rejects the status.
func (p Prober) send(ctx context.Context, request *probeRequest, address netip.AddrPort, b *haproxy.Backend, judge func(status int) error,
) (*probeResponse, error) {
	if p.Dial == nil {
		p.Dial = new(net.Dialer).DialContext
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	timeout := min(cmp.Or(request.outcome.Timeout.Value, b.TimeoutServer, p.Base.Timeouts.WithDefaults().Server), verdict.MaxProbeSilence)
	silence := time.AfterFunc(timeout, cancel)
	defer silence.Stop()
	explain := func(err error) error {
		if ctx.Err() != nil {
			return fmt.Errorf("%w within %s", errNoResponse, timeout)
		}
		return err
	}

	conn, err := p.Dial(ctx, "tcp", address.String())
	if err != nil {
		return nil, explain(err)
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	if header := localProxyHeaders[b.Options.ProxyProtocol]; header != "" {
		if _, err := io.WriteString(conn, header); err != nil {
			return nil, explain(err)
		}
	}
	transport, err := transportOver(ctx, conn, b.TLS, b.HTTP2)
	if err != nil {
		return nil, explain(err)
	}
	response, err := transport.RoundTrip(request.forwarded().WithContext(ctx))
	if err != nil {
		return nil, explain(err)
	}
	defer response.Body.Close()
	if err := judge(response.StatusCode); err != nil {
		return nil, err
	}

	head := &probeResponse{response.StatusCode, response.Header}
	if strings.HasPrefix(response.Header.Get("Content-Type"), "text/event-stream") { // it may be idle
		return head, nil
	}
	return head, readProbeBody(ctx, io.LimitReader(response.Body, maxProbeBody), silence, timeout)
}

// readProbeBody returns an error if a response is cut off or stalls. silence ends ctx, and each read postpones it by timeout.
func readProbeBody(ctx context.Context, body io.Reader, silence *time.Timer, timeout time.Duration) error {
	buffer := make([]byte, 32<<10)
	for began := time.Now(); time.Since(began) < maxProbeStream; {
		silence.Reset(timeout)
		switch _, err := body.Read(buffer); {
		case ctx.Err() != nil:
			return fmt.Errorf("%w for %s", verdict.ErrStalled, timeout)
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
			return errors.New("the response was cut off")
		}
	}
	return nil
}
