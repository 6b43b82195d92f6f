package haproxy_test

import (
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"os"
	"strings"
	"testing"

	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/inventory"
)

// htpasswdUsers are named after the flags with which Apache's htpasswd hashed the password "secret".
var htpasswdUsers = map[string]string{
	"B":  "$2y$05$O3IhO3z2uLaUXIqjJZLZLueNTxYZ9VtOh1xgEuBRtm99cQBQkoiw.",
	"2":  "$5$nNX.J5L4L2HbzC1R$RBtRk0pJN3.7RwOVM.cBS3fUEO3DSzEXaK3RROpzdG1",
	"5":  "$6$R5f99yI9H4teKeHa$LeWpEThqFLEAXCpvk14jdPg/rTUqvr4aRdHZyE2dglvaiA3DfD7BHVs839td9WyWQalxCvA1YIVVAhstgFUYu.",
	"5r": "$6$rounds=1000$QJqC4t5Dxsa.M9oL$kW9fhejx58T7kULoVgcL8M7XBqiL59U0sR5G8WOCXkEqKIP31OlmguXnj6J0igpctizRFGwWHberUgkNk96jt1",
}

func basicAuth(user, password string) string {
	return "Authorization: Basic " + base64.StdEncoding.EncodeToString([]byte(user+":"+password)) + "\r\n"
}

func TestAccessHtpasswd(t *testing.T) {
	t.Parallel()
	p := newScene(t, "site").pools[0]
	p.Access = []inventory.AccessRule{{BasicAuth: htpasswdUsers}}
	p.run()
	for user := range htpasswdUsers {
		p.ok(pairRequest{lines: basicAuth(user, "secret")})
		p.send(pairRequest{lines: basicAuth(user, "Secret")}, http.StatusUnauthorized)
	}
}

func TestAccessExemptPaths(t *testing.T) {
	t.Parallel()
	p := newScene(t, "site").pools[0]
	p.Access = []inventory.AccessRule{
		{BasicAuth: htpasswdUsers, Except: []string{"/hook", "/café"}}, {Path: "/hook/internal", Allow: []string{pairFriend}},
	}
	p.run()
	for _, path := range []string{"/hook", "/hook/a%20b?c=/../d", "/hook/[...slug].js", "/caf%C3%A9"} {
		p.equal(path, p.outcome(visit{path: path}), path)
	}
	for _, path := range []string{"/x", "/hooks", "/HOOK", "/hook/../x", "/x/../hook", "/hook/%2E%2e/x", "/hook/%252e%252e/x", "/x?/hook", "/hook;x"} {
		p.equal(path, p.outcome(visit{path: path}), "Unauthorized")
	}
	p.equal("a path with another rule", p.outcome(visit{path: "/hook/internal"}), "Forbidden")
}

func TestAccessAddressOrPassword(t *testing.T) {
	t.Parallel()
	p := newScene(t, "site").pools[0]
	p.Access = []inventory.AccessRule{{Satisfy: "any", Allow: []string{"127.0.1.0/24"}, Deny: []string{"127.0.1.2"}, BasicAuth: htpasswdUsers}}
	p.run()
	p.ok(pairRequest{})
	p.ok(pairRequest{from: p.stranger(), lines: basicAuth("B", "secret")})
	p.send(pairRequest{from: p.stranger()}, http.StatusUnauthorized)
	p.send(pairRequest{from: p.stranger(), lines: basicAuth("B", "wrong")}, http.StatusUnauthorized)
	p.send(pairRequest{from: "127.0.1.2", lines: basicAuth("B", "secret")}, http.StatusForbidden)
}

// The scene's application ignores the method, as many scripts do, so its response to a preflight has the protected page.
func TestAccessPreflight(t *testing.T) {
	t.Parallel()
	p := newScene(t, "site").pools[0]
	p.Access = []inventory.AccessRule{
		{Path: "/api", BasicAuth: htpasswdUsers, AllowPreflight: true}, {Path: "/admin", BasicAuth: htpasswdUsers},
		{Path: "/office", BasicAuth: htpasswdUsers, Allow: []string{pairFriend}, AllowPreflight: true},
	}
	p.run()
	const origin, preflight = "Origin: https://b.test\r\n", "Origin: https://b.test\r\nAccess-Control-Request-Method: PUT\r\n"
	for _, c := range []struct{ request, lines, body, want string }{
		{"OPTIONS /api", preflight, "", "204"},
		{"OPTIONS /api", origin, "", "401"},
		{"GET /api", preflight, "", "401"},
		{"OPTIONS /api", preflight + "Content-Length: 1\r\n", "x", "401"},
		{"OPTIONS /api", preflight + "X-HTTP-Method-Override: DELETE\r\n", "", "401"},
		{"OPTIONS /admin", preflight, "", "401"},
		{"OPTIONS /office", preflight, "", "403"},
	} {
		conn := must(net.Dial("tcp", p.front))
		fmt.Fprintf(conn, "%s HTTP/1.1\r\nHost: a.test\r\nConnection: close\r\n%s\r\n%s", c.request, c.lines, c.body)
		got, _ := io.ReadAll(conn)
		conn.Close()
		head, body, _ := strings.Cut(string(got), "\r\n\r\n")
		if !strings.HasPrefix(head, "HTTP/1.1 "+c.want) || c.want == "204" && (body != "" || !strings.Contains(head, "server: app")) {
			t.Errorf("%q: got %q", c, got)
		}
	}
	status, body := p.sendHTTP2(http.MethodOptions, "/api", http.Header{"Origin": {"null"}, "Access-Control-Request-Method": {"PUT"}})
	p.equal("the response over HTTP/2", fmt.Sprint(status, string(body)), "204")
}

