package node

import (
	"cmp"
	"maps"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/internal/model/routing"
	"github.com/doproxy/doproxy/internal/model/treatment"
	"github.com/doproxy/doproxy/inventory"
)

// lastResortPath is probed below a route if the load balancer responds to every other path that is known. A 404 counts as a success.
// The health path would not do: a release is probed only after it has passed that.
const lastResortPath = "doproxy-probe"

// probeRequest is a request that HAProxy would forward to a pool.
type probeRequest struct {
	// public is the URL that a client would use for it.
	public    *url.URL
	forwarded *http.Request
	// timeout is zero for the default.
	timeout time.Duration
}

// probedRoute is a route that leads to a pool. Its owner differs for the target of a split.
type probedRoute struct {
	routing.Rule
	owner *inventory.Pool
}

// chooseRequest returns a request for a pool. One that no route leads to yet, such as the future target of a split, is probed as if it
// were the only pool.
func (p Prober) chooseRequest(state *inventory.State, pool *inventory.Pool) (probeRequest, bool) {
	if probe, ok := p.findRequest(state, pool); ok {
		return probe, true
	}

	only := *pool
	only.Backend.TargetOnly = false
	alone := &inventory.State{Settings: state.Settings}
	alone.Pools.Set(only.Name, &only)
	return p.findRequest(alone, &only)
}

// findRequest returns the first of some usual requests that the load balancer would neither respond to nor deny.
func (p Prober) findRequest(state *inventory.State, pool *inventory.Pool) (probeRequest, bool) {
	site, routes := treatment.NewSite(treatment.Declared(state)), probedRoutes(state, pool)
	for _, pathsOf := range []func(probedRoute) []string{
		func(r probedRoute) []string { return []string{r.Example().Path} },
		func(r probedRoute) []string { return redirectedPaths(r.owner) },
		func(r probedRoute) []string { return []string{path.Join("/", r.Path, lastResortPath)} },
	} {
		for _, route := range routes {
			req := p.clientRequest(state, pool, route)
			if probe, ok := firstForwarded(site, req, pathsOf(route), pool.Name); ok {
				return probe, true
			}
		}
	}
	return probeRequest{}, false
}

// probedRoutes returns the routes that lead to a pool: its own before those of splits, and the most general first.
func probedRoutes(state *inventory.State, pool *inventory.Pool) (all []probedRoute) {
	add := func(owner *inventory.Pool) {
		rules := new(routing.PoolOf(&owner.PoolSpec)).Rules()
		slices.SortStableFunc(rules, func(a, b routing.Rule) int { return cmp.Or(len(a.Matcher)-len(b.Matcher), len(a.Path)-len(b.Path)) })
		for _, r := range rules {
			all = append(all, probedRoute{r, owner})
		}
	}

	add(pool)
	for _, name := range slices.Sorted(state.Pools.Keys()) {
		if other := state.Pools.Get(name); slices.Contains(other.SplitPools()[1:], pool.Name) {
			add(other)
		}
	}
	return all
}

// redirectedPaths returns where a pool's redirects of its root send clients on the same host.
func redirectedPaths(owner *inventory.Pool) (paths []string) {
	for _, r := range owner.Backend.Redirects {
		if to, err := url.Parse(r.To); err == nil && to.Host == "" && treatment.Prefix(r.Path) == "" {
			paths = append(paths, to.Path)
		}
	}
	return paths
}

// clientRequest returns what a client sends to a route.
func (p Prober) clientRequest(state *inventory.State, pool *inventory.Pool, route probedRoute) treatment.Request {
	req := route.Example()
	req.Host = probedHost(state, pool, route.Host)
	req.Method = cmp.Or(req.Method, http.MethodGet)
	header := http.Header{"User-Agent": {"doproxy-probe"}, "Accept": {"*/*"}}
	maps.Copy(header, req.Header)
	req.Header = header

	hasHTTPS := state.Settings != nil && state.Settings.Ingress.HTTPS != nil
	hasCertificate := slices.ContainsFunc(p.Base.Binds, func(b haproxy.Bind) bool { return b.Certificate != "" })
	return treatment.Request{Request: req, IsTLS: hasHTTPS || hasCertificate || route.owner.Backend.HTTPSOnly}
}

// probedHost returns a name for a route's host. A route for any host gets a name that the cluster serves, if there is one.
func probedHost(state *inventory.State, pool *inventory.Pool, host string) string {
	if host != "" {
		return strings.Replace(host, "*", "www", 1)
	}
	if pool.Backend.HealthHost != "" {
		return pool.Backend.HealthHost
	}

	routes := routing.Routes(routing.PoolsOf(state.Pools))
	for _, name := range state.SiteNames() {
		if !slices.ContainsFunc(routes, func(r routing.Route) bool { return r.Host == name && r.Path == "" }) {
			return strings.Replace(name, "*", "www", 1)
		}
	}
	return haproxy.HealthCheckHost(&pool.Backend)
}

// firstForwarded tries a request with some decoded paths, of which it skips empty ones. The request's host may have a port.
func firstForwarded(site *treatment.Site, req treatment.Request, paths []string, pool string) (probeRequest, bool) {
	public := &url.URL{Scheme: req.Scheme(), Host: req.Host}
	req.Host = public.Hostname()
	for _, candidate := range paths {
		public.Path, _, _ = strings.Cut(candidate, "?")
		if public.Path == "" {
			continue
		}
		req.Path = public.EscapedPath()

		outcomes := site.Treat(req).Outcomes
		i := slices.IndexFunc(outcomes, func(o treatment.Outcome) bool { return o.Response == nil && o.Pool.Name == pool })
		if i >= 0 {
			return probeRequest{public, forward(&req, public.Host, &outcomes[i]), outcomes[i].Timeout.Value}, true
		}
	}
	return probeRequest{}, false
}

// forward returns the request that a droplet gets. It is a GET request even for a route of other methods, which might change data.
func forward(req *treatment.Request, host string, o *treatment.Outcome) *http.Request {
	decoded, _ := url.PathUnescape(o.ForwardedPath)
	header := o.RequestHeaders.Apply(req.Header, 0)
	return &http.Request{
		Method: http.MethodGet, URL: &url.URL{Scheme: "http", Host: host, Path: decoded, RawPath: o.ForwardedPath, RawQuery: req.Query},
		Header: header, Host: header.Get("Host"),
	}
}
