package haproxy_test

import (
	"fmt"
	"net/http"
	"net/netip"
	"slices"
	"time"

	"pgregory.net/rapid"

	"github.com/doproxy/doproxy/internal/model/routing"
	"github.com/doproxy/doproxy/internal/model/treatment"
	"github.com/doproxy/doproxy/inventory"
)

// Sites and requests are drawn from few hosts, paths and terms, so that they collide. The first of each list is what failures shrink to.
var (
	drawnPools   = []string{"m", "a", "z-1", "k"} // no order of a split is that of the names
	drawnHosts   = []string{"", "", "", "a.test", "b.a.test", "*.a.test"}
	drawnPaths   = []string{"", "", "/a", "/a", "/a/b", "/b", "/é", "/"}
	drawnMatches = []*inventory.RequestMatch{
		nil, nil, nil, nil, {Methods: []string{"POST"}}, {Methods: []string{"GET", "PUT"}}, {Headers: map[string]string{"X-K": "one"}},
		{HeadersContain: map[string]string{"X-K": "N"}, Methods: []string{"PUT"}}, {Query: map[string]string{"q": "1"}},
	}
	drawnResponseHeaders = []string{"X-R", "X-R", "X-S", "Access-Control-Allow-Private-Network", "Access-Control-Allow-Origin"}

	requestedHosts = []string{"a.test", "a.test", "a.test", "b.a.test", "c.a.test", "other.test", "www.a.test"}
	requestedPaths = []string{
		"/", "/a", "/a", "/a/", "/a/b", "/a/b", "/a/b/c", "/b", "/b/b", "/ab", "/%C3%A9", addedPath,
		"/A/b", "/a/./b", "//a", "/a/.", "/a;x/b", "/%61", "/a/../b", "/a%2fb", "/a/..%2fb", "/%C3%89", "/a/%252e",
	}
)

const (
	// addedPath gets a rate limit with the reload.
	addedPath = "/added"
	// drawnHash is that of drawnPassword for the user ann.
	drawnHash     = "$5$rounds=1000$salt$CCvcOM6b7TEJDPb37Aec/9UpOg4QhPNAxPpL9ZzjTB7"
	drawnPassword = "Basic YW5uOnNlY3JldA=="
	drawnBodySize = 3 << 19 // between the two limits that are drawn
)

// drawnSite is a cluster's configuration.
type drawnSite struct {
	Pools []drawnPool
	// Template is "built-in", "blocks" or "copy". The last two have no fast path, and a copy runs the rules of all pools.
	Template          string
	StripProxyHeaders bool
}

type drawnPool struct {
	Name                  string
	Backend               inventory.Backend
	IsEmpty, StartsAtZero bool
}

// drawnRequest is a request of one of a site's clients. Those with a number below friends are in the site's allow lists.
type drawnRequest struct {
	Client                    int
	Method, Host, Path, Query string
	Header                    http.Header
	IsTLS, HasLargeBody       bool
}

const friends = 2

// drawing draws one site. Its clients have addresses in a network of their own, because counters outlast a configuration.
type drawing struct {
	*rapid.T
	network netip.Prefix
}

func pick[T any](d drawing, values ...T) T { return rapid.SampledFrom(values).Draw(d.T, "") }

func (d drawing) oneIn(n int) bool { return rapid.IntRange(1, n).Draw(d.T, "") == n }

func listOf[T any](d drawing, most int, draw func(drawing) T) []T {
	item := rapid.Custom(func(t *rapid.T) T { return draw(drawing{t, d.network}) })
	return rapid.SliceOfN(item, 0, most).Draw(d.T, "")
}

// friendly is the half of the network that allow lists have.
func (d drawing) friendly() []inventory.Network {
	return []inventory.Network{{Prefix: netip.PrefixFrom(d.network.Addr(), 25)}}
}

func (d drawing) site() drawnSite {
	s := drawnSite{Template: pick(d, "built-in", "built-in", "blocks", "copy"), StripProxyHeaders: d.oneIn(3)}
	names := drawnPools[:rapid.IntRange(1, len(drawnPools)).Draw(d.T, "")]
	for i, name := range names {
		p := drawnPool{Name: name, IsEmpty: d.oneIn(6), StartsAtZero: d.oneIn(3)}
		p.Backend.TargetOnly = i > 0 && d.oneIn(4)
		if !p.Backend.TargetOnly {
			d.routes(&p.Backend, i == 0)
			d.split(&p.Backend, slices.Delete(slices.Clone(names), i, i+1))
		}
		d.options(&p.Backend, name)
		s.Pools = append(s.Pools, p)
	}
	return s
}

