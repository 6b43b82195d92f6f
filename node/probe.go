package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/internal/model/routing"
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
}

// Probe sends one GET request, and returns its failure, if any: 5xx, a redirect loop, a failed connection, a cut-off response, or silence
// for as long as HAProxy would wait. Nothing is known about a TCP pool or a pool in maintenance, or if ctx ends first.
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
	request, public := p.newRequest(state, pool)
	err := p.send(request.WithContext(ctx), netip.AddrPortFrom(s.Address, s.Port), new(b.For(s)))
	if err == nil || ctx.Err() != nil {
		return err == nil, nil
	}
	return true, fmt.Errorf("GET %s: %.200w", public, err)
}

// newRequest returns the request for a droplet, and the URL that a client would use for it.
func (p Prober) newRequest(state *inventory.State, pool *inventory.Pool) (*http.Request, *url.URL) {
	owner, rule := probedRoute(state, pool)
	host := cmp.Or(strings.Replace(rule.Host, "*", "www", 1), haproxy.HealthCheckHost(&pool.Backend))
	example := rule.Example()
	public := &url.URL{Scheme: "http", Host: host, Path: example.Path}
	hasHTTPS := state.Settings != nil && state.Settings.Ingress.HTTPS != nil
	if hasHTTPS || owner.Backend.HTTPSOnly || slices.ContainsFunc(p.Base.Binds, func(b haproxy.Bind) bool { return b.Certificate != "" }) {
		public.Scheme = "https"
	}
	request := &http.Request{
		Method: http.MethodGet, URL: &url.URL{Scheme: "http", Host: host, Path: public.Path, RawQuery: example.Query},
		Header: http.Header{"User-Agent": {"doproxy-probe"}, "Accept": {"*/*"}, "X-Forwarded-Proto": {public.Scheme}},
	}
	maps.Copy(request.Header, example.Header)
	if rule.Entry >= 0 {
		if r := &owner.Backend.Routes[rule.Entry]; r.StripPrefix || r.ReplacePrefix != "" {
			request.URL.Path = cmp.Or(r.ReplacePrefix, "/")
			request.Header.Set("X-Forwarded-Prefix", public.EscapedPath())
		}
	}
	request.Header.Set("X-Forwarded-For", "192.0.2.1") // reserved for documentation, so no application trusts it
	if name := owner.Backend.RequestID; name != "" {
		request.Header.Set(name, "00000000-0000-4000-8000-000000000000")
	}
	for name, value := range pool.Backend.RequestHeaders {
		if request.Header.Del(name); value != "" {
			request.Header.Set(name, value)
		}
	}
	request.Host = request.Header.Get("Host")
	return request, public
}

// probedRoute returns the most general route that leads to a pool, and its owner, which differs for the target of a split.
// A route for any host gets a name that the cluster serves, if there is one.
func probedRoute(state *inventory.State, pool *inventory.Pool) (*inventory.Pool, routing.Rule) {
	owner := pool
	for _, name := range slices.Sorted(state.Pools.Keys()) {
		if other := state.Pools.Get(name); owner.Backend.TargetOnly && slices.Contains(other.SplitPools(), pool.Name) {
			owner = other
		}
	}
	rules := slices.DeleteFunc(new(routing.PoolOf(&owner.PoolSpec)).Rules(), func(r routing.Rule) bool {
		return owner != pool && !owner.Backend.Splits(r.Entry)
	})
	rule := routing.Rule{Entry: -1}
	if len(rules) > 0 {
		rule = slices.MinFunc(rules, func(a, b routing.Rule) int {
			return cmp.Or(len(a.Matcher)-len(b.Matcher), len(a.Path)-len(b.Path))
		})
	}
	if rule.Host == "" && pool.Backend.HealthHost == "" {
		routes := routing.Routes(routing.PoolsOf(state.Pools))
		for _, name := range state.SiteNames() {
			if !slices.ContainsFunc(routes, func(r routing.Route) bool { return r.Host == name && r.Path == "" }) {
				rule.Host = name
				break
			}
		}
	}
	return owner, rule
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
	if isRedirectLoop(request, response) {
		return fmt.Errorf("status %d, a redirect to the same URL: does the application trust X-Forwarded-Proto?", response.StatusCode)
	}
	if strings.HasPrefix(response.Header.Get("Content-Type"), "text/event-stream") { // it may be idle
		return nil
	}
	body, buffer := io.LimitReader(response.Body, maxProbeBody), make([]byte, 32<<10)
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
