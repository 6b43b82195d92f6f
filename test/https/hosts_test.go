package https_test

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/certificates"
	"github.com/doproxy/doproxy/certificates/certificatestest"
)

const (
	wildcard = "*.example.com"
	shop     = "shop.example.com"
	renamed  = "hosts: [example.org], redirect_hosts: [example.com]"

	// orderTime exceeds the time from a change to its certificates.
	orderTime = 8 * time.Second
)

var errNoRecord = errors.New("it has no A or AAAA record")

// siteFile returns a file with the given keys of ingress.https, of a pool's backend and of ingress.
func (c *cluster) siteFile(https, backend string, ingress ...string) string {
	return c.write(fmt.Sprintf(`ingress: {https: {directory: %q, %s}, %s}
pools: [{name: web, template: {region: nyc3, size: s-1vcpu-1gb, image: debian-13-x64}, backend: {health_host: app, %s}}]`,
		first, https, strings.Join(ingress, ", "), backend))
}

// change runs a command after its dry run, and returns the warnings and notices of each.
func (c *cluster) change(args ...string) (outputs []string) {
	c.T().Helper()
	flags := []string{"--dry-run", "--no-wait"}
	if c.skipsDryRuns {
		flags = flags[1:]
	}
	for _, flag := range flags {
		out, errs, exit := c.Try(append(args, flag)...)
		if exit != 0 {
			c.T().Fatalf("%v %s: got exit code %d, want 0\n%s%s", args, flag, exit, out, errs)
		}
		for line := range strings.Lines(out) {
			if strings.Contains(line, "WARNING") {
				errs += line
			}
		}
		outputs = append(outputs, errs)
	}
	time.Sleep(orderTime)
	return outputs
}

func (c *cluster) applySite(https, backend string, ingress ...string) []string {
	c.T().Helper()
	return c.change("apply", "--remove-safeguards", "-f", c.siteFile(https, backend, ingress...))
}

func (c *cluster) expectText(want string, outputs ...string) {
	c.T().Helper()
	for _, got := range outputs {
		if !strings.Contains(got, want) {
			c.T().Errorf("got %q, want it to contain %q", got, want)
		}
	}
}

func (c *cluster) output(args ...string) string {
	out, errs, _ := c.Try(args...)
	return out + errs
}

func (c *cluster) expectNoProblem() {
	c.T().Helper()
	time.Sleep(pageDelay)
	if got := c.output("status"); strings.Contains(got, "warning https.") || strings.Contains(got, "critical https.") {
		c.T().Errorf("got the status\n%s\nwant no problem with certificates", got)
	}
}

func (c *cluster) expectLoaded(name string, want bool) {
	c.T().Helper()
	if got := c.Nodes[0].HAProxy.Certificates()[name] != nil; got != want {
		c.T().Errorf("HAProxy has a certificate for %s: got %t, want %t", name, got, want)
	}
}

func (c *cluster) expectRedirect(host string, want bool) {
	c.T().Helper()
	if got := slices.Contains(c.Nodes[0].HAProxy.Backend("web").RedirectHosts, host); got != want {
		c.T().Errorf("HAProxy redirects %s: got %t, want %t", host, got, want)
	}
	if got := c.output("route", "https://"+host+"/"); strings.Contains(got, "308") != want {
		c.T().Errorf("got the route\n%s\nwant a redirect: %t", got, want)
	}
}

func TestRenameToUnlistedName(t *testing.T) {
	run(t, 1, func(c *cluster) {
		const problem = "example.org has no TLS certificate"
		c.applySite("names: [example.com]", "hosts: [example.com]")
		if _, errs, exit := c.TryInTerminal("n\n", "apply", "--no-wait", "-f", c.siteFile("names: [example.com]", renamed)); exit == 0 {
			t.Errorf("got exit code 0, want a question that was declined: %s", errs)
		}
		c.expectText(problem, c.applySite("names: [example.com]", renamed)...)
		c.expectText(problem, c.output("status"), c.output("verify"), c.output("https", "list"))
		c.expectRedirect("example.com", true) // nothing is ordered, and a CDN may have the certificate
		c.expectPages()

		c.applySite("", renamed)
		c.expectNoProblem()
	})
}

