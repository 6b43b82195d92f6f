package https_test

import (
	"crypto"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"crypto/x509/pkix"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/doproxy/doproxy/internal/keyring/pki"
)

const (
	day = 24 * time.Hour
	// untrustedCA is the one issuer that the clients of these tests reject.
	untrustedCA = "Origin CA"
)

var rsaKey = sync.OnceValues(func() (*rsa.PrivateKey, error) { return rsa.GenerateKey(rand.Reader, 2048) })

// own describes a certificate that an operator brings.
type own struct {
	names              []string
	life               time.Duration
	isRSA, isUntrusted bool
	unit               string // the CA's organizational unit
}

// issue returns a file with the certificate, its CA and its key.
func (c *cluster) issue(o own) string {
	c.T().Helper()
	issuer := "Public CA"
	if o.isUntrusted {
		issuer = untrustedCA
	}
	starts := time.Now().Add(-time.Minute)
	subject := pkix.Name{CommonName: issuer}
	if o.unit != "" {
		subject = pkix.Name{Organization: []string{"CloudFlare, Inc."}, OrganizationalUnit: []string{o.unit}}
	}
	ca, err := pki.NewCA(&x509.Certificate{Subject: subject, NotBefore: starts, NotAfter: starts.AddDate(10, 0, 0)})
	c.must(err)

	var key crypto.Signer
	if o.isRSA {
		key, err = rsaKey()
	} else {
		key, err = pki.NewKey()
	}
	c.must(err)
	leaf, err := ca.Sign(&x509.Certificate{DNSNames: o.names, NotBefore: starts, NotAfter: time.Now().Add(o.life)}, key.Public())
	c.must(err)
	return c.write(string(pki.EncodeCertificates(leaf.Raw, ca.Cert.Raw)) + string(pki.EncodeKey(key)))
}

func (c *cluster) write(text string) string {
	c.T().Helper()
	file := filepath.Join(c.T().TempDir(), "file.yml")
	c.must(os.WriteFile(file, []byte(text), 0o600))
	return file
}
