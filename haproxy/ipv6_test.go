package haproxy_test

import (
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"os"
	"testing"

	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/inventory"
)

// TestClientAddressesWithBothFamilies: beside [::], which Linux also gives IPv4 connections, the IPv4 bind takes all IPv4 clients, so that
// X-Forwarded-For and trusted proxies see plain addresses.
func TestClientAddressesWithBothFamilies(t *testing.T) {
	t.Parallel()
	if addresses, _ := os.ReadFile("/proc/net/if_inet6"); len(addresses) == 0 {
		t.Skip("this machine has no IPv6")
	}
	l, err := net.Listen("tcp", ":0")
	if err != nil {
		t.Fatal(err)
	}
	port := fmt.Sprint(":", l.Addr().(*net.TCPAddr).Port)
	l.Close()
	r := newRig(t)
	r.cfg.Binds = []haproxy.Bind{{Address: "*" + port}, {Address: "[::]" + port}}
	r.cfg.TrustedProxies = []netip.Prefix{netip.MustParsePrefix("127.0.0.9/32")}
	r.serveHandler(func(w http.ResponseWriter, req *http.Request) { fmt.Fprint(w, req.Header["X-Forwarded-For"]) }, inventory.Backend{})
	r.front = "127.0.0.1" + port
	r.answers("[127.0.0.1]")
	if got, want := r.sync.Status().Binds, "0.0.0.0"+port+" [::]"+port; got != want {
		t.Errorf("the binds are %q, want %q", got, want)
	}
	for range 2 {
		for _, test := range []struct{ from, to, want string }{
			{"127.0.0.2", "127.0.0.1", "[127.0.0.2]"}, {"127.0.0.9", "127.0.0.1", "[203.0.113.1, 127.0.0.9]"}, {"::1", "[::1]", "[::1]"},
		} {
			for range 10 {
				if _, _, got, err := (visit{from: test.from, lines: "X-Forwarded-For: 203.0.113.1\r\n"}).send(test.to + port); got != test.want {
					t.Fatalf("from %s: %s, %v; want %s", test.from, got, err, test.want)
				}
			}
		}
		if err := r.sync.Reload(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
}
