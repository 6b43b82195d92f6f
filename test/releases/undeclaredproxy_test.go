package releases_test

import (
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/test/agenttest"
)

func TestStatusNamesTrustedProxiesBehindUndeclaredProxy(t *testing.T) {
	const cloudflare, private, public = "172.64.0.9", "10.132.0.9", "198.51.100.7"
	runWith(t, agenttest.Options{Nodes: 2}, shop("min: 1"), func(s site) {
		send := func(node int, from string) {
			s.Nodes[node].HAProxy.SetClientAddress(from)
			for range 30 {
				_, err := s.Nodes[node].HAProxy.Get(s.Context(), "shop", "/")
				s.check(err)
			}
		}
		want := func(when string, warns bool) {
			t.Helper()
			time.Sleep(2 * time.Minute)
			if got, _ := s.try("status"); strings.Contains(got, "ingress.trusted_proxies is not set") != warns {
				t.Errorf("%s: got %s, want a warning: %t", when, got, warns)
			}
		}

		send(0, private)
		want("with private clients", true)
		s.expect(0, "apply --yes -f "+s.file("ingress: {strip_proxy_headers: true}"))
		want("once the owner has chosen", false)

		s.expect(0, "apply --yes -f "+s.file("ingress: {fail_after: 1s}"))
		send(1, public)
		want("if only a monitor of the other node is private", false)

		send(1, cloudflare)
		send(1, cloudflare)
		want("behind Cloudflare", true)
		time.Sleep(2 * time.Hour)
		want("long after the last request", false)

		send(1, cloudflare)
		want("behind Cloudflare again", true)
		s.expect(0, "apply --yes -f "+s.file("ingress: {trusted_proxies: [cloudflare]}"))
		want("once it is declared", false)
	})
}
