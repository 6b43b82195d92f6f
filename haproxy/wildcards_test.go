package haproxy_test

import (
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"crypto/x509/pkix"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/haproxy/runtime"
	"github.com/doproxy/doproxy/internal/testutil/testcert"
)

// issueRSA returns a certificate with an RSA key. The rig's other certificates have ECDSA keys.
func (r *securedRig) issueRSA(name string, end time.Time) *haproxy.Certificate {
	r.t.Helper()
	leaf := &x509.Certificate{DNSNames: []string{name}, NotBefore: end.Add(-2 * time.Hour), NotAfter: end}
	pair := testcert.ForKey(must(rsa.GenerateKey(rand.Reader, 2048)), leaf, r.authority.root)
	c, err := haproxy.NewCertificate(name, string(pair.CertPEM()), pair.KeyPEM())
	if err != nil {
		r.t.Fatal(err)
	}
	return c
}

// servesEach gives HAProxy certificates, and fails unless each is served for its name.
func (r *securedRig) servesEach(all ...*haproxy.Certificate) {
	r.t.Helper()
	if problems := r.certify(all...); len(problems) > 0 {
		r.t.Fatalf("got problems %v, want none", problems)
	}
	for _, c := range all {
		r.showsCertificate(c)
	}
}

// showsWildcard fails unless clients of a host are shown the wildcard certificate.
func (r *securedRig) showsWildcard(wildcard *haproxy.Certificate, host string) {
	r.t.Helper()
	r.showsCertificate(&haproxy.Certificate{Name: host, Content: wildcard.Content})
}

// TestExactNameBeatsWildcard: a name gets its own certificate, whatever the key types and the order, without a reload.
func TestExactNameBeatsWildcard(t *testing.T) {
	t.Parallel()
	r := newSecuredRig(t)
	r.start()
	r.apply()
	later := time.Now().Add(time.Hour)
	wildcard := r.issue("*.example.com")
	a, b := r.issueRSA("a.example.com", later), r.issueRSA("b.example.com", later)

	r.servesEach(wildcard)
	r.servesEach(wildcard, a)
	r.servesEach(a)
	r.servesEach(wildcard, a, b)
	r.servesEach(r.issue(wildcard.Name), a, b)
	r.servesEach(r.issueRSA(wildcard.Name, later), a, r.issue(b.Name))
	r.servesEach(wildcard, a, b)
	if s := r.sync.Status(); s.Reloads != 0 || s.Repairs != 0 {
		t.Errorf("got %d reloads and %d repairs, want none", s.Reloads, s.Repairs)
	}

	r.stop()
	r.restartHAProxy()
	r.showsCertificate(a)
	r.showsCertificate(wildcard)

	// An agent that cannot read the keys keeps what HAProxy has.
	r.start()
	r.apply()
	r.certify(&haproxy.Certificate{Name: wildcard.Name}, &haproxy.Certificate{Name: a.Name})
	r.showsCertificate(a)
	r.showsWildcard(wildcard, b.Name)
}

// TestExactFileBeatsWildcard: the cluster's wildcard does not hide a certificate file.
func TestExactFileBeatsWildcard(t *testing.T) {
	t.Parallel()
	r := newSecuredRig(t)
	exact, file := r.issueRSA("a.example.com", time.Now().Add(time.Hour)), filepath.Join(r.dir, "own.pem")
	if err := os.WriteFile(file, []byte(exact.Content), 0o600); err != nil {
		t.Fatal(err)
	}
	r.cfg.Binds = append(r.cfg.Binds, haproxy.Bind{Address: r.secure, Certificate: file})
	r.start()
	r.apply()

	r.servesEach(r.issue("*.example.com"))
	r.showsCertificate(exact)
}

// TestWildcardReplacesExpiredName: an exclusion ends with the certificate that it is for.
func TestWildcardReplacesExpiredName(t *testing.T) {
	t.Parallel()
	r := newSecuredRig(t)
	r.start()
	r.apply()
	wildcard, expired := r.issue("*.example.com"), r.issueRSA("a.example.com", time.Now().Add(-time.Hour))
	r.servesEach(wildcard, r.issueRSA(expired.Name, time.Now().Add(time.Hour)))

	r.stop()
	if err := os.WriteFile(filepath.Join(r.cfg.File+".https", "a.example.com.pem"), []byte(expired.Content), 0o600); err != nil {
		t.Fatal(err)
	}
	r.restartHAProxy()
	r.start()
	r.apply()
	r.certify(wildcard, expired)
	r.showsWildcard(wildcard, expired.Name)
}

