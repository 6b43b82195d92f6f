package haproxy_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/inventory"
)

// mirrorRequest responds with the request's headers as JSON, and its target as the header Uri.
func mirrorRequest(w http.ResponseWriter, req *http.Request) {
	req.Header.Set("Uri", req.RequestURI)
	_ = json.NewEncoder(w).Encode(req.Header)
}

// mirrored sends a request, and returns the status and what mirrorRequest saw.
func (r *rig) mirrored(v visit) (status int, seen http.Header) {
	r.t.Helper()
	status, _, body, err := v.send(r.front)
	if err == nil && status == http.StatusOK {
		err = json.Unmarshal([]byte(body), &seen)
	}
	if err != nil {
		r.t.Fatalf("%+v: %v", v, err)
	}
	return status, seen
}

// TestPathNormalization: no spelling of a path bypasses its pool, and the application gets the path as sent.
func TestPathNormalization(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.serveHandler(mirrorRequest, inventory.Backend{Fall: 1000})
	expect := func(want int, paths ...string) {
		t.Helper()
		for _, path := range paths {
			if status, seen := r.mirrored(visit{path: path}); status != want || status == http.StatusOK && seen.Get("Uri") != path {
				t.Errorf("%.80s: status %d, want %d; the application got %.80q", path, status, want, seen.Get("Uri"))
			}
		}
	}
	ambiguous := []string{
		"/x/..%2fadmin", "/x%2Fy/../admin", "/admin//../y", "/x/..;/admin", `/x\..\admin`,
		strings.Repeat("/x", 2000) + strings.Repeat("/..", 2000) + "/admin",
	}
	expect(http.StatusOK, ambiguous...) // no pool has paths

	r.cfg.Backends = append(r.cfg.Backends, haproxy.Backend{
		Name: "admin", Paths: []string{"/admin", "/café", "/th%C3%A9", "/c++/b"}, Maintenance: haproxy.Maintenance{IsOn: true},
	})
	r.apply()
	expect(http.StatusServiceUnavailable, "/admin", "//admin/", "///admin", "/./admin", "/././/admin/.", "/x/../admin/", "/../../admin",
		"//x/../admin", "/x/./../admin", "/a/b/c/../../../admin", "/a/../b/../admin", "/.../../admin", "/%61dmin", "/x/%2e%2E/admin",
		"/%2fadmin", "/admin%2Fx", "/admin;v=1/x", "/;/admin", `/\admin`, "/%61dmin/100%", "/%61dmin/%00", "/%0a/../admin", "/%00/../admin",
		"/caf%C3%A9", "/caf%c3%a9/x", "/th%C3%A9", "/c++//b", "http://a.test//admin", "/admin/..%0a", "/x/../admin/..%0a")
	expect(http.StatusOK, "/", "//", "/..", "/x/..", "/admin/../x", "/administrator", "/x//admin", "/x/..admin", "/.admin", "/%2561dmin",
		"/x?next=/../admin", "/projects/a%2Fb", "/a/b/../../x/admin", "/cafe")
	expect(http.StatusBadRequest, ambiguous...)

	r.cfg.Backends[1].Paths = []string{"/m;v=1", "/日本"} // without a reload
	r.cfg.Backends[0].HTTPSOnly = true
	r.apply()
	expect(http.StatusServiceUnavailable, "//m;v=1/x", "/%E6%97%A5%E6%9C%AC")
	expect(http.StatusPermanentRedirect, "/m;v=2", "/.well-known/acme-challenge/../../x", "/.well-known/acme-challenge/%2e%2e/%2e%2e/x")
	expect(http.StatusOK, "/.well-known/acme-challenge/token")
	if drift, err := r.sync.Audit(t.Context()); err != nil || len(drift) > 0 {
		t.Errorf("audit: %v, %v", drift, err)
	}
}

