package haproxy_test

import (
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/doproxy/doproxy/inventory"
)

// pairOption sets an option, and checks with requests that it does what the manual says. Its name is its key, and may continue after a space.
type pairOption struct {
	name       string
	set, check func(p *scenePool)
}

func onlyAddress(address string) []inventory.Network {
	return []inventory.Network{{Prefix: netip.MustParsePrefix(address + "/32")}}
}

// ok sends a request that must reach the application.
func (p *scenePool) ok(req pairRequest) pairResponse {
	p.t.Helper()
	return p.send(req, http.StatusOK)
}

// checkRedirect checks that a request without TLS gets to the pool's own host and scheme in one step.
func (p *scenePool) checkRedirect(host string) {
	want := "http://" + pairHost
	if p.needsHTTPS() {
		want = fmt.Sprint("https://", pairHost, ":", netip.MustParseAddrPort(p.secure).Port())
	}
	res := p.send(pairRequest{from: p.stranger(), host: host, path: "/x?q=1", isPlain: true}, http.StatusPermanentRedirect)
	p.equal("the location", res.header.Get("Location"), want+p.prefix()+"/x?q=1")
}

func (p *scenePool) checkSpoofing() {
	res := p.ok(pairRequest{isDirect: true, lines: "X-Real-IP: 203.0.113.1\r\nX-Forwarded-For: 203.0.113.1\r\n"})
	p.equal("the client", fmt.Sprint(res.seen["X-Real-Ip"], res.seen["X-Forwarded-For"]), "[] ["+pairFriend+"]")
}

