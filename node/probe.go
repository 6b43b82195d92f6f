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
)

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

// Probe sends one GET request, and returns its failure, if any: 5xx, a redirect loop, a failed connection, a cut-off response, or silence
// for as long as HAProxy would wait. Nothing is known about a TCP pool, a pool in maintenance or one whose rules let no request
// pass, or if ctx ends first.
func (p Prober) Probe(ctx context.Context, state *inventory.State, d *inventory.Droplet) (isKnown bool, failure error) {
	pool := state.Pools.Get(d.Pool)
	if pool == nil || pool.Backend.TCPPort != 0 || pool.Backend.Maintenance != nil && pool.Backend.Maintenance.Enabled {
		return false, nil
	}
	var only inventory.State
	only.Pools.Set(pool.Name, pool)
	only.Droplets.Set(d.Name, d)
	b := haproxy.Wanted(haproxy.Config{Region: regionOf(p.Base, state, p.Node)}, only.Pools, only.Droplets).Backends[0]
	if len(b.Servers) == 0 {
		return false, nil
	}
	s := &b.Servers[0]
	probe, ok := p.chooseRequest(state, pool)
	if !ok {
		return false, nil
	}
	backend := b.For(s)
	backend.TimeoutServer = cmp.Or(probe.timeout, backend.TimeoutServer)
	err := p.send(probe.forwarded.WithContext(ctx), netip.AddrPortFrom(s.Address, s.Port), &backend)
	if err == nil || ctx.Err() != nil {
		return err == nil, nil
	}
	return true, fmt.Errorf("GET %s: %.200w", probe.public, err)
}

// isRedirectLoop reports whether a response sends the client to the URL that it has requested. With a cookie, the next response may differ.
func isRedirectLoop(request *http.Request, response *http.Response) bool {
	requested := *request.URL
	requested.Scheme = request.Header.Get("X-Forwarded-Proto")
	requested.Host = cmp.Or(request.Host, requested.Host)
	location := response.Header.Get("Location")
	target, err := requested.Parse(location)
	isRedirect := response.StatusCode/100 == 3 && location != "" && err == nil
	isRewritten := request.Header.Get("X-Forwarded-Prefix") != ""
	return isRedirect && !isRewritten && target.String() == requested.String() && len(response.Cookies()) == 0
}

func (p Prober) send(request *http.Request, address netip.AddrPort, b *haproxy.Backend) error {
	if p.Dial == nil {
		p.Dial = new(net.Dialer).DialContext
	}
	ctx, cancel := context.WithCancel(request.Context())
	defer cancel()
	timeout := min(cmp.Or(b.TimeoutServer, p.Base.Timeouts.WithDefaults().Server), verdict.MaxProbeSilence)
	silence := time.AfterFunc(timeout, cancel)
	defer silence.Stop()
	conn, err := p.Dial(ctx, "tcp", address.String())
	if err != nil {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	if header := localProxyHeaders[b.Options.ProxyProtocol]; header != "" {
		if _, err := io.WriteString(conn, header); err != nil {
			return err
		}
	}
	transport, err := transportOver(ctx, conn, b.TLS, b.HTTP2)
	if err != nil {
		return err
	}
	response, err := transport.RoundTrip(request.WithContext(ctx))
	if err != nil {
		if ctx.Err() != nil {
			return fmt.Errorf("no response within %s", timeout)
		}
		return err
	}
	defer response.Body.Close()
	if response.StatusCode >= http.StatusInternalServerError {
		return fmt.Errorf("status %d", response.StatusCode)
	}
	if response.StatusCode >= http.StatusBadRequest && p.ReportsClientErrors {
		return verdict.ClientError(response.StatusCode)
	}
	if isRedirectLoop(request, response) {
		return fmt.Errorf("status %d, a redirect to the same URL: does the application trust X-Forwarded-Proto?", response.StatusCode)
	}
	if strings.HasPrefix(response.Header.Get("Content-Type"), "text/event-stream") { // it may be idle
		return nil
	}
	return readProbeBody(ctx, io.LimitReader(response.Body, maxProbeBody), silence, timeout)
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
