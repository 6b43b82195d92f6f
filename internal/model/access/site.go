// Package access finds the URLs that a change makes public, and the protection that does less than it appears to.
package access

import (
	"cmp"
	"net/url"
	"slices"

	"github.com/doproxy/doproxy/internal/model/routing"
	"github.com/doproxy/doproxy/internal/model/treatment"
	"github.com/doproxy/doproxy/inventory"
)

// site answers which strangers can send a request to an application.
type site struct {
	*treatment.Site
	pools inventory.Pools
	// routed tell apart the requests whose protection can differ.
	routed         []routing.Pool
	choosesAddress bool
	known          map[requestKind]arrival
}

// requestKind has what the protection of a request without headers and query depends on. A pool may have thousands of hosts.
type requestKind struct {
	pool, method, path string
	entry              int
	host               string // empty unless a rule names one
}

type arrival struct {
	at       poolPath
	admitted strangers
}

// poolPath is where a request arrives.
type poolPath struct {
	pool string
	path treatment.Path
}

// newSite disregards maintenance, which protects nothing for long.
func newSite(st *inventory.State, withPendingRoutes bool) *site {
	if withPendingRoutes {
		st = treatment.WithoutMaintenance(st)
	} else {
		st = treatment.Declared(st)
	}

	s := &site{Site: treatment.NewSite(st), pools: st.Pools, routed: routing.PoolsOf(st.Pools), choosesAddress: trustsEveryone(st)}
	s.known = map[requestKind]arrival{}
	for i := range s.routed {
		s.addBoundaries(&s.routed[i])
	}
	return s
}

// trustsEveryone reports whether the load balancers believe any client's claim about its address.
func trustsEveryone(st *inventory.State) bool {
	return trustsEveryProxyHeader(st) || st.Settings != nil && hasInternet(st.Settings.Ingress.TrustedProxies)
}

// trustsEveryProxyHeader is trustsEveryone for the PROXY protocol, which TCP pools accept too.
func trustsEveryProxyHeader(st *inventory.State) bool {
	return st.Settings != nil && hasInternet(st.Settings.Ingress.ProxyProtocol)
}

func hasInternet(networks []inventory.Network) bool {
	return slices.ContainsFunc(networks, func(n inventory.Network) bool { return isInternet(n.Prefix) })
}

// addBoundaries gives a pool the paths and matches at which the protection of its requests can change.
func (s *site) addBoundaries(p *routing.Pool) {
	owner := s.pools.Get(p.Name)
	p.RulePaths = nil
	for _, name := range owner.SplitPools() {
		b := &cmp.Or(s.pools.Get(name), owner).Backend
		for i := range b.Access {
			p.RulePaths = slices.Concat(p.RulePaths, treatment.PathsLeadingTo(owner, b.Access[i].Path), b.Access[i].Except)
		}
		for _, r := range closingRules(name, b) {
			p.RulePaths = append(p.RulePaths, treatment.PathsLeadingTo(owner, r.Path)...)
			p.RuleMatches = append(p.RuleMatches, r.Matches()...)
		}
	}
}

// closingRules returns the rules that keep everyone from a host, a path or a method. A client can avoid one that also tests its headers
// or its query, so that protects nothing.
func closingRules(pool string, b *inventory.Backend) []treatment.Rule {
	return slices.DeleteFunc(treatment.RulesOf(pool, b), func(r treatment.Rule) bool {
		isAvoidable := r.Match != nil && len(r.Match.Headers)+len(r.Match.HeadersContain)+len(r.Match.Query) > 0
		return !r.Closes() || isAvoidable
	})
}

// admitted returns the pool that owns a request, and the strangers who reach an application with it. The pool is empty for a 404.
func (s *site) admitted(req routing.Request) (pool string, all strangers) {
	at, all := s.reach(req)
	return at.pool, all
}

// reach is admitted with the request's path.
func (s *site) reach(req routing.Request) (poolPath, strangers) {
	d := s.Router.Resolve(escaped(req))
	if d.RedirectHost != "" { // another pool may own this path of the target
		req.Host = d.RedirectHost
		d = s.Router.Resolve(escaped(req))
	}
	if len(req.Header) > 0 || req.Query != "" {
		return s.findArrival(req)
	}

	kind := requestKind{pool: d.Pool, method: req.Method, path: req.Path, entry: d.Entry()}
	if s.hasRulesForHosts(d.Pool) {
		kind.host = req.Host
	}
	a, isKnown := s.known[kind]
	if !isKnown {
		a.at, a.admitted = s.findArrival(req)
		s.known[kind] = a
	}
	return a.at, a.admitted
}

func (s *site) hasRulesForHosts(owner string) bool {
	p := s.pools.Get(owner)
	return p != nil && slices.ContainsFunc(p.SplitPools(), func(name string) bool {
		return slices.ContainsFunc(cmp.Or(s.pools.Get(name), p).Backend.Rules, func(r inventory.Rule) bool { return r.Host != "" })
	})
}

func (s *site) findArrival(req routing.Request) (at poolPath, all strangers) {
	t := s.treat(req)
	if t.Owner == nil {
		return at, 0
	}

	reachable := reachableTargets(t.Owner)
	for i := range t.Outcomes {
		o := &t.Outcomes[i]
		if isReachable := !t.IsSplit || slices.Contains(reachable, o.Pool.Name); isReachable && !o.IsClosed {
			all |= admittedByAll(o.Access, s.choosesAddress)
		}
	}
	return poolPath{t.Owner.Name, t.Path}, all
}

func (s *site) treat(req routing.Request) treatment.Treatment {
	return s.Treat(treatment.Request{Request: escaped(req), IsTLS: true})
}

// escaped returns a request whose path is decoded as a client sends it.
func escaped(req routing.Request) routing.Request {
	req.Path = (&url.URL{Path: req.Path}).EscapedPath()
	return req
}

// reachableTargets returns the pools of a split that get requests now, or that a shift in progress can send some to without a command.
func reachableTargets(owner *inventory.Pool) (names []string) {
	all := []inventory.SplitWeights{owner.SplitWeights(), owner.StableWeights()}
	if owner.Shift != nil {
		all = append(all, owner.Shift.Steps...)
	}
	for i, name := range owner.SplitPools() {
		hasPreview := i > 0 && owner.Backend.Split[i-1].Header+owner.Backend.Split[i-1].Cookie != ""
		if hasPreview || slices.ContainsFunc(all, func(w inventory.SplitWeights) bool { return w[name] > 0 }) {
			names = append(names, name)
		}
	}
	return names
}