func (s *scene) sendHTTP2(method, path string, header http.Header, certificates ...tls.Certificate) (status int, body []byte) {
	transport := &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true, Certificates: certificates}, ForceAttemptHTTP2: true}
	defer transport.CloseIdleConnections()
	req := must(http.NewRequest(method, "https://"+s.secure+path, nil))
	req.Host, req.Header = pairHost, header
	res, err := transport.RoundTrip(req)
	if err != nil {
		s.t.Fatal(err)
	}
	defer res.Body.Close()
	return res.StatusCode, must(io.ReadAll(res.Body))
}

func TestAccessClientIdentity(t *testing.T) {
	t.Parallel()
	p, ca := newScene(t, "site").pools[0], newAuthority(t)
	p.ingress.ClientCA, p.ingress.StripProxyHeaders, p.ingress.TrustedProxies = ca.pem, new(true), onlyAddress(pairCDN)
	p.Access = []inventory.AccessRule{
		{Path: "/api", ClientCertificates: []string{"*"}},
		{Path: "/either", ClientCertificates: []string{"billing"}, Allow: []string{pairFriend}, Satisfy: "any"},
	}
	p.run()
	for _, c := range []struct{ path, name, want string }{
		{"/api", "billing", "200 [billing] [] []"}, {"/api", "", "200 [] [] []"}, {"/api", "a\r\nClient-Cert: b", "200 [] [] []"},
		{"/api", "none", "403 [] [] []"}, {"/public", "none", "200 [] [] []"},
		{"/either", "billing", "200 [billing] [] []"}, {"/either", "shop", "403 [] [] []"},
		{"/api", "Users/bob", "200 [bob] [] []"}, {"/either", "Users/billing", "200 [billing] [] []"},
		{"/either", "billing/bob", "200 [bob] [] []"}, {"/either", "Users/bob", "403 [] [] []"},
	} {
		var certificates []tls.Certificate
		if c.name != "none" {
			subject := pkix.Name{Organization: []string{"Example"}}
			for name := range strings.SplitSeq(c.name, "/") {
				if name != "" {
					subject.ExtraNames = append(subject.ExtraNames, pkix.AttributeTypeAndValue{Type: []int{2, 5, 4, 3}, Value: name})
				}
			}
			certificates = []tls.Certificate{ca.sign(&x509.Certificate{Subject: subject}).TLS()}
		}
		own := http.Header{"X-Ssl-Client-Cn": {"other"}, "X_ssl_client_cn": {"other"}, "Client-Cert": {"x"}}
		status, body := p.sendHTTP2(http.MethodGet, c.path, own, certificates...)
		var seen http.Header
		_ = json.Unmarshal(body, &seen)
		p.equal(c.path+" as "+c.name, fmt.Sprint(status, seen["X-Ssl-Client-Cn"], seen["X_ssl_client_cn"], seen["Client-Cert"]), c.want)
	}
	seen := p.ok(pairRequest{path: "/either", lines: "X-SSL-Client-CN: other\r\nClient-Cert: x\r\n"}).seen
	p.equal("what a trusted proxy may send", fmt.Sprint(seen["X-Ssl-Client-Cn"], seen["Client-Cert"]), "[] [x]")
	p.send(pairRequest{lines: "X-SSL_Client-CN: other\r\n"}, http.StatusBadRequest)
}

// HAProxy tests the lines of an ACL one by one, so their number is the cost of a request.
func TestAccessLongList(t *testing.T) {
	t.Parallel()
	p := newScene(t, "site").pools[0]
	deny := lists.Map(randomNetworks(999), netip.Prefix.String)
	p.Access = []inventory.AccessRule{{Deny: append(deny, "127.0.1.2")}}
	p.run()
	p.ok(pairRequest{})
	p.send(pairRequest{from: "127.0.1.2"}, http.StatusForbidden)

	if got := strings.Count(string(must(os.ReadFile(p.options.ConfigFile))), "_deny src "); got == 0 || got > 20 {
		t.Errorf("got %d lines for 1,000 networks, want 1 to 20", got)
	}
}
