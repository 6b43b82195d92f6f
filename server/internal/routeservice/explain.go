package routeservice

import (
	"cmp"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"

	"golang.org/x/net/idna"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/model/routing"
	"github.com/doproxy/doproxy/internal/model/treatment"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// explanation builds a response step by step from a request's treatment.
type explanation struct {
	st  *inventory.State
	url *url.URL
	req *http.Request
	res *pb.CheckRouteResponse
}

func (e *explanation) notef(format string, args ...any) {
	e.res.Reasons = append(e.res.Reasons, fmt.Sprintf(format, args...))
}

func (e *explanation) respondf(status int32, format string, args ...any) {
	e.res.Status = status
	e.notef(format, args...)
}

func explain(st *inventory.State, req *http.Request) *pb.CheckRouteResponse {
	u := req.URL
	e := &explanation{st, u, req, new(pb.CheckRouteResponse)}
	for p := range st.Pools.Values() {
		if port := p.Backend.TCPPort; port != 0 && strconv.Itoa(int(port)) == u.Port() {
			e.res.Pool = api.PoolName(p.Name)
			e.addMatch("matches", routing.Candidate{Rule: routing.Rule{Match: routing.Match{Port: port}}, Pool: p.Name})
			return e.res
		}
	}
	if u.Scheme == "tcp" {
		e.notef("no pool has backend.tcp_port %s", u.Port())
	} else {
		e.routeHTTP()
	}
	return e.res
}

func (e *explanation) routeHTTP() {
	host, sent := e.url.Hostname(), cmp.Or(e.url.RawPath, e.url.EscapedPath(), "/")
	if ascii, err := idna.Lookup.ToASCII(host); err == nil {
		host = ascii
	}
	t := treatment.NewSite(e.st).Treat(treatment.Request{
		Request: routing.Request{Host: host, Path: sent, Method: e.req.Method, Query: e.url.RawQuery, Header: e.req.Header},
		IsTLS:   e.url.Scheme == "https",
	})
	d := &t.Route
	e.res.Host, e.res.Path = d.Host, sent
	if d.IsAmbiguous {
		e.respondf(http.StatusBadRequest, "the path has ambiguous dot segments")
		return
	}
	if d.Path != sent {
		e.res.Path = (&url.URL{Path: d.Path}).EscapedPath()
		e.notef("the path is matched as %s", e.res.GetPath())
	}
	for i, c := range d.Candidates {
		switch {
		case i == 0:
			e.addMatch("matches", c)
		case c.Ties(d.Candidates[0].Match):
			e.addMatch("comes first, by pool name and list order, before the equally specific", c)
		default:
			e.addMatch("takes precedence over the less specific", c)
		}
	}
	for _, c := range d.Skipped {
		e.notef("does not match %s of pool %s (backend.routes[%d])", c.Match, c.Pool, c.Entry)
	}
	p := t.Owner
	if p == nil {
		e.notef("no pool matches this host and path: add them to a pool's backend.hosts, backend.paths or backend.routes")
	} else if e.res.Pool = api.PoolName(p.Name); len(d.Candidates) > 0 && d.Candidates[0].Pool != p.Name {
		e.notef("pool %s keeps the route until pool %s serves", p.Name, d.Candidates[0].Pool)
	}
	e.addOutcomes(&t)
}

func (e *explanation) addMatch(verb string, c routing.Candidate) {
	m := &pb.RouteMatch{Pool: api.PoolName(c.Pool), Route: c.String(), Source: "catch-all"}
	switch {
	case c.Port != 0:
		m.Source = "backend.tcp_port"
	case c.Entry >= 0:
		m.Source = fmt.Sprintf("backend.routes[%d]", c.Entry)
	case slices.Contains(e.st.Pools.Get(c.Pool).Backend.RedirectHosts, c.Host):
		m.Source = "backend.redirect_hosts"
	case c.Host != "" && c.Path != "":
		m.Source = "backend.hosts and backend.paths"
	case c.Host != "":
		m.Source = "backend.hosts"
	case c.Path != "":
		m.Source = "backend.paths"
	}
	e.res.Matches = append(e.res.Matches, m)
	e.notef("%s %s of pool %s (%s)", verb, m.GetRoute(), c.Pool, m.GetSource())
}
