package treatment

import (
	"cmp"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/internal/model/hostcert"
	"github.com/doproxy/doproxy/internal/model/rename"
	"github.com/doproxy/doproxy/internal/model/routing"
	"github.com/doproxy/doproxy/inventory"
)

// Site is the configuration of all pools, indexed for Treat.
type Site struct {
	Router *routing.Router

	st      *inventory.State
	ingress inventory.Ingress
}

// NewSite reads a state's Pools, Settings, SiteCertificates, ACMEAccount, Nodes and Members.
func NewSite(st *inventory.State) *Site {
	pools := Served(hostcert.WithoutRedirects(st.Pools, hostcert.HeldRedirects(st)))
	st = &inventory.State{Pools: pools, Settings: st.Settings, SiteCertificates: st.SiteCertificates, ACMEAccount: st.ACMEAccount}
	s := &Site{Router: routing.NewRouter(routing.PoolsOf(st.Pools)), st: st}
	if st.Settings != nil {
		s.ingress = st.Settings.Ingress
	}
	return s
}

// Served returns the pools as load balancers serve them while routes move and redirects wait.
func Served(pools inventory.Pools) inventory.Pools {
	return WithMovingOptions(rename.WithHeldRedirects(pools))
}

// Declared returns the pools and settings of a state as they are meant to last: without maintenance, pending routes and held redirects.
func Declared(st *inventory.State) *inventory.State {
	declared := WithoutMaintenance(st)
	for name, p := range st.Pools.All() {
		if len(p.PendingRoutes) > 0 || p.Rename.IsHolding() {
			settled := *declared.Pools.Get(name)
			settled.PendingRoutes = nil
			settled.Rename = nil
			declared.Pools.Set(name, &settled)
		}
	}
	return declared
}

// WithoutMaintenance returns the pools and settings of a state as they are once maintenance has ended.
func WithoutMaintenance(st *inventory.State) *inventory.State {
	open := &inventory.State{Pools: st.Pools, Settings: st.Settings}
	for name, p := range st.Pools.All() {
		if p.Backend.Maintenance != nil || p.ManualMaintenance != nil {
			open.Pools.Set(name, p.WithoutMaintenance())
		}
	}
	return open
}

// Treat returns what the built-in HAProxy template does with a request.
func (s *Site) Treat(req Request) Treatment {
	sent := req.Path
	arrival := s.proxyHeaders(&req)
	req.Header = arrival.Apply(req.Header, 0)

	t := Treatment{Route: s.Router.Resolve(req.Request)}
	t.Owner = s.st.Pools.Get(t.Route.Pool)
	req.Host = cmp.Or(t.Route.RedirectHost, t.Route.Host)
	req.Path = t.Route.Path
	early := s.respondEarly(&req, &t, sent)
	if t.Owner == nil {
		t.Outcomes = []Outcome{{Percent: 100, Response: early}}
		return t
	}

	route := rewritingRoute(t.Owner, &t.Route)
	t.Path = newPath(sent, t.Route.Path, route)
	t.IsSplit = t.Owner.Backend.Splits(t.Route.Entry()) && !req.isHeldByMaintenance(t.Owner)
	for _, share := range s.shares(&req, &t) {
		a := newAssignment(&req, &t, share.pool, route)
		o := a.outcome(early, arrival)
		o.Percent = share.percent
		t.Outcomes = append(t.Outcomes, o)
	}
	return t
}

var (
	// challengeToken is a path to which the load balancer can respond for an ACME server. belowChallenges is never redirected.
	challengeToken  = regexp.MustCompile(`^/\.well-known/acme-challenge/[\w-]+$`)
	belowChallenges = regexp.MustCompile(`^/\.well-known/acme-challenge/[\w./-]*$`)
)

// respondEarly returns the response to a request that never gets to the rules of a pool, or nil.
func (s *Site) respondEarly(req *Request, t *Treatment, sent string) *Response {
	if t.Route.IsAmbiguous {
		return &Response{Kind: AmbiguousPath, Status: http.StatusBadRequest}
	}
	if challengeToken.MatchString(sent) && s.respondsToChallenges(t.Owner) {
		return &Response{Kind: Challenge, Status: http.StatusOK}
	}

	mayRedirect := !belowChallenges.MatchString(sent) || strings.Contains(sent, "..")
	target := req.Host + withQuery(sent, req.Query)
	switch {
	case mayRedirect && !req.IsTLS && s.requiresHTTPS(t.Owner, req.Host):
		return &Response{Kind: HTTPSRedirect, Status: http.StatusPermanentRedirect, Location: "https://" + target}
	case mayRedirect && t.Route.RedirectHost != "":
		return &Response{Kind: HostRedirect, Status: http.StatusPermanentRedirect, Location: req.Scheme() + "://" + target}
	case s.st.Pools.Len() == 0:
		return &Response{Kind: NoRoute, Status: http.StatusServiceUnavailable}
	case t.Owner == nil:
		return &Response{Kind: NoRoute, Status: http.StatusNotFound}
	}
	return nil
}

func withQuery(path, query string) string {
	if query == "" {
		return path
	}
	return path + "?" + query
}

func (s *Site) respondsToChallenges(owner *inventory.Pool) bool {
	if https := s.ingress.HTTPS; https == nil || https.CustomOnly || s.st.ACMEAccount == nil {
		return false
	}
	return owner == nil || !new(routing.PoolOf(&owner.PoolSpec)).HandlesChallenges()
}

func (s *Site) requiresHTTPS(owner *inventory.Pool, host string) bool {
	if owner != nil && owner.Backend.HTTPSOnly {
		return true
	}
	if s.ingress.HTTPS == nil || s.ingress.HTTPS.KeepsPlainHTTP(host) {
		return false
	}
	return hostcert.IsServed(s.st, host)
}

// isHeldByMaintenance reports whether the client gets a pool's maintenance page.
func (r *Request) isHeldByMaintenance(p *inventory.Pool) bool {
	m := p.Backend.Maintenance
	isAllowed := m != nil && r.comesFrom(m.Allow)
	return p.IsInMaintenance() && !isAllowed
}

func (r *Request) comesFrom(networks []inventory.Network) bool {
	return r.Client != nil && slices.ContainsFunc(networks, func(n inventory.Network) bool { return n.Contains(r.Client.Address) })
}
