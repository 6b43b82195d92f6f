package https_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/certificates"
)

func TestWaitingNamesShareOneWarning(t *testing.T) {
	run(t, 1, func(c *cluster) {
		names := customers(80)
		c.configure(first, names...)
		c.expectPages()

		out, _, _ := c.Try("status")
		if got := strings.Count(out, "problem: warning https."); got != 1 {
			t.Errorf("got %d warnings, want 1", got)
		}
		if got := strings.Count(out, "\n"); got >= len(names)/2 {
			t.Errorf("got %d lines of status, want far fewer than the %d names", got, len(names))
		}
		if got, want := c.listed(names[79]).GetReason(), "203.0.113.9"; !strings.Contains(got, want) {
			t.Errorf("got the reason %q, want one with %s", got, want)
		}
	})
}

func TestWaitingNamesDelayNoOther(t *testing.T) {
	for name, test := range map[string]struct {
		count int
		after time.Duration
	}{"during their first checks": {80, 0}, "during later checks": {300, 22 * time.Second}} {
		t.Run(name, func(t *testing.T) {
			run(t, 1, func(c *cluster) {
				addName := func(names ...string) time.Duration {
					began := time.Now()
					c.configure(first, names...)
					c.must(c.watch(names[len(names)-1]))
					return time.Since(began)
				}
				addName("a.example.com") // also creates the account
				alone := addName("b.example.com")

				c.configure(first, customers(test.count)...)
				time.Sleep(test.after)
				if got := addName(append(customers(test.count), site)...); got > alone+checkTimeout/10 {
					t.Errorf("got a certificate after %s, want about the %s that it takes without waiting names", got, alone)
				}
			})
		})
	}
}

// TestOnlyNamesWithClientsPage has more waiting names than fit into a node's report, where they sort before the site.
func TestOnlyNamesWithClientsPage(t *testing.T) {
	for step, fault := range map[string]error{
		"register": errors.New("connection refused"),
		"order":    &certificates.RefusedError{Message: "too many certificates", Limited: true, RetryAfter: time.Hour},
	} {
		t.Run(step, func(t *testing.T) {
			run(t, 1, func(c *cluster) {
				c.setFault(step, fault)
				c.configure(first, append(customers(25), site)...)
				c.expectPages("https.self_signed/" + site)
			})
		})
	}
}

// TestOnlyWildcardsWithClientsPage has two wildcards whose domains are not at DigitalOcean.
func TestOnlyWildcardsWithClientsPage(t *testing.T) {
	run(t, 1, func(c *cluster) {
		c.configure(first, "*.customer.example", "*.example.net")
		c.expectPages("https.self_signed/*.example.net")
	})
}

func TestNamePagesOnceItsClientsArrive(t *testing.T) {
	run(t, 1, func(c *cluster) {
		c.setFault("register", errors.New("connection refused"))
		c.setFault("locate", errors.New("it has no A or AAAA record"))
		c.configure(first, site)
		c.expectPages()

		c.setFault("locate", nil)
		c.expectPages("https.self_signed/" + site)
	})
}

func TestInternationalName(t *testing.T) {
	const written, ascii = "Bücher.example.org", "xn--bcher-kva.example.org"
	run(t, 1, func(c *cluster) {
		c.configure(first, written, ascii)
		if diff := cmp.Diff([]string{ascii}, c.State().Settings.Ingress.HTTPS.Names); diff != "" {
			t.Errorf("stored names (-want +got):\n%s", diff)
		}
		c.must(c.watch(written))
		c.expectIssuer(ascii, first)
		c.Doproxy("https", "renew", written)
		c.Doproxy("logs", "--host", written)
	})
}

func TestRemovedName(t *testing.T) {
	run(t, 1, func(c *cluster) {
		c.configure(first, site)
		c.must(c.watch(site))
		c.configure(first, "example.com")

		if err := c.watch(site); errorInfo(err).GetReason() != api.ReasonCertificateNotFound {
			t.Errorf("got %v, want %s", err, api.ReasonCertificateNotFound)
		}
		c.expectIssuer(site, first)
		for name, want := range map[string]bool{site: true, "example.com": false} {
			if got := c.listed(name).GetUnconfigured(); got != want {
				t.Errorf("%s is unconfigured: got %t, want %t", name, got, want)
			}
		}
	})
}
