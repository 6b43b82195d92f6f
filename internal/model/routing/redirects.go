package routing

import (
	"cmp"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/inventory"
)

var firstSegment = regexp.MustCompile(`^/+[^/]+`)

// Location returns the target of a redirect for a path and a query, as the client sent them.
func Location(r *inventory.Redirect, path, query string) string {
	if !r.KeepPath {
		return r.To
	}
	if query != "" {
		query = "?" + query
	}
	if r.Exact {
		return r.To + query
	}
	path = cutSegments(path, strings.Count(strings.TrimSuffix(inventory.CanonicalPath(r.Path), "/"), "/"))
	base := strings.TrimRight(r.To, "/")
	if base == "" {
		base, path = "/", strings.TrimLeft(path, `/\`)
	}
	return base + path + query
}

// maxRedirects is how many redirects browsers follow.
const maxRedirects = 20

// Hop is a request that the load balancer redirects.
type Hop struct {
	Request
	Pool string
	// Redirect is the index in backend.redirects, or -1 for redirect_hosts.
	Redirect int
}

// Loop is a series of redirects that returns to its first request, or grows until browsers give up.
type Loop struct {
	Hops []Hop
	// IsCertain is false if a client may leave the loop: a target's host may be served elsewhere, because no pool names it, or a header
	// may select another route.
	IsCertain bool
}

// RedirectLoops follows the redirects of all pools through the declared routes. It returns a loop for each redirect that is part of one,
// beginning with that redirect.
func RedirectLoops(stored inventory.Pools) (loops []Loop) {
	var pools []Pool
	hasRedirects := false
	for _, name := range slices.Sorted(stored.Keys()) {
		p := stored.Get(name)
		pools, hasRedirects = append(pools, PoolOf(&p.PoolSpec)), hasRedirects || len(p.Backend.Redirects)+len(p.Backend.RedirectHosts) > 0
	}
	if !hasRedirects {
		return nil
	}
	f := follower{NewRouter(pools), stored, map[string]bool{}}
	for s := range f.router.declared {
		f.isNamed[s.host] = true
	}
	for _, start := range f.starts() {
		loop := f.follow(start)
		for i, hop := range loop.Hops {
			next := Loop{slices.Concat(loop.Hops[i:], loop.Hops[:i]), loop.IsCertain}
			if !slices.ContainsFunc(loops, func(l Loop) bool { return l.Hops[0].Pool == hop.Pool && l.Hops[0].Redirect == hop.Redirect }) {
				loops = append(loops, next)
			}
		}
	}
	return loops
}

// follower is a client that follows redirects.
type follower struct {
	router  *Router
	pools   inventory.Pools
	isNamed map[string]bool // hosts
}

// starts returns a request for each kind that routes and redirects tell apart.
func (f *follower) starts() (all []Request) {
	for i := range f.router.pools {
		p := &f.router.pools[i]
		redirects := f.pools.Get(p.Name).Backend.Redirects
		if len(redirects)+len(p.RedirectHosts) == 0 {
			continue
		}
		for _, rule := range p.Rules() {
			if len(redirects) > 0 || p.redirects(rule.Host) {
				all = append(all, rule.Example())
			}
			for _, r := range redirects {
				m := rule.Match
				if host := inventory.CanonicalHost(r.Host); host != "" && m.CoversHost(host) {
					m.Host = host
				}
				if path := inventory.ExactPath(r.Path); strings.HasPrefix(path, m.Path+"/") {
					m.Path = path
				}
				if m != rule.Match {
					all = append(all, m.Example())
				}
			}
		}
	}
	return all
}

// follow returns the loop that a request ends in. It has no hops if there is none.
func (f *follower) follow(req Request) Loop {
	var hops []Hop
	lastDoubt := -1
	req.Method = http.MethodGet
	for len(hops) <= maxRedirects {
		if i := slices.IndexFunc(hops, func(h Hop) bool { return h.Host == req.Host && h.Path == req.Path && h.Query == req.Query }); i >= 0 {
			return Loop{hops[i:], lastDoubt < i}
		}
		hop, location := f.respond(req)
		u, err := url.Parse(location)
		if location == "" || err != nil || !slices.Contains([]string{"", "80", "443"}, u.Port()) {
			return Loop{}
		}
		host := inventory.CanonicalHost(u.Hostname())
		if host != "" && !f.isNamed[host] || f.dependsOnHeaders(&req) {
			lastDoubt = len(hops)
		}
		hops = append(hops, hop)
		req.Host, req.Path, req.Query = cmp.Or(host, req.Host), cmp.Or(u.EscapedPath(), "/"), u.RawQuery
	}
	return Loop{hops, lastDoubt < 0}
}

// respond returns where the load balancer redirects a request. location is empty if it does not.
func (f *follower) respond(req Request) (hop Hop, location string) {
	d := f.router.Resolve(req)
	if d.RedirectHost != "" {
		return Hop{req, d.Pool, -1}, "//" + d.RedirectHost + req.Path + "?" + req.Query
	}
	if p := f.pools.Get(d.Pool); p != nil {
		for i := range p.Backend.Redirects {
			if r := &p.Backend.Redirects[i]; r.Matches(d.Host, d.Path) {
				return Hop{req, d.Pool, i}, Location(r, req.Path, req.Query)
			}
		}
	}
	return Hop{}, ""
}

func (f *follower) dependsOnHeaders(req *Request) bool {
	steps, _ := f.router.declared.stepsOf(scope{req.Host, strings.TrimSuffix(inventory.CanonicalPath(req.Path), "/")})
	return slices.ContainsFunc(steps, func(s Step) bool { return countTerms(s.Matcher, inventory.HeaderTerm, inventory.ContainsTerm) > 0 })
}

// cutSegments removes leading segments from a path as sent. One that has too few, because it escapes a slash, stays whole.
func cutSegments(path string, count int) string {
	rest := path
	for range count {
		if !firstSegment.MatchString(rest) {
			return path
		}
		rest = firstSegment.ReplaceAllString(rest, "")
	}
	return rest
}
