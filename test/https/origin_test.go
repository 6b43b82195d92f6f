package https_test

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/doproxy/doproxy/test/agenttest"
)

const (
	originRSA     = "CloudFlare Origin SSL Certificate Authority"
	originECC     = "CloudFlare Origin SSL ECC Certificate Authority"
	originProblem = "https.origin_exposed"
)

var cdnAddress = netip.MustParseAddr("192.0.2.80")

// zone resolves every name to the CDN, except shop.
type zone struct {
	mu   sync.Mutex
	shop []netip.Addr
	err  error
}

func (z *zone) resolve(name string) ([]netip.Addr, error) {
	z.mu.Lock()
	defer z.mu.Unlock()
	if name != shop {
		return []netip.Addr{cdnAddress}, nil
	}
	return z.shop, z.err
}

func (z *zone) set(err error, addresses ...netip.Addr) {
	z.mu.Lock()
	defer z.mu.Unlock()
	z.shop = addresses
	z.err = err
}

// runBehindCDN runs a test on a site whose certificate is from a CA with the given organizational unit.
func runBehindCDN(t *testing.T, unit, https string, test func(c *cluster, dns *zone, direct netip.Addr)) {
	t.Helper()
	dns := &zone{shop: []netip.Addr{cdnAddress}}
	runWith(t, agenttest.Options{Nodes: 1, Resolve: dns.resolve}, func(c *cluster) {
		c.skipsDryRuns = true
		c.change("https", "add", replacing, c.issue(own{names: []string{"example.com", wildcard}, life: 900 * day, isUntrusted: true, unit: unit}))
		c.applySite(https, "hosts: [example.com, shop.example.com]")
		test(c, dns, c.State().Nodes.Get(c.Nodes[0].Name).PublicIPv4)
	})
}

func TestOriginCertificateWithoutCDNPages(t *testing.T) {
	for _, unit := range []string{originRSA, originECC} {
		runBehindCDN(t, unit, "", func(c *cluster, dns *zone, direct netip.Addr) {
			c.expectPages()
			c.expectNoProblem()

			dns.set(nil, cdnAddress, direct)
			c.expectText(shop+" resolves directly to", c.output("verify"))
			c.expectPages(originProblem + "/" + shop)
			c.expectText("critical "+originProblem, c.output("status"))

			dns.set(nil, cdnAddress)
			c.expectNoProblem()
		})
	}
}

func TestOriginCertificateIsNoProblem(t *testing.T) {
	for name, test := range map[string]struct {
		unit, https string
		err         error
	}{
		"private CA":     {},
		"plain HTTP":     {unit: originRSA, https: "plain_http: [shop.example.com]"},
		"lookup fails":   {unit: originRSA, err: errors.New("timed out")},
		"no DNS records": {unit: originRSA, err: &net.DNSError{IsNotFound: true}},
	} {
		t.Run(name, func(t *testing.T) {
			runBehindCDN(t, test.unit, test.https, func(c *cluster, dns *zone, direct netip.Addr) {
				dns.set(test.err, direct)
				c.expectNoProblem()
				c.expectPages()
			})
		})
	}
}

func TestOriginProblemOutlastsOnlyShortDNSFailure(t *testing.T) {
	runBehindCDN(t, originRSA, "", func(c *cluster, dns *zone, direct netip.Addr) {
		dns.set(nil, direct)
		time.Sleep(pageDelay)

		dns.set(errors.New("timed out"))
		time.Sleep(2 * time.Minute)
		c.expectText("critical "+originProblem, c.output("status"))

		time.Sleep(3 * time.Minute)
		c.expectNoProblem()
	})
}

func TestOriginProblemFailsNoCommandThatFixesIt(t *testing.T) {
	runBehindCDN(t, originRSA, "", func(c *cluster, dns *zone, direct netip.Addr) {
		dns.set(nil, direct)
		time.Sleep(pageDelay)

		c.Doproxy("https", "add", c.issue(own{names: []string{"example.com", shop}, life: 900 * day, unit: originECC}))
		c.Doproxy("https", "delete", wildcard, "--yes")
		c.Doproxy("https", "delete", shop, "--yes")
		c.expectIssuer(shop, first)
		if got := c.output("status"); strings.Contains(got, "critical "+originProblem) {
			t.Errorf("got the status\n%s\nwant no %s", got, originProblem)
		}
	})
}

func TestApplyWarnsOfNewHostWithOriginCertificate(t *testing.T) {
	const (
		warning = "trusted only through Cloudflare"
		pool    = "{name: docs, min: 0, template: {region: nyc3, size: s-1vcpu-1gb, image: debian-13-x64}, backend: {hosts: [%s]}}"
	)
	for name, test := range map[string]struct {
		unit, https, host string
		want              bool
	}{
		"origin certificate": {unit: originRSA, host: "docs.example.com", want: true},
		"private CA":         {host: "docs.example.com"},
		"plain HTTP":         {unit: originRSA, https: "plain_http: [docs.example.com]", host: "docs.example.com"},
		"other domain":       {unit: originRSA, host: "docs.example.org"},
	} {
		t.Run(name, func(t *testing.T) {
			runBehindCDN(t, test.unit, test.https, func(c *cluster, _ *zone, _ netip.Addr) {
				file := c.write(fmt.Sprintf(pool, test.host))
				for _, flag := range []string{"--dry-run", "--no-wait"} {
					if out := c.output("apply", "-f", file, flag); strings.Contains(out, warning) != test.want {
						t.Errorf("%s: got\n%s\nwant %q in it: %t", flag, out, warning, test.want)
					}
				}

				if out := c.output("apply", "-f", file, "--no-wait"); strings.Contains(out, warning) {
					t.Errorf("got\n%s\nwant no warning about a host that is not new", out)
				}
			})
		})
	}
}