func TestNewRedirectWaitsForCertificate(t *testing.T) {
	run(t, 1, func(c *cluster) {
		c.applySite("", "hosts: [example.com], redirect_hosts: [www.example.com]")
		c.setFault("locate", errNoRecord)
		c.expectText("waits until example.org", c.applySite("", "hosts: [example.org], redirect_hosts: [example.com, www.example.com]")...)
		c.Skip(time.Hour)
		time.Sleep(orderTime)
		c.expectRedirect("example.com", false)
		c.expectRedirect(site, false)

		c.setFault("locate", nil)
		time.Sleep(orderTime)
		c.expectRedirect("example.com", true)
		c.expectRedirect(site, true)
	})
}

func TestRedirectWaitsOnlyIfHarmless(t *testing.T) {
	run(t, 1, func(c *cluster) {
		c.applySite("", "hosts: [example.com]")
		c.setFault("locate", errNoRecord)
		for _, test := range []struct {
			https, rules string
			isRedirected bool
		}{
			{"", "{path: /admin, deny: true}", false},
			{"", "{host: example.org, path: /admin, deny: true}", true},
			{"plain_http: [example.org]", "", true},
		} {
			c.applySite(test.https, renamed+", rules: ["+test.rules+"]")
			c.expectRedirect("example.com", test.isRedirected)
			c.applySite("", "hosts: [example.com]")
		}

		c.apply(`pools: [{name: admin, min: 0, template: {region: nyc3, size: s-1vcpu-1gb, image: debian-13-x64},
  backend: {hosts: [example.org], paths: [/admin], access: [{allow: [192.0.2.1]}]}}]`)
		c.applySite("", renamed)
		c.expectRedirect("example.com", true)
	})
}

func TestRedirectThatCannotWaitIsAProblem(t *testing.T) {
	run(t, 1, func(c *cluster) {
		const backend = renamed + ", rules: [{host: example.org, path: /admin, deny: true}]"
		const problem = "example.org has no TLS certificate yet, but example.com redirects"
		c.applySite("", "hosts: [example.com]")
		c.setFault("locate", errNoRecord)
		if _, errs, exit := c.TryInTerminal("n\n", "apply", "--no-wait", "-f", c.siteFile("", backend)); exit == 0 {
			t.Errorf("got exit code 0, want a question that was declined: %s", errs)
		}
		c.expectText(problem, c.applySite("", backend)...)
		c.expectText("critical", c.output("status"))
		c.expectText(problem, c.output("status"))
	})
}

func TestWaitForCertificateKeepsTheRulesOfTheSite(t *testing.T) {
	run(t, 1, func(c *cluster) {
		c.applySite("", "hosts: [example.com]")
		c.setFault("locate", errNoRecord)
		c.applySite("", renamed+", rules: [{host: example.org, path: /secret, respond: {status: 410}}]")
		c.expectRedirect("example.com", false)
		c.expectText("410", c.output("route", "https://example.com/secret"))
	})
}

func TestSiteBehindCDNKeepsWorking(t *testing.T) {
	run(t, 1, func(c *cluster) {
		const backend = "hosts: [cdn.customer.example], redirect_hosts: [example.com]"
		c.applySite("", backend)
		c.expectPages()
		c.expectLoaded("example.com", true)
		c.expectRedirect("example.com", true)

		c.expectText("no TLS certificate covers cdn.customer.example",
			c.applySite("names: [example.com]", "hosts: [example.com, cdn.customer.example]")...)
		c.expectNoProblem()
		c.expectPages()
	})
}

func TestUnlistedHostIsAProblem(t *testing.T) {
	run(t, 1, func(c *cluster) {
		const backend = "hosts: [example.com, example.org]"
		c.applySite("", backend)
		c.expectText("certificate of example.org is no longer renewed", c.applySite("names: [example.com]", backend)...)
		c.expectText("warning https.uncovered", c.output("status"))
		c.expectText("list the name in ingress.https.names", c.output("status"))
		c.expectPages()

		for range 2 { // the second week ends the life of an ordinary tombstone
			c.Skip(8 * day)
			time.Sleep(pageDelay)
			c.expectLoaded("example.org", false)
			c.expectText("critical https.self_signed", c.output("status"))
		}

		c.applySite("names: [example.com], plain_http: [example.org]", backend)
		c.expectNoProblem()
		if got := c.State().SiteCertificates.Get("example.org"); got != nil {
			t.Errorf("got the record %+v, want none", got)
		}
	})
}

