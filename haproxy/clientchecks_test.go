package haproxy_test

import (
	"strings"
	"testing"

	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/inventory"
)

func TestHealthCheckHasTheSchemeOfClients(t *testing.T) {
	t.Parallel()
	on, behindProxy := new(true), map[string]string{"x-forwarded-proto": "https"}
	for name, test := range map[string]struct {
		backend        inventory.Backend
		hasHTTPS, want bool
	}{
		"HTTPS":                  {inventory.Backend{HealthAsClient: on}, true, true},
		"plain HTTP":             {inventory.Backend{HealthAsClient: on}, false, false},
		"an older pool":          {inventory.Backend{}, true, false},
		"turned off":             {inventory.Backend{HealthAsClient: new(false)}, true, false},
		"it expects a redirect":  {inventory.Backend{HealthAsClient: on, HealthStatus: "301"}, true, false},
		"it expects 204":         {inventory.Backend{HealthAsClient: on, HealthStatus: "204"}, true, true},
		"HTTPS at another proxy": {inventory.Backend{HealthAsClient: on, RequestHeaders: behindProxy}, false, true},
	} {
		base := haproxy.Config{Global: haproxy.Global{AdminSocket: "/run/admin.sock"}, Binds: []haproxy.Bind{{Address: ":80"}}}
		if test.hasHTTPS {
			base.Binds = append(base.Binds, haproxy.Bind{Address: ":443", Certificate: "/etc/site.pem"})
		}
		pools := inventory.MapOf(map[string]*inventory.Pool{"web": {PoolSpec: inventory.PoolSpec{Name: "web", Backend: test.backend}}})

		file := string(must(haproxy.Render(nil, haproxy.Wanted(base, pools, inventory.Droplets{}))))
		if got := strings.Contains(file, "hdr Host localhost hdr X-Forwarded-Proto https\n"); got != test.want {
			t.Errorf("%s: the check claims HTTPS: got %t, want %t", name, got, test.want)
		}
	}
}
