package etcdhost

import (
	"context"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/doproxy/doproxy/internal/keyring/pki"
)

// validYears outlasts the cluster, because nothing renews these certificates.
const validYears = 100

// newTemplate describes a client certificate. It is backdated, because the workstation's clock may be ahead.
func newTemplate(name string) *x509.Certificate {
	return &x509.Certificate{
		Subject:   pkix.Name{CommonName: name},
		NotBefore: time.Now().AddDate(0, 0, -1), NotAfter: time.Now().AddDate(validYears, 0, 0),
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	}
}

func (h Host) memberTemplate() *x509.Certificate {
	t := newTemplate(h.Name)
	t.ExtKeyUsage = append(t.ExtKeyUsage, x509.ExtKeyUsageServerAuth)
	t.IPAddresses = []net.IP{h.Private.AsSlice(), net.IPv4(127, 0, 0, 1)}
	return t
}

// NewCA creates the CA of a cluster's etcd. It is not the API's, whose client certificates would otherwise open the store.
func NewCA(cluster string) (pki.CA, error) {
	t := newTemplate(cluster + " etcd CA")
	t.ExtKeyUsage = nil
	t.MaxPathLenZero = true
	return pki.NewCA(t)
}

// ReadCA returns the CA of an existing member.
func (h Host) ReadCA(ctx context.Context) (pki.CA, error) {
	certPEM, err := h.ReadFile(ctx, CAFile)
	if err != nil {
		return pki.CA{}, err
	}
	keyPEM, err := h.ReadFile(ctx, caKeyFile)
	if err != nil {
		return pki.CA{}, err
	}

	ca, err := decodeCA(certPEM, keyPEM)
	if err != nil {
		return ca, fmt.Errorf("%s: %w", h.Name, err)
	}
	return ca, nil
}

func decodeCA(certPEM, keyPEM []byte) (pki.CA, error) {
	cert, certErr := pki.DecodeCertificate(certPEM)
	key, keyErr := pki.DecodeKey(keyPEM)
	if err := errors.Join(certErr, keyErr); err != nil {
		return pki.CA{}, fmt.Errorf("etcd's CA in %s: %w", configDir, err)
	}
	return pki.LoadCA(cert, key)
}

// ShareCA lets the agent read the CA's key, which earlier versions kept from it.
func (h Host) ShareCA(ctx context.Context) error {
	_, err := h.run(ctx, "configuring etcd", "chgrp doproxy "+caKeyFile+" && chmod 640 "+caKeyFile, nil)
	return err
}

// SharesCA reports whether the agent can read the CA's key.
func (h Host) SharesCA(ctx context.Context) bool {
	_, err := h.Run(ctx, "runuser -u doproxy -- test -r "+caKeyFile, nil, nil)
	return err == nil
}

func issue(ca pki.CA, template *x509.Certificate) (certPEM, keyPEM []byte, err error) {
	key, err := pki.NewKey()
	if err != nil {
		return nil, nil, err
	}
	cert, err := ca.Sign(template, key.Public())
	if err != nil {
		return nil, nil, err
	}
	return pki.EncodeCertificates(cert.Raw), pki.EncodeKey(key), nil
}
