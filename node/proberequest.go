package node

import (
	"cmp"
	"maps"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strings"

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
	// public is the URL that a client would use for it, and client is what that client sends.
	public  *url.URL
	client  treatment.Request
	outcome *treatment.Outcome
}

// firstRequest is the request with which a probe begins.
type firstRequest struct {
	probeRequest
	// state has the pools among which it was routed, and owner is the one with its route.
	state *inventory.State
	owner *inventory.Pool
}

// probedRoute is a route that leads to a pool. Its owner differs for the target of a split.
type probedRoute struct {
	routing.Rule
	owner *inventory.Pool
}

// chooseRequest returns a request for a pool. One that no route leads to yet, such as the future target of a split, is probed as if it
// were the only pool.
func (p Prober) chooseRequest(state *inventory.State, pool *inventory.Pool) (firstRequest, bool) {
	if probe, ok := p.findRequest(state, pool); ok {
		return probe, true
	}

	return p.findRequest(isolate(state, pool))
}

// isolate returns a state with only a copy of one pool, which gets requests even if the pool is only a target.
func isolate(state *inventory.State, pool *inventory.Pool) (*inventory.State, *inventory.Pool) {
	only := *pool
	only.Backend.TargetOnly = false
	alone := &inventory.State{Settings: state.Settings}
	alone.Pools.Set(only.Name, &only)
	return alone, &only
}

// findRequest returns the first of some usual requests that the load balancer would neither respond to nor deny.
func (p Prober) findRequest(state *inventory.State, pool *inventory.Pool) (firstRequest, bool) {
	routes := probedRoutes(state, pool)
	for _, pathsOf := range []func(probedRoute) []string{
		func(r probedRoute) []string { return []string{r.Example().Path} },
		func(r probedRoute) []string { return redirectedPaths(r.owner) },
		func(r probedRoute) []string { return []string{path.Join("/", r.Path, lastResortPath)} },
	} {
		for _, route := range routes {
			req := p.clientRequest(state, pool, route)
			if probe, ok := firstForwarded(state, req, pathsOf(route), pool.Name); ok {
				return firstRequest{probe, state, route.owner}, true
			}
		}
	}
	return firstRequest{}, false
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

	var splitting []string
	for name, other := range state.Pools.All() {
		if slices.ContainsFunc(other.Backend.Split, func(t inventory.SplitTarget) bool { return t.Pool == pool.Name }) {
			splitting = append(splitting, name)
		}
	}
	slices.Sort(splitting)

	add(pool)
	for _, name := range splitting {
		add(state.Pools.Get(name))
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

	if name := unclaimedName(state); name != "" {
		return strings.Replace(name, "*", "www", 1)
	}
	return haproxy.HealthCheckHost(&pool.Backend)
}

// unclaimedName returns the first name that the cluster serves and that no pool claims as a whole, or "".
func unclaimedName(state *inventory.State) string {
	names := state.SiteNames()
	if len(names) == 0 {
		return ""
	}

	isClaimed := map[string]bool{}
	for _, r := range routing.Routes(routing.PoolsOf(state.Pools)) {
		if r.Path == "" {
			isClaimed[r.Host] = true
		}
	}
	return cmp.Or(slices.DeleteFunc(names, func(name string) bool { return isClaimed[name] })...)
}

// firstForwarded tries a request with some decoded paths, of which it skips empty ones. The request's host may have a port.
func firstForwarded(state *inventory.State, req treatment.Request, paths []string, pool string) (probeRequest, bool) {
	public := &url.URL{Scheme: req.Scheme(), Host: req.Host, RawQuery: req.Query}
	req.Host = public.Hostname()
	site := treatment.DeclaredSiteOf(state, req.Host)
	for _, candidate := range paths {
		public.Path, _, _ = strings.Cut(candidate, "?")
		if public.Path == "" {
			continue
		}
		req.Path = public.EscapedPath()

		if outcome := outcomeIn(pool, site, req); outcome != nil && outcome.Response == nil {
			return probeRequest{public, req, outcome}, true
		}
	}
	return probeRequest{}, false
}

// outcomeIn returns what happens to a request that is assigned to a pool, or nil if it never is.
func outcomeIn(pool string, site *treatment.Site, req treatment.Request) *treatment.Outcome {
	outcomes := site.Treat(req).Outcomes
	for i := range outcomes {
		if o := &outcomes[i]; o.Pool != nil && o.Pool.Name == pool {
			return o
		}
	}
	return nil
}

// forwarded returns the request that a droplet gets. It is a GET request even for a route of other methods, which might change data.
func (r *probeRequest) forwarded() *http.Request {
	escaped := r.outcome.ForwardedPath
	decoded, _ := url.PathUnescape(escaped)
	header := r.outcome.RequestHeaders.Apply(r.client.Header, 0)
	return &http.Request{
		Method: http.MethodGet, URL: &url.URL{Scheme: "http", Host: r.public.Host, Path: decoded, RawPath: escaped, RawQuery: r.client.Query},
		Header: header, Host: header.Get("Host"),
	}
}
