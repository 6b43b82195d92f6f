package haproxy_test

import (
	"encoding/base64"
	"flag"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"strings"
	"testing"
	"time"

	"golang.org/x/crypto/bcrypt"

	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/inventory"
)

var optionSeed = flag.Uint64("breadth.seed", 1, "the seed of BenchmarkOptionCost's networks")

// optionCosts set an option of the first pool to n entries, none of which applies to the request. limit is the most that it takes,
// except for headers, of which the benchmark's own server and client take fewer.
var optionCosts = []struct {
	name         string
	usual, limit int
	set          func(cfg *haproxy.Config, n int)
}{
	{"deny", 5, 1000, func(cfg *haproxy.Config, n int) {
		cfg.Backends[0].Options.Access = []inventory.AccessRule{{Deny: lists.Map(randomNetworks(n), netip.Prefix.String)}}
	}},
	{"allow", 5, 1000, func(cfg *haproxy.Config, n int) {
		allow := append(lists.Map(randomNetworks(n-1), netip.Prefix.String), "127.0.0.0/8")
		cfg.Backends[0].Options.Access = []inventory.AccessRule{{Allow: allow}}
	}},
	{"trusted_proxies", 5, 100, func(cfg *haproxy.Config, n int) { cfg.TrustedProxies = randomNetworks(n) }},
	{"rate_limit.exempt", 5, 100, func(cfg *haproxy.Config, n int) {
		cfg.Backends[0].RateLimit = &haproxy.RateLimit{Requests: 1_000_000, Period: time.Second, Exempt: randomNetworks(n)}
	}},
	{"redirects", 5, 100, func(cfg *haproxy.Config, n int) {
		for i := range n {
			cfg.Backends[0].Options.Redirects = append(cfg.Backends[0].Options.Redirects, inventory.Redirect{Path: fmt.Sprint("/old", i), To: "/"})
		}
	}},
	{"rules", 5, 50, func(cfg *haproxy.Config, n int) {
		for i := range n {
			cfg.Backends[0].Options.Rules = append(cfg.Backends[0].Options.Rules, inventory.Rule{Path: fmt.Sprint("/private", i), Deny: true})
		}
	}},
	{"request_headers", 2, 20, func(cfg *haproxy.Config, n int) { cfg.Backends[0].RequestHeaders = numberedHeaders(n) }},
	{"response_headers", 2, 20, func(cfg *haproxy.Config, n int) { cfg.Backends[0].ResponseHeaders = numberedHeaders(n) }},
	{"sticky_cookie", 1, 1, func(cfg *haproxy.Config, _ int) { cfg.Backends[0].StickyCookie = "server" }},
	{"request_id", 1, 1, func(cfg *haproxy.Config, _ int) { cfg.Backends[0].Options.RequestID = "X-Request-Id" }},
	{"compression", 1, 1, func(cfg *haproxy.Config, _ int) { cfg.Backends[0].Options.Compression = true }},
	{"max_body_mib", 1, 1, func(cfg *haproxy.Config, _ int) { cfg.Backends[0].Options.MaxBodyMiB = 10 }},
}

// BenchmarkOptionCost is BenchmarkRequestCost for a pool with each HTTP option, at its usual size and at its limit.
func BenchmarkOptionCost(b *testing.B) {
	for _, option := range optionCosts {
		b.Run(option.name, func(b *testing.B) {
			c := &costBench{b: b, scheme: "http", server: startFastServer(b)}
			c.startDoproxy("without", 1, "example.com")
			for _, n := range lists.Set([]int{option.usual, option.limit}) {
				c.change = func(cfg *haproxy.Config) { option.set(cfg, n) }
				c.startDoproxy(fmt.Sprint(n), 1, "example.com")
			}
			c.compare(measuredProxy.sendSmallRequests)
		})
	}

	b.Run("basic_auth", func(b *testing.B) {
		c := &costBench{b: b, scheme: "http", server: startFastServer(b)}
		c.startDoproxy("without", 1, "example.com")
		users := map[string]string{"a": string(must(bcrypt.GenerateFromPassword([]byte("b"), 5)))}
		c.change = func(cfg *haproxy.Config) { // the benchmark connects with a request for /
			cfg.Backends[0].Options.Access = []inventory.AccessRule{{Path: "/admin", BasicAuth: users}}
		}
		c.startDoproxy("1", 1, "example.com")
		request := strings.NewReplacer("GET /", "GET /admin", "\r\n\r\n",
			"\r\nAuthorization: Basic "+base64.StdEncoding.EncodeToString([]byte("a:b"))+"\r\n\r\n").Replace(costRequest)
		c.compare(func(p measuredProxy, b *testing.B) int { return p.sendBatches(b, request, 1) })
	})
}

// randomNetworks returns n different networks, none of them on loopback.
func randomNetworks(n int) (networks []netip.Prefix) {
	for _, i := range rand.New(rand.NewPCG(*optionSeed, 0)).Perm(1 << 16)[:n] {
		networks = append(networks, netip.PrefixFrom(netip.AddrFrom4([4]byte{10, byte(i >> 8), byte(i), 0}), 24))
	}
	return networks
}

func numberedHeaders(n int) map[string]string {
	headers := map[string]string{}
	for i := range n {
		headers[fmt.Sprint("X-H", i)] = "v"
	}
	return headers
}