func TestDeletedWildcardWaitsForItsHosts(t *testing.T) {
	run(t, 1, func(c *cluster) {
		c.change("https", "add", replacing, c.issue(own{names: []string{"example.com", wildcard}, life: 90 * day}))
		c.applySite("", "hosts: [example.com, shop.example.com]")
		c.setFault("locate", errNoRecord)
		c.expectText(shop, c.change("https", "delete", "example.com", "--yes")...)
		c.expectText(shop, fmt.Sprint(c.watch(wildcard)))
		c.Skip(8 * day)
		c.expectPages()
		c.expectLoaded(wildcard, true)

		c.setFault("locate", nil)
		time.Sleep(orderTime)
		c.must(c.watch(wildcard))
		c.expectIssuer(shop, first)
		c.expectLoaded(wildcard, false)
	})
}

func TestDeletionWaitsForNoUnorderedHost(t *testing.T) {
	run(t, 1, func(c *cluster) {
		c.change("https", "add", replacing, c.issue(own{names: []string{wildcard}, life: 90 * day}))
		c.applySite("names: [example.org]", "hosts: [shop.example.com]")
		c.expectText(shop, c.change("https", "delete", wildcard, "--yes")...)
		c.expectLoaded(wildcard, false)

		c.applySite("names: [example.org]", "hosts: [shop.example.com, never.example.com]")
		c.expectPages("https.self_signed/" + shop)
	})
}

func TestDeletionBelowExpiredWildcard(t *testing.T) {
	run(t, 1, func(c *cluster) {
		c.change("https", "add", replacing, c.issue(own{names: []string{wildcard}, life: day}))
		c.change("https", "add", replacing, c.issue(own{names: []string{shop}, life: 90 * day}))
		c.applySite("", "hosts: [shop.example.com]")
		c.Skip(2 * day)
		c.Doproxy("https", "delete", shop, "--yes")
		c.expectLoaded(shop, false)
	})
}

func TestListedNameKeepsItsCertificate(t *testing.T) {
	run(t, 1, func(c *cluster) {
		c.applySite("names: [www.example.com]", "")
		c.change("https", "add", replacing, c.issue(own{names: []string{wildcard}, life: 900 * day, isUntrusted: true}))
		c.applySite("names: [www.example.com, shop.example.com]", "")
		for range 2 {
			c.Skip(70 * day)
			time.Sleep(pageDelay)
		}
		c.expectIssuer(site, first)
		c.expectLoaded(shop, false)
	})
}

func TestValidWildcardBeatsExpiredName(t *testing.T) {
	run(t, 1, func(c *cluster) {
		c.change("https", "add", replacing, c.issue(own{names: []string{shop}, life: time.Minute, isRSA: true}))
		c.change("https", "add", replacing, c.issue(own{names: []string{wildcard}, life: day, isRSA: true}))
		c.expectLoaded(shop, true)

		time.Sleep(time.Minute)
		c.expectLoaded(shop, false)
		c.expectText(wildcard, c.listed(shop).GetCoveredBy())
	})
}

//test:schedule normal (a real DNS server)
func TestCDNThatBlocksChallenges(t *testing.T) {
	cdn := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(526) }))
	defer cdn.Close()
	address, port, _ := strings.Cut(cdn.Listener.Addr().String(), ":")
	ca := certificatestest.Start(t, certificatestest.Options{})
	ca.SetAddresses(shop, address)
	blocked := certificates.Network{NameServer: ca.DNS}.Locate(t.Context(), certificates.Question{Name: shop, Port: port})

	run(t, 1, func(c *cluster) {
		c.setFault("locate", blocked)
		for proxy, fix := range map[string]string{address: "/.well-known/acme-challenge/", "192.0.2.1": "point its DNS records"} {
			c.applySite("", "hosts: [shop.example.com]", "trusted_proxies: ["+proxy+"]")
			c.expectPages()
			c.expectText(fix, c.output("status"))
		}
	})
}

func TestAllowListOfTrustedProxies(t *testing.T) {
	run(t, 1, func(c *cluster) {
		for allowed, want := range map[string]bool{
			"192.0.2.0/24": true, "192.0.2.7": true, "192.0.2.0/23": false, "192.0.2.7, 203.0.113.1": false, "cloudflare": false,
		} {
			got := c.output("apply", "--dry-run", "-f", c.siteFile("", "access: [{allow: ["+allowed+"]}]", "trusted_proxies: [192.0.2.0/24]"))
			if strings.Contains(got, "admits no visitor") != want {
				t.Errorf("allow %s: got\n%s\nwant a warning: %t", allowed, got, want)
			}
		}
	})
}
