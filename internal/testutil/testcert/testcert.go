// Package testcert makes certificates for tests. It panics if a template cannot be signed, which is a mistake in the test.
package testcert

import (
	"cmp"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
)

// Pair is a certificate and its private key.
type Pair struct {
	Cert *x509.Certificate
	Key  crypto.Signer
}

// New returns a certificate for a new ECDSA key. It is self-signed if ca is nil. A template without a serial number gets a random one.
func New(template *x509.Certificate, ca *Pair) *Pair {
	return ForKey(must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader)), template, ca)
}

// ForKey is New for a given key.
func ForKey(key crypto.Signer, template *x509.Certificate, ca *Pair) *Pair {
	ca = cmp.Or(ca, &Pair{Cert: template, Key: key})
	der := must(x509.CreateCertificate(rand.Reader, template, ca.Cert, key.Public(), ca.Key))
	return &Pair{Cert: must(x509.ParseCertificate(der)), Key: key}
}

// CertPEM returns the certificate as PEM.
func (p *Pair) CertPEM() []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: p.Cert.Raw})
}

// KeyPEM returns the key as PEM, in PKCS #8.
func (p *Pair) KeyPEM() []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: must(x509.MarshalPKCS8PrivateKey(p.Key))})
}

// PEM returns the certificate followed by its key.
func (p *Pair) PEM() []byte { return append(p.CertPEM(), p.KeyPEM()...) }

// TLS returns the pair for a tls.Config.
func (p *Pair) TLS() tls.Certificate {
	return tls.Certificate{Certificate: [][]byte{p.Cert.Raw}, PrivateKey: p.Key}
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}
