package certcopy

import (
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/doproxy/doproxy/internal/keyring/pki"
)

func TestInvalidIntermediateKeepsLastGoodCopy(t *testing.T) {
	key, err := pki.NewKey()
	if err != nil {
		t.Fatal(err)
	}
	now := time.Now()
	issue := func(subject, issuer string, life time.Duration) string {
		c := &x509.Certificate{Subject: pkix.Name{CommonName: subject}, NotBefore: now.Add(life - 2*time.Hour), NotAfter: now.Add(life)}
		der, err := x509.CreateCertificate(rand.Reader, c, &x509.Certificate{Subject: pkix.Name{CommonName: issuer}}, key.Public(), key)
		if err != nil {
			t.Fatal(err)
		}
		return string(pki.EncodeCertificates(der))
	}
	store := Store{Dir: t.TempDir(), Check: func(string) error { return nil }}
	source := filepath.Join(t.TempDir(), "site.pem")

	for _, step := range []struct {
		name         string
		intermediate time.Duration
		isCopied     bool
	}{
		{"expired, without a previous copy", -time.Hour, true},
		{"valid", time.Hour, true},
		{"expired", -time.Hour, false},
		{"not valid yet", 3 * time.Hour, false},
		{"corrected", time.Hour, true},
	} {
		content := issue("a.test", "ca", time.Hour) + issue("ca", "root", step.intermediate) + string(pki.EncodeKey(key))
		if err := os.WriteFile(source, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}

		got := store.Update(Request{Source: source, Now: now})
		if got.IsChanged != step.isCopied {
			t.Errorf("%s: copied: got %v, want %v", step.name, got.IsChanged, step.isCopied)
		}
		if (len(got.Problems) == 0) != step.isCopied {
			t.Errorf("%s: got problems %q, want one only if the file is not copied", step.name, got.Problems)
		}
	}
}

func TestClientCertificateKeepsLastGoodCopy(t *testing.T) {
	key, err := pki.NewKey()
	if err != nil {
		t.Fatal(err)
	}
	now := time.Now()
	store := Store{Dir: t.TempDir(), Check: func(string) error { return nil }}
	source := filepath.Join(t.TempDir(), "site.pem")

	for _, step := range []struct {
		name     string
		usage    x509.ExtKeyUsage
		isCopied bool
	}{
		{"client, without a previous copy", x509.ExtKeyUsageClientAuth, true},
		{"client after client", x509.ExtKeyUsageClientAuth, true},
		{"server", x509.ExtKeyUsageServerAuth, true},
		{"client after server", x509.ExtKeyUsageClientAuth, false},
		{"corrected", x509.ExtKeyUsageServerAuth, true},
	} {
		c, err := pki.SelfSign(&x509.Certificate{NotAfter: now.Add(time.Hour), ExtKeyUsage: []x509.ExtKeyUsage{step.usage}}, key)
		if err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(source, append(pki.EncodeCertificates(c.Raw), pki.EncodeKey(key)...), 0o600); err != nil {
			t.Fatal(err)
		}

		got := store.Update(Request{Source: source, Now: now})
		if got.IsChanged != step.isCopied {
			t.Errorf("%s: copied: got %v, want %v", step.name, got.IsChanged, step.isCopied)
		}
		if (len(got.Problems) == 0) != step.isCopied {
			t.Errorf("%s: got problems %q, want one only if the file is not copied", step.name, got.Problems)
		}
	}
}
