package certificates

import (
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/internal/keyring/pki"
	"github.com/doproxy/doproxy/inventory"
)

func TestExpiringIntermediateIsReported(t *testing.T) {
	const year = 365 * 24 * time.Hour
	key, err := pki.NewKey()
	if err != nil {
		t.Fatal(err)
	}
	now := time.Now()
	issue := func(subject, issuer string, life time.Duration) string {
		c := &x509.Certificate{Subject: pkix.Name{CommonName: subject}, NotAfter: now.Add(life)}
		der, err := x509.CreateCertificate(rand.Reader, c, &x509.Certificate{Subject: pkix.Name{CommonName: issuer}}, key.Public(), key)
		if err != nil {
			t.Fatal(err)
		}
		return string(pki.EncodeCertificates(der))
	}

	for name, test := range map[string]struct{ rest, want string }{
		"missing":           {},
		"expires later":     {rest: issue("ca", "root", year/2)},
		"expires soon":      {rest: issue("ca", "root", time.Hour), want: "a.test expires"},
		"expired":           {rest: issue("ca", "root", -time.Hour), want: "a.test expired"},
		"renewed":           {rest: issue("ca", "root", -time.Hour) + issue("ca", "root", year/2)},
		"a root":            {rest: issue("ca", "ca", -time.Hour)},
		"cross-signed root": {rest: issue("ca", "root", year) + issue("root", "old", -time.Hour)},
	} {
		p := planner{Input: Input{State: &inventory.State{}}, now: now}
		p.reportCustom(&draft{f: &nameFacts{}, next: inventory.SiteCertificate{
			Name: "a.test", Chain: issue("leaf", "ca", year) + test.rest, Starts: now, Ends: now.Add(year),
		}})

		got := ""
		if len(p.out.Conditions) > 0 {
			got = p.out.Conditions[0].Message
		}
		if (got == "") != (test.want == "") || !strings.Contains(got, test.want) {
			t.Errorf("%s: got %q, want %q", name, got, test.want)
		}
	}
}
