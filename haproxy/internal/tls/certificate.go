package tls

import (
	"crypto/sha1" //nolint:gosec // it is how HAProxy names certificates, and protects nothing
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/doproxy/doproxy/haproxy/internal/config"
	"github.com/doproxy/doproxy/haproxy/runtime"
	"github.com/doproxy/doproxy/internal/keyring/pki"
)

// Certificate is what clients of a name are served.
type Certificate struct {
	// Name is a host in lower case. "*.example.com" is each name right below example.com.
	Name string
	// Content has the certificate, those of its CAs and the key, as PEM. Empty: HAProxy keeps what it has for the name.
	Content string
	// Fingerprint is the certificate's SHA-1, as HAProxy writes it.
	Fingerprint string
	Validity
	// Directory is the ACME directory of the CA that issued it; empty if that is not known. It is saved with the certificate.
	Directory string
}

// NewCertificate returns a certificate for a name that HAProxy can be given. chain has the certificate and those of its CAs, and
// key its key, both as PEM.
func NewCertificate(name, chain string, key []byte) (*Certificate, error) {
	if !config.IsHostName(strings.TrimPrefix(name, "*.")) {
		return nil, fmt.Errorf("%q is not a host name", name)
	}
	pair, err := tls.X509KeyPair([]byte(chain), key)
	if err != nil {
		return nil, fmt.Errorf("the certificate cannot be used: %w", err)
	}
	leaf := pair.Leaf
	host := name
	if domain, isStar := strings.CutPrefix(name, "*."); isStar {
		host = "any." + domain
	}
	if err := leaf.VerifyHostname(host); err != nil {
		return nil, fmt.Errorf("the certificate is for other names: %w", err)
	}
	c := &Certificate{
		Name: name, Fingerprint: fingerprint(leaf), Validity: Validity{leaf.NotBefore.UTC(), leaf.NotAfter.UTC()},
	}
	// Written again, it has no empty line, which would end a command of HAProxy's.
	content := append(pki.EncodeCertificates(pair.Certificate...), pki.EncodeKey(pair.PrivateKey)...)
	c.Content = string(content)
	return c, nil
}

// Check says why a certificate is of no use at a time; nil: it is valid.
func (c *Certificate) Check(now time.Time) error {
	switch {
	case now.Before(c.Begins):
		return errors.New("the certificate is not valid before " + c.Begins.Format(time.DateTime) + " UTC: check this node's clock")
	case !now.Before(c.Ends):
		return errors.New("the certificate expired on " + c.Ends.Format(time.DateTime) + " UTC")
	}
	return nil
}

// describe returns what HAProxy says of the certificate once it is loaded.
func (c *Certificate) describe() runtime.LoadedCertificate {
	loaded := runtime.LoadedCertificate{Fingerprint: c.Fingerprint, Begins: c.Begins, Ends: c.Ends}
	if leaf, err := pki.DecodeCertificate([]byte(c.Content)); err == nil {
		loaded.Names = strings.Fields(strings.ToLower(strings.Join(leaf.DNSNames, " ")))
		loaded.IsRSA = leaf.PublicKeyAlgorithm == x509.RSA
	}
	return loaded
}

// fingerprint returns a certificate's SHA-1 as HAProxy writes it.
func fingerprint(c *x509.Certificate) string {
	sum := sha1.Sum(c.Raw) //nolint:gosec // see above
	return strings.ToUpper(hex.EncodeToString(sum[:]))
}
