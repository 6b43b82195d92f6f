package haproxy_test

import (
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"sync"
	"testing"

	"golang.org/x/crypto/bcrypt"

	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/inventory"
)

// outcome returns the path that the application got, the location of a redirect, or else the status.
func (s *scene) outcome(v visit) string {
	status, header, body, err := v.send(s.front)
	var seen http.Header
	switch {
	case err != nil:
		return err.Error()
	case json.Unmarshal([]byte(body), &seen) == nil:
		return strings.TrimSpace(seen.Get("Uri") + " " + seen.Get("X-Forwarded-Prefix"))
	}
	return strings.TrimSpace(http.StatusText(status) + " " + header.Get("Location"))
}

func TestRulesRewriteAndRedirect(t *testing.T) {
	t.Parallel()
	p := newScene(t, "site").pools[0]
	p.Hosts = append(p.Hosts, "old.test")
	p.Routes = []inventory.Route{{Path: "/api", StripPrefix: true}, {Path: "/api/raw"}, {Path: "/café", ReplacePrefix: "/v2/é"}}
	p.Access = []inventory.AccessRule{{Path: "/admin", Deny: []string{"0.0.0.0/0"}}}
	p.Redirects = []inventory.Redirect{
		{Host: "old.test", To: "https://b.test/", KeepPath: true, Status: 302}, {Path: "/old", To: "/", KeepPath: true},
		{Path: "/text", To: `/a%20b?'"${HOME}%[src]#x`},
	}
	p.run()
	for path, want := range map[string]string{
		"/api/a%2Fb%0d?q=%20": "/a%2Fb%0d?q=%20 /api", "/apis": "/apis", "/api/raw/x": "/api/raw/x", "/api/api/x": "/api/x /api",
		"/api?q": "OK", "/caf%c3%a9/x": "/v2/%C3%A9/x /caf%C3%A9", "/api/%2e./api/x": "Bad Request", "/api%2Fx": "Bad Request",
		"/api/admin": "Forbidden", "/old/x?q=1": "Permanent Redirect /x?q=1", "/old": "Permanent Redirect /",
		`/old/\/b.test`: "Permanent Redirect /b.test", "/text/x?q": "Permanent Redirect " + p.Redirects[2].To,
	} {
		p.equal(path, p.outcome(visit{path: path}), want)
	}
	p.equal("the old host", p.outcome(visit{host: "OLD.test:80", path: "/x?q"}), "Found https://b.test/x?q")
}

func TestRulesAccess(t *testing.T) {
	t.Parallel()
	login := func(text string) string {
		return "Authorization: Basic " + base64.StdEncoding.EncodeToString([]byte(text)) + "\r\n"
	}
	for _, routes := range [][]inventory.Route{nil, {{Path: "/keeps;parameters"}}} {
		p := newScene(t, "site").pools[0]
		p.Routes, p.ingress.ProxyProtocol = routes, onlyAddress(pairBalancer)
		p.ingress.TrustedProxies = onlyAddress("104.16.0.1")
		p.Access = []inventory.AccessRule{
			{Path: "/admin", Allow: []string{"127.0.1.0/24"}, Deny: []string{"127.0.1.2"}},
			{Path: "/admin/users", BasicAuth: map[string]string{"alice": string(must(bcrypt.GenerateFromPassword([]byte("a:b"), 5)))}},
			{Path: "/cdn", Allow: []string{inventory.Cloudflare}},
		}
		p.run()
		for _, path := range []string{"/admin", "//admin/", "/x/../admin", "/%61dmin", "/ADMIN", "/admin;x/y", "/;x/admin", `/admin\x`} {
			p.equal(path, p.outcome(visit{path: path}), "Forbidden")
		}
		const viaCDN, friend = "PROXY TCP4 104.16.0.1 127.0.0.1 5000 80\r\n", "X-Forwarded-For: " + pairFriend + "\r\n"
		for v, want := range map[visit]string{
			{path: "/admins"}:                                                   "/admins",
			{path: "/admin", from: pairFriend}:                                  "/admin",
			{path: "/admin", from: "127.0.1.2"}:                                 "Forbidden",
			{path: "/admin", lines: friend}:                                     "Forbidden",
			{path: "/admin", from: pairBalancer, header: viaCDN, lines: friend}: "/admin",
			{path: "/cdn", from: pairBalancer, header: viaCDN, lines: friend}:   "/cdn",
			{path: "/cdn", lines: "X-Forwarded-For: 104.16.0.1\r\n"}:            "Forbidden",
			{path: "/admin/users", from: pairFriend}:                            "Unauthorized",
			{path: "/admin/users", from: pairFriend, lines: login("alice:a")}:   "Unauthorized",
			{path: "/admin/users", from: pairFriend, lines: login("alice:a:b")}: "/admin/users",
			{path: "/admin/users", lines: login("alice:a:b")}:                   "Forbidden",
		} {
			p.equal(v.path+" "+v.from+" "+v.lines, p.outcome(v), want)
		}
		p.eventually("a route check that is denied, but names the pool", func() error {
			status, header, _, _ := visit{path: "/admin", lines: haproxy.RouteHeader + ": " + p.sync.RouteSecret() + "\r\n"}.send(p.front)
			if status != http.StatusForbidden || header.Get(haproxy.RouteHeader) != "site" {
				return fmt.Errorf("got %d %v", status, header)
			}
			return nil
		})
	}
}