func (d drawing) routes(b *inventory.Backend, isFirst bool) {
	if isFirst && d.oneIn(2) {
		b.Hosts = []string{"a.test"}
		b.RedirectHosts = pick(d, nil, []string{"www.a.test"})
	}
	if isFirst && !d.oneIn(3) {
		return
	}
	b.Routes = append(listOf(d, 2, drawing.route), d.route())
}

func (d drawing) route() inventory.Route {
	r := d.selector()
	if r.Path = pick(d, r.Path, "/a"); treatment.Prefix(r.Path) != "" {
		r.ReplacePrefix = pick(d, "", "", "", "/b", "/a/b")
		r.StripPrefix = r.ReplacePrefix == "" && d.oneIn(4)
	}
	if r == (inventory.Route{}) {
		r.Host = "a.test"
	}
	return r
}

func (d drawing) selector() inventory.Route {
	r := inventory.Route{Host: pick(d, drawnHosts...), Path: pick(d, drawnPaths...), Match: pick(d, drawnMatches...)}
	r.Exact = r.Path != "" && d.oneIn(6)
	return r
}

func (d drawing) split(b *inventory.Backend, others []string) {
	for _, name := range others {
		if d.oneIn(3) {
			b.Split = append(b.Split, inventory.SplitTarget{
				Pool: name, Weight: pick(d, 33, 0), Header: pick(d, "", "X-Preview: "+name), Cookie: pick(d, "", "preview=yes"),
			})
		}
	}
	if len(b.Split) > 0 && len(b.Routes) > 0 {
		b.Routes[0].Split = d.oneIn(3)
	}
}

func (d drawing) options(b *inventory.Backend, name string) {
	b.Rules = listOf(d, 6, func(d drawing) inventory.Rule { return d.rule() })
	for i := range b.Rules {
		labelRule(&b.Rules[i], fmt.Sprint(name, i))
	}
	if d.oneIn(3) {
		b.Access = listOf(d, 2, drawing.accessRule)
	}
	if d.oneIn(6) {
		b.Redirects = []inventory.Redirect{{Path: pick(d, "/b", "/a/b"), To: "https://elsewhere.test/x", KeepPath: d.oneIn(2), Exact: d.oneIn(3)}}
	}
	if d.oneIn(8) {
		b.Maintenance = &inventory.Maintenance{Enabled: true, Allow: pick(d, nil, d.friendly())}
	}
	if d.oneIn(5) {
		b.RateLimit = d.rateLimit(4)
	}

	b.RequestHeaders = pick(d, nil, map[string]string{"X-Q": name}, map[string]string{"X-Q": ""})
	b.ResponseHeaders = pick(d, nil, nil, map[string]string{pick(d, drawnResponseHeaders...): name})
	b.RequestHeadersFrom = pick(d, nil, nil, map[string]string{"X-Q": "client_ip", "X-P": "port", "X-H": "host", "X-T": "scheme"})
	b.RequestID = pick(d, "", "", "", "X-Request-Id")
	b.Timeout = pick(d, 0, inventory.Duration(20*time.Second))
	b.MaxBodyMiB, b.MaxConn, b.HTTPSOnly = pick(d, 0, 0, 0, 1, 2), pick(d, 0, 0, 10), d.oneIn(12)
}

func (d drawing) rateLimit(most int) *inventory.RateLimit {
	return &inventory.RateLimit{
		Requests: rapid.IntRange(1, most).Draw(d.T, ""), Period: inventory.Duration(time.Hour), Exempt: pick(d, nil, nil, d.friendly()),
	}
}

func (d drawing) accessRule() inventory.AccessRule {
	r := inventory.AccessRule{Path: pick(d, "/a/b", "/a", "/b", "/é", "")}
	network, users := []string{d.friendly()[0].String()}, map[string]string{"ann": drawnHash}
	switch pick(d, "allow", "deny", "password", "either") {
	case "allow":
		r.Allow = network
	case "deny":
		r.Deny = network
	case "password":
		r.BasicAuth = users
	case "either":
		r.Allow, r.BasicAuth, r.Satisfy = network, users, inventory.SatisfyAny
	}
	if (r.Path == "" || r.Path == "/a") && d.oneIn(3) {
		r.Except = []string{"/a/b"}
	}
	return r
}

