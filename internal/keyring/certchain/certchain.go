// Package certchain inspects the certificate chains that operators supply.
package certchain

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/x509"
	"encoding/pem"
	"slices"
	"strings"
	"time"
)

// Parse returns the certificates in PEM text, up to the first that cannot be parsed. It skips other blocks, such as keys.
func Parse(text string) (chain []*x509.Certificate) {
	for block, rest := pem.Decode([]byte(text)); block != nil; block, rest = pem.Decode(rest) {
		if c, err := x509.ParseCertificate(block.Bytes); err == nil {
			chain = append(chain, c)
		} else if block.Type == "CERTIFICATE" {
			break
		}
	}
	return chain
}

// originCAs are the organizational units of Cloudflare's Origin CAs.
var originCAs = []string{"CloudFlare Origin SSL Certificate Authority", "CloudFlare Origin SSL ECC Certificate Authority"}

// IsOrigin reports whether a certificate is a CDN's origin certificate, which only that CDN trusts.
func IsOrigin(leaf *x509.Certificate) bool {
	return slices.ContainsFunc(leaf.Issuer.OrganizationalUnit, func(unit string) bool { return slices.Contains(originCAs, unit) })
}

// ShorterLivedIssuer returns the intermediate that issued the first certificate if it expires before that one, and otherwise nil. Of
// several versions, the last to expire counts. A root does not count, because clients use their own copy.
func ShorterLivedIssuer(chain []*x509.Certificate) (issuer *x509.Certificate) {
	if len(chain) == 0 {
		return nil
	}

	leaf := chain[0]
	for _, c := range chain {
		if !strings.EqualFold(c.Subject.String(), leaf.Issuer.String()) {
			continue
		}
		isRoot := bytes.Equal(c.RawIssuer, c.RawSubject)
		if isRoot || !c.NotAfter.Before(leaf.NotAfter) {
			return nil
		}
		if issuer == nil || c.NotAfter.After(issuer.NotAfter) {
			issuer = c
		}
	}
	return issuer
}

// FutureIssuer returns the intermediate that issued the first certificate if it is not valid yet, and no other version of it is valid
// now. A root does not count.
func FutureIssuer(chain []*x509.Certificate, now time.Time) (issuer *x509.Certificate) {
	for _, c := range chain {
		if !strings.EqualFold(c.Subject.String(), chain[0].Issuer.String()) || !now.Before(c.NotAfter) {
			continue
		}
		isRoot := bytes.Equal(c.RawIssuer, c.RawSubject)
		if isRoot || !now.Before(c.NotBefore) {
			return nil
		}
		issuer = c
	}
	return issuer
}

// AllowsServerAuth reports whether a certificate may identify a TLS server. One without an extended key usage has no restriction.
func AllowsServerAuth(leaf *x509.Certificate) bool {
	if len(leaf.ExtKeyUsage) == 0 && len(leaf.UnknownExtKeyUsage) == 0 {
		return true
	}
	return slices.Contains(leaf.ExtKeyUsage, x509.ExtKeyUsageServerAuth) || slices.Contains(leaf.ExtKeyUsage, x509.ExtKeyUsageAny)
}

// IsP521 reports whether a certificate has a P-521 key, which Chrome rejects.
func IsP521(leaf *x509.Certificate) bool {
	key, isEC := leaf.PublicKey.(*ecdsa.PublicKey)
	return isEC && key.Curve == elliptic.P521()
}