var pairOptions = []pairOption{
	{"backend.hosts", func(p *scenePool) { p.Hosts = append(p.Hosts, "*."+p.pool.Name+".test") }, func(p *scenePool) {
		p.ok(pairRequest{host: "X." + p.pool.Name + ".test.:80"})
	}},
	{"backend.paths", func(p *scenePool) { p.Paths = []string{"/caf%C3%A9/" + p.pool.Name} }, func(p *scenePool) {
		p.ok(pairRequest{path: "/../other/../" + p.pool.Name + "//x"})
	}},
	{"backend.routes", func(p *scenePool) { p.Routes = append(p.Routes, inventory.Route{Host: p.pool.Name + ".routed.test"}) }, func(p *scenePool) {
		p.ok(pairRequest{host: p.pool.Name + ".routed.test"})
	}},
	{"backend.redirect_hosts", func(p *scenePool) { p.RedirectHosts = []string{"www.a.test"} }, func(p *scenePool) {
		p.checkRedirect("www.a.test")
	}},
	{"backend.https_only", func(p *scenePool) { p.HTTPSOnly = true }, func(p *scenePool) { p.checkRedirect(pairHost) }},
	{"backend.access", func(p *scenePool) { p.Access = []inventory.AccessRule{{Path: "/", Deny: []string{"127.0.3.1"}}} }, func(p *scenePool) {
		p.ok(pairRequest{})
		p.send(pairRequest{from: "127.0.3.1"}, http.StatusForbidden)
	}},
	{"ingress.client_ca", func(p *scenePool) { p.ingress.ClientCA = newAuthority(p.t).pem }, func(p *scenePool) {
		p.ok(pairRequest{isSecure: true, isDirect: true}) // only an access rule requires a certificate
	}},
	{"backend.redirects", func(p *scenePool) {
		for _, prefix := range []string{"", "/api", "/café/" + p.pool.Name} {
			p.Redirects = append(p.Redirects, inventory.Redirect{Path: prefix + "/old", To: "https://b.test", KeepPath: true})
		}
	}, func(p *scenePool) {
		res := p.send(pairRequest{path: "/old/x?q"}, http.StatusPermanentRedirect)
		p.equal("the location", res.header.Get("Location"), "https://b.test/x?q")
	}},
	{"backend.compression", func(p *scenePool) { p.Compression = true }, func(p *scenePool) {
		p.equal("the encoding", p.ok(pairRequest{path: "/text", lines: "Accept-Encoding: gzip\r\n"}).header.Get("Content-Encoding"), "gzip")
	}},
	{"backend.proxy_protocol", func(p *scenePool) { p.ProxyProtocol = "v2" }, func(p *scenePool) {
		p.equal("the client", p.ok(pairRequest{isDirect: p.TCPPort != 0}).seen.Get("Peer"), pairFriend+":0")
	}},
	{"backend.sticky_cookie_options", func(p *scenePool) {
		p.StickyCookie = "SRV"
		p.StickyCookieOptions = &inventory.CookieOptions{MaxAge: inventory.Duration(time.Hour), SameSite: "none", Domain: pairHost}
	}, func(p *scenePool) {
		cookies := fmt.Sprint(p.ok(pairRequest{}).header["Set-Cookie"])
		p.equal(cookies, strings.Contains(cookies, "; Max-Age=3600; Domain=a.test; SameSite=None; Secure"), true)
	}},
	{"backend.request_id", func(p *scenePool) { p.RequestID = "X-Request-Id" }, func(p *scenePool) {
		res := p.ok(pairRequest{lines: "X-Request-Id: forged\r\n"})
		p.equal("the ID's length", len(res.seen.Get(p.RequestID)), 36)
		p.equal("the response's ID", res.header.Get(p.RequestID), res.seen.Get(p.RequestID))
	}},
	{"backend.max_body_mib", func(p *scenePool) { p.MaxBodyMiB = 1 }, func(p *scenePool) {
		p.ok(pairRequest{})
		p.send(pairRequest{lines: "Content-Length: 1048577\r\n"}, http.StatusRequestEntityTooLarge)
	}},
	{"backend.rules", func(p *scenePool) {
		p.Rules = []inventory.Rule{
			{Match: &inventory.RequestMatch{HeadersContain: map[string]string{"User-Agent": "crawler"}}, Deny: true},
			{Match: &inventory.RequestMatch{Query: map[string]string{"fixed": ""}}, Respond: &inventory.FixedResponse{Status: http.StatusGone}},
			{
				RequestHeaders: map[string]string{"X-Rule": p.pool.Name}, AddResponseHeaders: map[string]string{"X-Rule": p.pool.Name},
				CORS: &inventory.CORS{AllowOrigins: []string{"https://b.test"}},
			},
		}
	}, func(p *scenePool) {
		p.send(pairRequest{lines: "User-Agent: A Crawler\r\n"}, http.StatusForbidden)
		p.send(pairRequest{path: "/x?fixed"}, http.StatusGone)
		res := p.ok(pairRequest{lines: "Origin: https://b.test\r\n"})
		p.equal("the request's header", res.seen.Get("X-Rule"), p.pool.Name)
		p.equal("the response's header", strings.Join(res.header["X-Rule"], ","), p.pool.Name)
		p.equal("the allowed origin", res.header.Get("Access-Control-Allow-Origin"), "https://b.test")
	}},
	{"backend.request_headers_from", func(p *scenePool) { p.RequestHeadersFrom = map[string]string{"X-Client": "client_ip"} },
		func(p *scenePool) {
			p.equal("the client", fmt.Sprint(p.ok(pairRequest{lines: "X-Client: forged\r\n"}).seen["X-Client"]), "["+pairFriend+"]")
		}},
	// These three must leave ordinary requests alone. TestRequestsPerClient, TestConnectionsPerClient and TestClientLeaves reach the limits.
	{"backend.max_requests_per_client", func(p *scenePool) { p.MaxRequestsPerClient = 300 }, func(p *scenePool) { p.ok(pairRequest{}) }},
	{"ingress.max_connections_per_client", func(p *scenePool) { p.ingress.MaxConnectionsPerClient = 20 },
		func(p *scenePool) { p.ok(pairRequest{}) }},
	{"backend.abort_on_close", func(p *scenePool) { p.AbortOnClose = new(true) }, func(p *scenePool) { p.ok(pairRequest{}) }},
	{"backend.balance", func(p *scenePool) { p.Balance = "source" }, func(p *scenePool) {
		first := p.ok(pairRequest{}).seen.Get("Droplet")
		for range 4 {
			p.equal("the client's droplet", p.ok(pairRequest{}).seen.Get("Droplet"), first)
		}
	}},
	{"backend.split", (*scenePool).splitToOthers, func(p *scenePool) {
		p.checkCookie("doproxy_split_"+p.pool.Name, len(p.Split) > 0 && (p.Maintenance == nil || !p.Maintenance.Enabled))
	}},
	{"backend.split of a route", func(p *scenePool) {
		p.splitToOthers()
		p.Routes = append(p.Routes, inventory.Route{Host: p.pool.Name + "-split.routed.test", Split: len(p.Split) > 0})
	}, func(p *scenePool) {
		p.checkCookie("doproxy_split_"+p.pool.Name, false)
		cookies := p.ok(pairRequest{host: p.pool.Name + "-split.routed.test"}).header["Set-Cookie"]
		p.equal("the route is split", strings.Contains(strings.Join(cookies, " "), "doproxy_split_"), len(p.Split) > 0)
	}},
	{"backend.generation_cookie", func(p *scenePool) { p.GenerationCookie = "GEN_" + p.pool.Name }, func(p *scenePool) {
		p.checkCookie(p.GenerationCookie, true)
	}},
	{"backend.generation_affinity", func(p *scenePool) { p.GenerationAffinity = new(true) }, func(p *scenePool) {
		p.checkCookie("doproxy_generation_"+p.pool.Name, false) // its droplets have one image
	}},
	{"backend.sticky_cookie", func(p *scenePool) { p.StickyCookie = "SRV" }, func(p *scenePool) {
		first := p.browse().seen.Get("Droplet")
		for range 4 {
			for _, other := range p.pools {
				if droplet := other.browse().seen.Get("Droplet"); other == p {
					p.equal("the browser's droplet", droplet, first)
				}
			}
		}
		cookies := p.ok(pairRequest{isSecure: true}).header["Set-Cookie"]
		p.equal("Secure", strings.Contains(fmt.Sprint(cookies), "; Secure"), true)
	}},
	{"backend.request_headers", func(p *scenePool) {
		p.RequestHeaders = map[string]string{
			"X-Pool": p.pool.Name, "Host": "app.internal", "Cookie": "", "X-Forwarded-Host": "set", "X-Forwarded-Proto": "http",
		}
	}, func(p *scenePool) {
		seen := p.ok(pairRequest{lines: "X-Pool: forged\r\nCookie: a=b\r\n"}).seen
		p.equal("the headers", fmt.Sprint(seen["Host"], seen["Cookie"], seen["X-Forwarded-Host"]), "[app.internal] [] [set]")
	}},
	{"backend.response_headers", func(p *scenePool) {
		p.ResponseHeaders = map[string]string{"X-Pool": p.pool.Name, "Server": "", "Set-Cookie": "region=nyc3"}
	}, func(p *scenePool) {
		header := p.ok(pairRequest{}).header
		p.equal("Server", header.Get("Server"), "")
		p.equal("the number of cookies", strings.Count(fmt.Sprint(header["Set-Cookie"]), "region=nyc3"), 1)
	}},
	{"backend.response_headers without cookies", func(p *scenePool) { p.ResponseHeaders = map[string]string{"Set-Cookie": ""} },
		func(p *scenePool) { p.equal("Set-Cookie", p.ok(pairRequest{}).header.Get("Set-Cookie"), "") }},
	{"backend.rate_limit", func(p *scenePool) {
		p.RateLimit = &inventory.RateLimit{Requests: 2, Period: inventory.Duration(time.Hour), Exempt: onlyAddress(pairFriend)}
	}, func(p *scenePool) {
		greedy := pairRequest{from: p.stranger()}
		p.send(greedy, p.usualStatus())
		p.send(greedy, p.usualStatus())
		p.equal("Retry-After", p.send(greedy, http.StatusTooManyRequests).header.Get("Retry-After"), "3600")
		p.send(pairRequest{from: p.stranger()}, p.usualStatus())
		for _, other := range p.pools {
			if other != p {
				other.send(greedy, other.usualStatus())
			}
		}
	}},
	{"backend.maintenance", func(p *scenePool) {
		p.Maintenance = &inventory.Maintenance{Enabled: true, Page: "closed: " + p.pool.Name, Allow: onlyAddress(pairFriend)}
	}, func(p *scenePool) {
		forged := pairRequest{from: p.stranger(), lines: "Cookie: SRV=www-1\r\nX-Forwarded-For: " + pairFriend + "\r\n"}
		p.equal("the page", p.send(forged, http.StatusServiceUnavailable).body, p.Maintenance.Page)
	}},
	{"backend.error_page", func(p *scenePool) { p.ErrorPage = "broken: " + p.pool.Name }, func(p *scenePool) {
		p.equal("the page", p.send(pairRequest{path: "/crash"}, http.StatusBadGateway).body, p.ErrorPage)
	}},
	// The default timeout is longer than a client of this test waits.
	{"backend.timeout", func(p *scenePool) { p.Timeout = inventory.Duration(2 * time.Second) }, func(p *scenePool) {
		if p.TCPPort != 0 {
			p.checkIdleConnection()
		} else if res := p.send(pairRequest{path: "/hang"}, http.StatusGatewayTimeout); p.ErrorPage != "" {
			p.equal("the page", res.body, p.ErrorPage)
		}
	}},
	{"backend.maxconn", func(p *scenePool) { p.MaxConn = 1 }, func(p *scenePool) {
		var clients sync.WaitGroup
		for range 6 {
			clients.Go(func() { p.ok(pairRequest{path: "/slow", lines: "Cookie: SRV=www-1\r\n"}) })
		}
		clients.Wait()
		p.equal("a second request at a droplet", p.crowded.Load(), false)
	}},
	{"backend.protocol", func(p *scenePool) { p.Protocol = inventory.HTTP2 }, func(p *scenePool) {
		p.equal("the protocol", p.ok(pairRequest{}).seen.Get("Proto"), "HTTP/2.0")
	}},
	{"backend.tls", func(p *scenePool) { p.TLS = &inventory.BackendTLS{AcceptAny: true} }, func(p *scenePool) {
		p.equal("TLS", p.ok(pairRequest{}).seen.Get("Tls"), "true")
	}},
	{"backend.tcp_port", func(p *scenePool) {
		p.TCPPort, p.Hosts = pairPort(p.t), p.Hosts[1:] // without the route that every scene has
		p.Paths = slices.DeleteFunc(p.Paths, func(path string) bool { return path == "/api" })
	}, func(p *scenePool) {
		p.equal("X-Forwarded-For", p.ok(pairRequest{isDirect: true}).seen.Get("X-Forwarded-For"), "")
	}},
	{"backend.health_path", func(p *scenePool) { p.HealthPath = "/ready?full=1" }, func(p *scenePool) {
		p.equal("the check's path", p.lastCheck().RequestURI, p.HealthPath)
	}},
	{"backend.health_host", func(p *scenePool) { p.HealthHost = "health.test:8080" }, func(p *scenePool) {
		p.equal("the check's host", p.lastCheck().Host, p.HealthHost)
	}},
	{"backend.health_as_client", func(p *scenePool) { p.HealthAsClient, p.HTTPSOnly = new(true), true }, func(p *scenePool) {
		want := "https"
		if p.RequestHeaders["X-Forwarded-Proto"] == "http" { // the application never sees a client with HTTPS
			want = ""
		}
		p.equal("the check's scheme", p.lastCheck().Header.Get("X-Forwarded-Proto"), want)
	}},
	{"backend.health_status", func(p *scenePool) { p.HealthStatus = "418" }, func(p *scenePool) { p.lastCheck() }},
	{"backend.health_port", func(p *scenePool) { p.HealthPort, p.HealthPath = pairPort(p.t), "/ready" }, func(p *scenePool) {
		p.equal("the check's port", p.lastCheck().Context().Value(http.LocalAddrContextKey).(*net.TCPAddr).Port, int(p.HealthPort))
	}},
	{"backend.health_protocol", func(p *scenePool) { p.HealthProtocol = inventory.HTTP2 }, func(p *scenePool) {
		p.equal("the check's protocol", p.lastCheck().Proto, "HTTP/2.0")
	}},
	{"backend.health_plaintext", func(p *scenePool) {
		p.HealthPlaintext, p.HealthPort, p.HealthPath, p.TLS = true, pairPort(p.t), "/ready", &inventory.BackendTLS{AcceptAny: true}
	}, func(p *scenePool) { p.equal("the check's TLS", p.lastCheck().TLS != nil, false) }},

	{"ingress.https", func(p *scenePool) {
		p.ingress.HTTPS = &inventory.HTTPS{Directory: "https://ca.test/dir", HSTS: inventory.Duration(time.Hour),
			PlainHTTP: []string{"plain.site.test"}, Ciphers: "modern"}
	}, func(p *scenePool) {
		p.checkRedirect(pairHost)
		_, _, body, _ := p.behindBalancer(visit{from: p.stranger(), path: "/.well-known/acme-challenge/token"}).send(p.front)
		p.equal("the response to an ACME challenge", body, "token.thumb")
		for address, isTLS := range map[string]bool{p.front: false, p.secure: true} {
			status, header, _, err := p.behindBalancer(visit{from: p.stranger(), host: "plain.site.test", path: "/", isTLS: isTLS}).send(address)
			p.equal("the error of plain_http", fmt.Sprint(err), "<nil>")
			p.equal("HSTS of plain_http", header.Get("Strict-Transport-Security"), "")
			if !p.pools[0].HTTPSOnly {
				p.equal("the redirect of plain_http", status == http.StatusPermanentRedirect, false)
			}
		}
	}},
	{"ingress.trusted_proxies", func(p *scenePool) { p.ingress.TrustedProxies = onlyAddress(pairCDN) }, func(p *scenePool) {
		seen := p.ok(pairRequest{lines: "X-Real-IP: kept\r\n"}).seen
		p.equal("the client", fmt.Sprint(seen["X-Real-Ip"], seen["X-Forwarded-For"]), "[kept] ["+pairFriend+", "+pairCDN+"]")
		p.checkSpoofing()
	}},
	{"ingress.strip_proxy_headers", func(p *scenePool) { p.ingress.StripProxyHeaders = new(true) }, (*scenePool).checkSpoofing},
	{"ingress.proxy_protocol", func(p *scenePool) { p.ingress.ProxyProtocol = onlyAddress(pairBalancer) }, func(p *scenePool) {
		p.equal("the client", p.ok(pairRequest{isDirect: true}).seen.Get("X-Forwarded-For"), pairFriend)
	}},
	{"ingress.max_header_kib", func(p *scenePool) { p.ingress.MaxHeaderKiB = 48 }, func(p *scenePool) {
		long := strings.Repeat("x", 40<<10)
		p.equal("the header's length", len(p.ok(pairRequest{lines: "X-Long: " + long + "\r\n"}).seen.Get("X-Long")), len(long))
	}},
}

// usualStatus returns the status that a new client gets.
func (p *scenePool) usualStatus() int {
	if p.Maintenance != nil {
		return http.StatusServiceUnavailable
	}
	return http.StatusOK
}

// checkIdleConnection checks that HAProxy, not the client, ends an idle connection to a TCP pool.
func (p *scenePool) checkIdleConnection() {
	_, _, _, err := visit{path: "/hang"}.send(netip.AddrPortFrom(netip.MustParseAddrPort(p.front).Addr(), p.TCPPort).String())
	if err == nil || os.IsTimeout(err) {
		p.t.Errorf("an idle connection: %v", err)
	}
}
