package https_test

import (
	"strings"
	"testing"
)

// replacing lets a wildcard replace automatic certificates.
const replacing = "--remove-safeguards"

// replacement adds a certificate to a site that has an automatic one.
type replacement struct {
	https, certified, answer, flag string
	isAsked, isDeclined            bool
}

func TestReplacingAutomaticCertificateIsConfirmed(t *testing.T) {
	for name, test := range map[string]replacement{
		"declined":     {certified: wildcard, answer: "n\n", isAsked: true, isDeclined: true},
		"confirmed":    {certified: wildcard, answer: "y\n", isAsked: true},
		"script":       {certified: wildcard, isDeclined: true},
		"script, yes":  {certified: wildcard, flag: "--yes", isDeclined: true},
		"script, flag": {certified: wildcard, flag: replacing},
		"script, own":  {certified: shop},
		"yes":          {certified: wildcard, answer: "y\n", flag: "--yes", isDeclined: true},
		"yes and flag": {certified: wildcard, answer: "n\n", flag: "--yes " + replacing},
		"its own":      {certified: shop, answer: "n\n"},
		"listed name":  {certified: wildcard, answer: "n\n", https: "names: [shop.example.com]"},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, 1, func(c *cluster) { test.check(t, c) })
		})
	}
}

func (test replacement) check(t *testing.T, c *cluster) {
	t.Helper()
	c.applySite(test.https, "hosts: [shop.example.com]")
	file := c.issue(own{names: []string{test.certified}, life: 90 * day})

	args := append([]string{"https", "add", file}, strings.Fields(test.flag)...)
	_, errs, exit := c.TryInTerminal(test.answer, args...)
	if got := strings.Contains(errs, "automatic certificate of "+shop+"? [y/N]"); got != test.isAsked {
		t.Errorf("asked: got %t, want %t: %s", got, test.isAsked, errs)
	}
	if got := exit != 0; got != test.isDeclined {
		t.Errorf("got exit code %d, want a failure: %t: %s", exit, test.isDeclined, errs)
	}
	if got := c.State().SiteCertificates.Get(test.certified).IsCustom(); got == test.isDeclined {
		t.Errorf("added: got %t, want %t", got, !test.isDeclined)
	}
	if got := strings.Count(errs, "is replaced by your own"); got > 1 {
		t.Errorf("got the warning %d times, want it at most once: %s", got, errs)
	}
}
