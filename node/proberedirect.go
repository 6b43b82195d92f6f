package node

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/internal/model/treatment"
	"github.com/doproxy/doproxy/inventory"
)

// maxProbeRedirects is how many redirects a probe follows, including those of the load balancer.
const maxProbeRedirects = 5

// redirectStatuses are those that browsers follow.
var redirectStatuses = []int{
	http.StatusMovedPermanently, http.StatusFound, http.StatusSeeOther, http.StatusTemporaryRedirect, http.StatusPermanentRedirect,
}

var defaultPorts = map[string]string{"http": "80", "https": "443"}

// redirectChain is the visit of a browser that began with one request. It decides which requests follow, and never where they are sent.
type redirectChain struct {
	first *firstRequest
	pool  *inventory.Pool
	binds []haproxy.Bind

	cookies *cookiejar.Jar
	// visited has the URLs that were requested since a response last set a cookie.
	visited  []string
	followed int
}

func newRedirectChain(first *firstRequest, pool *inventory.Pool, binds []haproxy.Bind) *redirectChain {
	cookies, _ := cookiejar.New(nil) // it never fails
	return &redirectChain{first: first, pool: pool, binds: binds, cookies: cookies}
}

// next returns the request that follows a response, or nil if the probe ends there. The error is a redirect loop.
func (c *redirectChain) next(sent *probeRequest, response *probeResponse) (*probeRequest, error) {
	if !slices.Contains(redirectStatuses, response.status) {
		return nil, nil
	}

	header := sent.outcome.ResponseHeaders.Apply(response.header, response.status)
	location := header.Get("Location")
	c.visited = append(c.visited, normalizeURL(sent.public).String())
	if cookies := (&http.Response{Header: header}).Cookies(); len(cookies) > 0 {
		c.cookies.SetCookies(sent.public, cookies)
		c.visited = nil // with the cookie, any response may differ
	}

	for from := sent.public; ; {
		target := resolveLocation(from, location)
		if target == nil || !c.isOnSite(target) {
			return nil, nil
		}
		if slices.Contains(c.visited, target.String()) {
			return nil, loopError(response.status, sent.public, target)
		}
		if c.followed == maxProbeRedirects {
			return nil, nil
		}
		c.followed++

		req := c.clientRequest(target)
		outcome := c.outcomeOf(req)
		if outcome == nil {
			return nil, nil
		}
		if outcome.Response == nil {
			return &probeRequest{public: target, client: req, outcome: outcome}, nil
		}

		// The load balancer responds itself, so the droplet gets only the request at which a redirect of its own arrives.
		from = target
		location = outcome.Response.Location
	}
}

func loopError(status int, from, to *url.URL) error {
	loop := "a redirect to the same URL"
	if normalizeURL(from).String() != to.String() {
		loop = "a redirect loop back to " + describeURL(to)
	}
	text := fmt.Sprintf("status %d, %s", status, loop)
	if to.Scheme == "https" {
		text += ": does the application trust X-Forwarded-Proto?"
	}
	return errors.New(text)
}

// isOnSite reports whether a normalized URL leads to the load balancers, with the host that was requested first or one that is listed by
// name. A wildcard does not count, because some of the names below it may be served elsewhere.
func (c *redirectChain) isOnSite(target *url.URL) bool {
	if target.Scheme == "https" && !c.hasHTTPS() {
		return false
	}
	if !c.isServedPort(target) {
		return false
	}

	hosts := slices.Concat([]string{c.first.client.Host}, c.pool.Backend.ClientHosts(), c.first.owner.Backend.ClientHosts())
	return slices.ContainsFunc(hosts, func(host string) bool {
		return !strings.HasPrefix(host, "*") && inventory.CanonicalHost(host) == target.Hostname()
	})
}

// hasHTTPS reports whether requests over HTTPS reach the pool, directly or through a proxy that terminates TLS. Otherwise, port 443 may
// belong to something else, such as a TCP pool.
func (c *redirectChain) hasHTTPS() bool {
	settings := c.first.state.Settings
	isBehindProxy := settings != nil && len(settings.Ingress.TrustedProxies) > 0
	isDeclaredSecure := c.first.forwarded().Header.Get("X-Forwarded-Proto") == "https"
	return c.first.client.IsTLS || isBehindProxy || isDeclaredSecure
}

