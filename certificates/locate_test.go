package certificates

import (
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strconv"
	"strings"
	"testing"

	"github.com/doproxy/doproxy/certificates/certificatestest"
)

// TestLocate asks where names lead that have a proxy in front, several addresses, or a redirect that no authority follows.
func TestLocate(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	port := strconv.Itoa(listener.Addr().(*net.TCPAddr).Port)
	serve := func(l net.Listener, handler http.HandlerFunc) {
		s := httptest.NewUnstartedServer(handler)
		s.Listener.Close()
		s.Listener = l
		s.Start()
		t.Cleanup(s.Close)
	}
	serve(listener, func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintf(w, "%s.print", strings.TrimPrefix(r.URL.Path, "/.well-known/acme-challenge/"))
	})
	other, err := net.Listen("tcp", "127.0.0.9:"+port)
	if err != nil {
		t.Fatal(err)
	}
	serve(other, func(w http.ResponseWriter, r *http.Request) {
		switch host, _, _ := strings.Cut(r.Host, ":"); host {
		case "proxied.example.com":
			http.Redirect(w, r, "http://www.example.com:"+port+r.URL.Path, http.StatusMovedPermanently)
		case "inward.example.com":
			http.Redirect(w, r, "http://127.0.0.1:"+port+r.URL.Path, http.StatusFound)
		case "loop.example.com":
			http.Redirect(w, r, r.URL.Path, http.StatusFound)
		default:
			fmt.Fprint(w, "a secret of another machine")
		}
	})
	// A machine that cannot reach its own public address gets no answer there, and is not refused either.
	silent, err := net.Listen("tcp", "127.0.0.7:"+port)
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	go func() {
		for {
			conn, err := silent.Accept()
			if err != nil {
				return
			}
			conn.Close()
		}
	}()
	dns := certificatestest.Start(t, certificatestest.Options{HTTPPort: 1})
	for name, addresses := range map[string][]string{
		"www.example.com": {"127.0.0.1"}, "proxied.example.com": {"127.0.0.9"}, "inward.example.com": {"127.0.0.9"}, "loop.example.com": {"127.0.0.9"},
		"half.example.com": {"127.0.0.1", "127.0.0.9"}, "down.example.com": {"127.0.0.1", "127.0.0.8"}, "gone.example.com": {"127.0.0.8"},
		"silent.example.com": {"127.0.0.7"},
	} {
		dns.SetAddresses(name, addresses...)
	}
	for _, test := range []struct {
		name string
		own  []netip.Addr
		want string // in the reason; empty: it leads here
	}{
		{"www.example.com", nil, ""},
		{"proxied.example.com", nil, ""},
		{"down.example.com", nil, ""}, // one load balancer does not answer
		{"half.example.com", nil, "it resolves to 127.0.0.9, which responds with 200 and is not a load balancer"},
		{"inward.example.com", nil, "a redirect that CAs do not follow"},
		{"loop.example.com", nil, "a redirect that CAs do not follow"},
		{"gone.example.com", nil, "it resolves to 127.0.0.8, which is not responding"},
		{"silent.example.com", nil, "it resolves to 127.0.0.7, which is not responding"},
		{"silent.example.com", []netip.Addr{netip.MustParseAddr("127.0.0.7")}, ""},
		{"gone.example.com", []netip.Addr{netip.MustParseAddr("127.0.0.8")}, "it resolves to 127.0.0.8, which is not responding"}, // its HAProxy begins
	} {
		err := Network{NameServer: dns.DNS}.Locate(t.Context(), Question{Name: test.name, Port: port, Thumbprint: "print", Own: test.own})
		if (err == nil) != (test.want == "") || err != nil && (!strings.Contains(err.Error(), test.want) || strings.Contains(err.Error(), "secret")) {
			t.Errorf("%s: %v; want %q", test.name, err, test.want)
		}
	}
	for _, test := range []struct {
		name string
		own  []netip.Addr
		want bool
	}{
		{"proxied.example.com", nil, true},
		{"half.example.com", nil, true},
		{"gone.example.com", []netip.Addr{netip.MustParseAddr("127.0.0.8")}, true},
		{"gone.example.com", nil, false},
		{"loop.example.com", nil, false},
	} {
		err := Network{NameServer: dns.DNS}.Locate(t.Context(), Question{Name: test.name, Port: port, Thumbprint: "print", Own: test.own})
		if got := reachesCluster(err); got != test.want {
			t.Errorf("clients of %s arrive at %v: got %t, want %t", test.name, test.own, got, test.want)
		}
	}
	if refuseLinkLocal("tcp", "[fe80::1]:80", nil) == nil || refuseLinkLocal("tcp", "192.0.2.1:80", nil) != nil {
		t.Error("which addresses a name may lead to")
	}
}
