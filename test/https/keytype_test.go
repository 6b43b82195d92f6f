package https_test

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/doproxy/doproxy/internal/keyring/pki"
)

func TestP521IsConfirmedInATerminal(t *testing.T) {
	file := filepath.Join(t.TempDir(), "site.pem")
	run(t, 1, func(c *cluster) {
		for _, step := range []struct {
			name, answer string
			curve        elliptic.Curve
			isAdded      bool
		}{
			{"P-256", "n\n", elliptic.P256(), true},
			{"declined", "n\n", elliptic.P521(), false},
			{"confirmed", "y\n", elliptic.P521(), true},
			{"script", "", elliptic.P521(), true},
		} {
			key, err := ecdsa.GenerateKey(step.curve, rand.Reader)
			c.must(err)
			leaf, err := pki.SelfSign(&x509.Certificate{DNSNames: []string{site}, NotBefore: time.Now(), NotAfter: time.Now().AddDate(1, 0, 0)}, key)
			c.must(err)
			chain := string(pki.EncodeCertificates(leaf.Raw))
			c.must(os.WriteFile(file, append([]byte(chain), pki.EncodeKey(key)...), 0o600))

			_, errs, _ := c.TryInTerminal(step.answer, "https", "add", "--no-wait", file)
			time.Sleep(time.Second)
			if got := c.State().SiteCertificates.Get(site).Chain == chain; got != step.isAdded {
				t.Errorf("%s: added: got %v, want %v: %s", step.name, got, step.isAdded, errs)
			}
		}
	})
}