// isServedPort reports whether a normalized URL has the default port, that of the first request, or one on which this node listens.
func (c *redirectChain) isServedPort(target *url.URL) bool {
	first := c.first.public
	isAsFirst := target.Scheme == first.Scheme && target.Port() == first.Port()
	if target.Port() == "" || isAsFirst {
		return true
	}
	return slices.ContainsFunc(c.binds, func(b haproxy.Bind) bool {
		_, port, _ := net.SplitHostPort(b.Address)
		isTLS := b.Certificate != ""
		return port == target.Port() && isTLS == (target.Scheme == "https")
	})
}

// clientRequest returns what a browser sends for a URL: the headers of the first request, and the cookies that it has received since.
func (c *redirectChain) clientRequest(target *url.URL) treatment.Request {
	withCookies := http.Request{Header: c.first.client.Header.Clone()}
	for _, cookie := range c.cookies.Cookies(target) {
		withCookies.AddCookie(cookie)
	}

	req := treatment.Request{IsTLS: target.Scheme == "https"}
	req.Port, _ = strconv.Atoi(target.Port())
	req.Method = http.MethodGet
	req.Host = target.Hostname()
	req.Path = target.EscapedPath()
	req.Query = target.RawQuery
	req.Header = withCookies.Header
	return req
}

// outcomeOf returns what happens to a request in the probed pool. It is nil if another pool gets the request, or if it is subject to an
// access rule that the first request was not: the visitor may not pass that, and the application may rely on it.
func (c *redirectChain) outcomeOf(req treatment.Request) *treatment.Outcome {
	outcome := outcomeIn(c.pool.Name, treatment.DeclaredSiteOf(c.first.state, req.Host), req)
	if outcome == nil {
		return nil
	}

	for _, rule := range outcome.Access {
		isSame := func(passed treatment.Option[*inventory.AccessRule]) bool { return passed.Source == rule.Source }
		if !slices.ContainsFunc(c.first.outcome.Access, isSame) {
			return nil
		}
	}
	return outcome
}

// resolveLocation returns the normalized URL that a browser requests for a Location, or nil if there is none or that is uncertain.
func resolveLocation(from *url.URL, location string) *url.URL {
	beforeQuery, _, _ := strings.Cut(location, "?")
	if location == "" || strings.Contains(beforeQuery, `\`) { // browsers read a backslash as a slash, and package url does not
		return nil
	}

	target, err := from.Parse(location)
	if err != nil {
		return nil
	}
	isHTTP := defaultPorts[target.Scheme] != "" && target.Host != ""
	if !isHTTP || target.User != nil {
		return nil
	}
	return normalizeURL(target)
}

// normalizeURL returns a URL in one spelling, with only the parts that a server receives.
func normalizeURL(u *url.URL) *url.URL {
	host := inventory.CanonicalHost(strings.TrimSuffix(u.Host, ":"+u.Port()))
	if port := u.Port(); port != "" && port != defaultPorts[u.Scheme] {
		host += ":" + port
	}
	return &url.URL{Scheme: u.Scheme, Host: host, Path: cmp.Or(u.Path, "/"), RawPath: u.RawPath, RawQuery: escapeQuery(u.RawQuery)}
}

// escapeQuery escapes the bytes of a query that a request line cannot have.
func escapeQuery(query string) string {
	var escaped strings.Builder
	for _, b := range []byte(query) {
		if b <= ' ' || b > '~' {
			fmt.Fprintf(&escaped, "%%%02X", b)
		} else {
			escaped.WriteByte(b)
		}
	}
	return escaped.String()
}

// describeURL returns a URL for a message. It omits the query, which may have a secret, and often differs each time.
func describeURL(u *url.URL) string {
	shown := *u
	shown.RawQuery = ""
	return fmt.Sprintf("%.200s", &shown)
}