// TestSpoofedHeaders: headers that describe a client pass only from trusted proxies.
func TestSpoofedHeaders(t *testing.T) {
	t.Parallel()
	const proxy, client = "127.0.0.9", "127.0.0.20"
	r := newRig(t)
	r.serveHandler(mirrorRequest, inventory.Backend{Fall: 1000})
	expect := func(from string, passes bool) {
		t.Helper()
		for _, name := range []string{
			"X-Real-IP", "Forwarded", "X-Forwarded-For", "X-Forwarded-Host", "x-forwarded-PORT", "X-Forwarded-Prefix", "X_Forwarded_For",
			"X_Real_IP", "True-Client-IP", "CF-Connecting-IP", "X-Original-URL", "Proxy-Client-IP", "WL-Proxy-Client-IP", "Cf-Pseudo-IPv4",
			"X-Appengine-User-IP", "X-Remote-Addr", "X-ARR-SSL", "X-Forwarded-Client-Cert", "X-SSL-Client-CN", "Client-Cert",
		} {
			_, seen := r.mirrored(visit{from: from, lines: name + ": forged\r\nX-Request-Id: 1\r\n"})
			elements := strings.Split(strings.Join(seen.Values(name), ", "), ", ")
			if slices.Contains(elements, "forged") != passes || seen.Get("X-Request-Id") != "1" {
				t.Errorf("%s from %s, should pass: %v; the application got %v", name, from, passes, seen)
			}
		}
		if status, _ := r.mirrored(visit{from: from, lines: "X-Real_IP: forged\r\n"}); (status == http.StatusOK) != passes {
			t.Errorf("X-Real_IP from %s: status %d", from, status)
		}
	}
	expect(client, true)
	r.cfg.StripProxyHeaders = true
	r.apply()
	expect(client, false)
	r.cfg.StripProxyHeaders, r.cfg.TrustedProxies = false, []netip.Prefix{netip.MustParsePrefix(proxy + "/32")}
	r.apply()
	expect(client, false)
	expect(proxy, true)
	if _, seen := r.mirrored(visit{from: client, lines: "Connection: X-Forwarded-For\r\n"}); strings.Contains(
		strings.ToLower(fmt.Sprint(seen["Connection"])), "forwarded") {
		t.Errorf("the application got Connection: %v", seen["Connection"])
	}
}

// TestForwardedAddresses: each way to write a client in X-Forwarded-For identifies it.
func TestForwardedAddresses(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.cfg.TrustedProxies = []netip.Prefix{netip.MustParsePrefix("127.0.0.9/32"), netip.MustParsePrefix("2001:db8:f::/48")}
	r.template(strings.Replace(haproxy.DefaultTemplate(), "    use_backend %[var(txn.pool)]", "    http-request set-header Client %[src]\n    use_backend %[var(txn.pool)]", 1))
	r.serveHandler(mirrorRequest, inventory.Backend{Fall: 1000})
	for header, want := range map[string]string{
		"198.51.100.7": "198.51.100.7", "198.51.100.7:443": "198.51.100.7", "::ffff:198.51.100.7": "198.51.100.7",
		"[::ffff:198.51.100.7]:1": "198.51.100.7", "2001:db8::7": "2001:db8::7", "[2001:db8::7]": "2001:db8::7",
		"[2001:db8::7]:443": "2001:db8::7", "203.0.113.1, 198.51.100.7, [2001:db8:f::1]:80": "198.51.100.7",
		"203.0.113.1, unknown": "127.0.0.9",
	} {
		if _, seen := r.mirrored(visit{from: "127.0.0.9", lines: "X-Forwarded-For: " + header + "\r\n"}); seen.Get("Client") != want {
			t.Errorf("%s: the client is %q, want %s", header, seen.Get("Client"), want)
		}
	}
}

// TestPageTypes: a page is sent with its media type, and without a byte order mark.
func TestPageTypes(t *testing.T) {
	t.Parallel()
	for page, want := range map[string]string{
		"\uFEFF<p>Café</p>": "text/html; charset=utf-8", "\uFEFF{\"error\": 1}\n": "application/json", "[soon]": "text/plain; charset=utf-8",
	} {
		r := newRig(t)
		r.serveHandler(mirrorRequest, inventory.Backend{Maintenance: &inventory.Maintenance{Enabled: true, Page: page}})
		_, header, body, err := visit{}.send(r.front)
		if err != nil || header.Get("Content-Type") != want || body != strings.TrimPrefix(page, "\uFEFF") {
			t.Errorf("%q: %v, %q, %v", page, header, body, err)
		}
	}
	for page, want := range map[string]string{"Caf\xe9": "not valid UTF-8", "\xff\xfea\x00": "UTF-16", strings.Repeat("x", 13000): "13000 bytes"} {
		if got := inventory.Checks["page"](page); !strings.Contains(got, want) {
			t.Errorf("%.10q: %q, want %q", page, got, want)
		}
	}
}