// TestWildcardListedTwice: an agent that is killed while it replaces a wildcard's entry leaves two. The next one removes the older.
func TestWildcardListedTwice(t *testing.T) {
	t.Parallel()
	r := newSecuredRig(t)
	r.start()
	r.apply()
	wildcard := r.issue("*.example.com")
	r.servesEach(wildcard)

	r.stop()
	client, dir := runtime.NewClient(r.cfg.Global.AdminSocket), r.cfg.File+".https/"
	defer client.Close()
	if err := client.ListCertificate(t.Context(), dir+"list", dir+"@.example.com.pem", "*.example.com !a.example.com"); err != nil {
		t.Fatal(err)
	}
	r.start()
	r.apply()
	r.servesEach(wildcard, r.issueRSA("a.example.com", time.Now().Add(time.Hour)))
}

// issueShared returns a certificate that is served for its first name, and has further names and a common name.
func (r *securedRig) issueShared(commonName string, names ...string) *haproxy.Certificate {
	r.t.Helper()
	pair := r.authority.sign(&x509.Certificate{Subject: pkix.Name{CommonName: commonName}, DNSNames: names})
	c, err := haproxy.NewCertificate(names[0], string(pair.CertPEM()), pair.KeyPEM())
	if err != nil {
		r.t.Fatal(err)
	}
	return c
}

// TestDefaultHidesNoCertificate: the first certificate is the default, unless HAProxy would then serve it in place of another.
func TestDefaultHidesNoCertificate(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		commonName, alias, second, host string
		isDefault                       bool
	}{
		"replaced name":                {"a.test", "B.test", "b.test", "b.test", false},
		"replaced wildcard":            {"a.test", "*.b.test", "*.b.test", "x.b.test", false},
		"common name":                  {"b.test", "c.test", "b.test", "b.test", false},
		"common name below a wildcard": {"x.b.test", "c.test", "*.b.test", "x.b.test", false},
		"former name below a wildcard": {"y.b.test", "y.b.test", "*.b.test", "y.b.test", false},
		"unrelated wildcard":           {"a.test", "c.test", "*.b.test", "x.b.test", true},
	} {
		t.Run(name, func(t *testing.T) {
			r := newSecuredRig(t)
			r.start()
			r.apply()
			first, second := r.issueShared(test.commonName, "a.test", test.alias), r.issue(test.second)
			r.servesEach(first)
			r.certify(first, second)

			r.stop()
			r.showsWildcard(second, test.host)
			r.restartHAProxy()
			r.showsWildcard(second, test.host)
			r.showsCertificate(first)

			content, err := os.ReadFile(filepath.Join(r.cfg.File+".https", "default"))
			if err != nil {
				t.Fatal(err)
			}
			if got := string(content) == first.Content; got != test.isDefault {
				t.Errorf("the first certificate is the default: got %v, want %v", got, test.isDefault)
			}
		})
	}
}

// TestExactFileBeatsWildcardFile: within a directory too, a name gets its own certificate. The first file remains the default.
func TestExactFileBeatsWildcardFile(t *testing.T) {
	t.Parallel()
	r := newSecuredRig(t)
	wildcard := r.issueShared("common.test", "*.example.com", "example.com")
	exact, managed := r.issueRSA("a.example.com", time.Now().Add(time.Hour)), r.issue("other.test")
	r.put("certs/1.pem", wildcard.Content)
	r.startWithFile("certs")
	r.certify(managed)
	r.awaitCertificate(exact.Name, wildcard)

	file := r.put("certs/2.pem", exact.Content)
	r.awaitCertificate(exact.Name, exact)
	r.awaitCertificate(managed.Name, managed)
	for _, sni := range []string{"b.example.com", "example.com", "unknown.test", ""} {
		r.awaitCertificate(sni, wildcard)
	}

	r.apply()
	r.stop()
	r.restartHAProxy()
	r.awaitCertificate(exact.Name, exact)

	r.start()
	r.apply()
	r.certify(managed)
	if err := os.Remove(file); err != nil {
		t.Fatal(err)
	}
	r.awaitCertificate(exact.Name, wildcard)
}