// ruleOptions each set one option of a rule. labelRule replaces the values "v".
var ruleOptions = []func(drawing, *inventory.Rule){
	func(d drawing, r *inventory.Rule) { r.RateLimit = d.rateLimit(2) },
	func(d drawing, r *inventory.Rule) { r.RateLimit = d.rateLimit(2) },
	func(d drawing, r *inventory.Rule) { r.RequestHeaders = map[string]string{"X-Q": pick(d, "v", "")} },
	func(d drawing, r *inventory.Rule) {
		r.ResponseHeaders, r.SuccessOnly = map[string]string{pick(d, drawnResponseHeaders...): pick(d, "v", "")}, d.oneIn(3)
	},
	func(d drawing, r *inventory.Rule) {
		r.AddResponseHeaders = map[string]string{pick(d, "X-R", "X-S"): "v"}
	},
	func(d drawing, r *inventory.Rule) {
		r.DefaultResponseHeaders = map[string]string{pick(d, "X-S", "X-R"): "v"}
	},
	func(d drawing, r *inventory.Rule) {
		r.Timeout = inventory.Duration(pick(d, 40, 50, 60) * int(time.Second))
	},
	func(d drawing, r *inventory.Rule) {
		r.WebSocketTimeout = inventory.Duration(pick(d, 70, 80) * int(time.Second))
	},
	func(d drawing, r *inventory.Rule) { r.MaxBodyMiB = pick(d, 1, 2) },
	func(d drawing, r *inventory.Rule) {
		r.CORS = pick(d,
			&inventory.CORS{AllowOrigins: []string{"*"}, AllowMethods: []string{"*"}, AllowHeaders: []string{"*"}},
			&inventory.CORS{AllowOrigins: []string{"https://*.o.test"}, AllowMethods: []string{"PUT"}, AllowCredentials: true})
	},
	func(d drawing, r *inventory.Rule) {
		r.Respond, r.Deny = &inventory.FixedResponse{Status: pick(d, 202, 410), Body: "v"}, false
	},
	func(_ drawing, r *inventory.Rule) { r.Deny = r.Respond == nil && r.Route() != inventory.Route{} },
}

func (d drawing) rule() inventory.Rule {
	s := d.selector()
	r := inventory.Rule{Host: s.Host, Path: s.Path, Exact: s.Exact, Match: s.Match}
	for len(treatment.Rule{Rule: &r}.Keys()) == 0 || d.oneIn(3) {
		pick(d, ruleOptions...)(d, &r)
	}
	return r
}

// labelRule gives a rule values of its own, so that a response shows which rule has won.
func labelRule(r *inventory.Rule, label string) {
	for _, headers := range []map[string]string{r.RequestHeaders, r.ResponseHeaders, r.AddResponseHeaders, r.DefaultResponseHeaders} {
		for name, value := range headers {
			if value != "" {
				headers[name] = label
			}
		}
	}
	if r.Respond != nil {
		r.Respond.Body = label
	}
}

func (d drawing) request() drawnRequest {
	r := drawnRequest{
		Client: pick(d, friends, friends, 0), Method: pick(d, "GET", "GET", "POST", "PUT", "OPTIONS"), Host: pick(d, requestedHosts...),
		Path: pick(d, requestedPaths...), Query: pick(d, "", "", "q=1", "q=2&q=1"), IsTLS: d.oneIn(8), Header: http.Header{},
	}
	r.HasLargeBody = r.Method == http.MethodPost && d.oneIn(3)
	for _, header := range [][]string{
		{"X-K", "one", "none"}, {"X-Q", "client"}, {"X-Status", "404"}, {"Authorization", drawnPassword},
		{"Origin", "https://x.o.test", "https://other.test"}, {"X-Forwarded-Host", "forged.test"}, {"X-Forwarded-For", "203.0.113.1"},
	} {
		if d.oneIn(3) {
			r.Header.Set(header[0], pick(d, header[1:]...))
		}
	}
	if r.Method == http.MethodOptions && !d.oneIn(4) {
		r.Header.Set("Origin", "https://x.o.test")
		r.Header.Set("Access-Control-Request-Method", pick(d, "PUT", "POST"))
		r.Header.Set("Access-Control-Request-Headers", pick(d, "x-q", "x-q, x-k"))
	}

	cookies, bucket := pick(d, "a=b", "a=b", "a=b", "a=b", "preview=yes"), pick(d, 0, 99, 50, 33)
	for _, name := range drawnPools {
		cookies += fmt.Sprintf("; doproxy_split_%s=%d", name, bucket)
	}
	r.Header.Set("Cookie", cookies)
	if d.oneIn(10) {
		r.Header.Set("X-Preview", pick(d, drawnPools...))
	}
	return r
}

// from returns the request as package treatment takes it.
func (r *drawnRequest) from(address netip.Addr, port int) treatment.Request {
	return treatment.Request{
		Request: routing.Request{Host: r.Host, Path: r.Path, Method: r.Method, Query: r.Query, Header: r.Header}, IsTLS: r.IsTLS, Port: port,
		Client: &treatment.Client{Address: address, HasCredentials: r.Header.Get("Authorization") == drawnPassword},
	}
}