func TestRulesTCPAccess(t *testing.T) {
	t.Parallel()
	p := newScene(t, "site").pools[0]
	p.Hosts, p.TCPPort, p.Access = nil, pairPort(t), []inventory.AccessRule{{Allow: []string{pairFriend}}}
	p.run()
	p.ok(pairRequest{})
	_, _, _, err := visit{}.send(netip.AddrPortFrom(netip.MustParseAddrPort(p.front).Addr(), p.TCPPort).String())
	p.equal("a stranger's rejection", err != nil, true)
}

// post returns the status of an HTTPS request on a new connection, or 0 if that fails.
func (s *scene) post(transport *http.Transport, body io.Reader) int {
	defer transport.CloseIdleConnections()
	req := must(http.NewRequestWithContext(s.t.Context(), http.MethodPost, "https://"+s.secure+"/x", body))
	req.Host = pairHost
	res, err := transport.RoundTrip(req)
	if err != nil {
		return 0
	}
	defer res.Body.Close()
	return res.StatusCode
}

func TestRulesClientCertificates(t *testing.T) {
	t.Parallel()
	p, ca := newScene(t, "site").pools[0], newAuthority(t)
	p.ingress.ClientCA, p.ingress.HTTPS = ca.pem, &inventory.HTTPS{}
	p.Access = []inventory.AccessRule{{ClientCertificates: []string{"-o'neil #1"}}}
	p.run()
	for _, c := range []struct {
		ca   *authority
		name string
		want int
	}{{ca, "-o'neil #1", 200}, {ca, "bob", 403}, {nil, "none", 403}, {newAuthority(t), "-o'neil #1", 0}} {
		config := &tls.Config{InsecureSkipVerify: true, ServerName: "other.test", ClientSessionCache: tls.NewLRUClientSessionCache(1)}
		if c.ca != nil {
			pair := c.ca.sign(&x509.Certificate{Subject: pkix.Name{CommonName: c.name}})
			config.Certificates = []tls.Certificate{pair.TLS()}
		}
		for range 2 { // the second connection may resume the session
			p.equal(c.name, p.post(&http.Transport{TLSClientConfig: config}, nil), c.want)
		}
	}
	p.equal("a claim of HTTPS", p.outcome(visit{path: "/.well-known/acme-challenge/a/b", lines: "X-Forwarded-Proto: https\r\n"}), "Forbidden")
	p.equal("an ACME challenge", p.outcome(visit{path: "/.well-known/acme-challenge/token"}), "OK")
}

func TestRulesRejectTemplatesWithoutThem(t *testing.T) {
	t.Parallel()
	cfg := newRig(t).cfg
	for _, options := range []inventory.Backend{
		{Access: []inventory.AccessRule{{Allow: []string{pairFriend}}}}, {Routes: []inventory.Route{{Path: "/api", StripPrefix: true}}},
	} {
		cfg.Backends = []haproxy.Backend{{Name: "web", Options: options}}
		for text, isValid := range map[string]bool{
			formerTemplate: false, haproxy.DefaultTemplate() + "# copy\n": true,
			strings.Replace(haproxy.DefaultTemplate(), "range .RequestRules", "range 0", 1): false,
		} {
			if _, err := haproxy.Render(must(haproxy.ParseTemplate(text)), cfg); (err == nil) != isValid {
				t.Errorf("valid: %v, but got %v", isValid, err)
			}
		}
	}
}

// proxiedListener accepts connections that must begin with a PROXY protocol v2 header.
type proxiedListener struct{ net.Listener }

func (l proxiedListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	return &proxiedConn{Conn: conn}, err
}

type proxiedConn struct {
	net.Conn
	once   sync.Once
	client net.TCPAddr
}

func (c *proxiedConn) readHeader() {
	head := make([]byte, 16)
	if _, err := io.ReadFull(c.Conn, head); err != nil || !strings.Contains(string(head), "QUIT") {
		_ = c.Close()
		return
	}
	addresses := make([]byte, binary.BigEndian.Uint16(head[14:]))
	if n, _ := io.ReadFull(c.Conn, addresses); n >= 4 {
		c.client.IP = addresses[:4]
	}
}

func (c *proxiedConn) Read(b []byte) (int, error) {
	c.once.Do(c.readHeader)
	return c.Conn.Read(b)
}

func (c *proxiedConn) RemoteAddr() net.Addr {
	c.once.Do(c.readHeader)
	return &c.client
}

func TestRulesOfOwnerAndSplitTarget(t *testing.T) {
	t.Parallel()
	r := newSplitRig(t, "blue", "green")
	r.cfg.Backends[0].Options.Split = []inventory.SplitTarget{{Pool: "green", Weight: 100}}
	for i := range r.cfg.Backends {
		b := &r.cfg.Backends[i]
		b.Options.Access = []inventory.AccessRule{{Path: "/" + b.Name, Allow: []string{pairFriend}}}
	}
	r.start()
	r.apply()
	r.leadsTo(map[string]string{"a.test/": "green", "a.test/blue": "403 Forbidden", "a.test//green": "403 Forbidden"})
}
