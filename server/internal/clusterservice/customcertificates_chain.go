package clusterservice

import (
	"bytes"
	"crypto/rsa"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/keyring/certchain"
)

// checkChain rejects a chain that HAProxy cannot load, or that has the wrong intermediate. The order of the members is free, and unneeded
// ones are harmless. A missing issuer is only a warning, because clients may trust it directly.
func checkChain(chain []*x509.Certificate, now time.Time) (warnings []string, err error) {
	leaf := chain[0]
	for i, member := range chain {
		if weakness := weaknessOf(member); weakness != "" {
			return nil, api.Invalid("chain", nil, fmt.Sprintf("has %s in certificate %d (%s), which HAProxy rejects: remove that certificate, "+
				"or download the current chain from your CA", weakness, i+1, member.Subject))
		}
	}
	if issuer := certchain.FutureIssuer(chain, now); issuer != nil {
		return nil, api.Invalid("chain", nil, fmt.Sprintf("has an intermediate (%s) that is not valid before %s: add it then",
			issuer.Subject, issuer.NotBefore.Format(time.DateTime+" MST")))
	}
	isOrigin := strings.Contains(strings.ToLower(leaf.Issuer.String()), "cloudflare origin") // Cloudflare trusts it without a chain
	if isOrigin || slices.ContainsFunc(chain, func(c *x509.Certificate) bool { return isIssuedBy(leaf, c) }) {
		return checkIntermediateExpiry(chain, now)
	}
	if i := slices.IndexFunc(chain, func(c *x509.Certificate) bool { return c != leaf && c.IsCA && !isRoot(c) }); i >= 0 {
		return nil, api.Invalid("chain", nil, fmt.Sprintf("has the wrong intermediate: certificate %d (%s) did not sign your certificate: "+
			"replace it with the issuer (%s)", i+1, chain[i].Subject, leaf.Issuer))
	}
	return []string{fmt.Sprintf("the chain lacks its issuer (%s), so clients that do not have that certificate reject the connection: "+
		"append it and add the file again; with certbot, use fullchain.pem", leaf.Issuer)}, nil
}

// checkIntermediateExpiry rejects a chain whose issuer has expired. Another expired member is only a warning: it is often a cross-signed
// root, which clients skip.
func checkIntermediateExpiry(chain []*x509.Certificate, now time.Time) (warnings []string, err error) {
	const fix = "download the current chain from your CA"
	if issuer := certchain.ShorterLivedIssuer(chain); issuer != nil {
		date := issuer.NotAfter.Format(time.DateOnly)
		if !now.Before(issuer.NotAfter) {
			return nil, api.Invalid("chain", nil, fmt.Sprintf("has an intermediate (%s) that expired on %s: %s", issuer.Subject, date, fix))
		}
		warnings = append(warnings, fmt.Sprintf("the intermediate (%s) expires on %s, before your certificate: %s", issuer.Subject, date, fix))
	}

	for i, member := range chain {
		if !isRoot(member) && !now.Before(member.NotAfter) {
			warnings = append(warnings, fmt.Sprintf("certificate %d (%s) expired on %s, so clients that need it reject the connection: %s",
				i+1, member.Subject, member.NotAfter.Format(time.DateOnly), fix))
		}
	}
	return warnings, nil
}

// weaknessOf returns what OpenSSL's security level 2, the default of Debian and Ubuntu, rejects in a member of a chain, or "".
func weaknessOf(c *x509.Certificate) string {
	rsaKey, isRSA := c.PublicKey.(*rsa.PublicKey)
	weak := []x509.SignatureAlgorithm{x509.MD5WithRSA, x509.SHA1WithRSA, x509.DSAWithSHA1, x509.ECDSAWithSHA1}
	switch {
	case isRSA && rsaKey.N.BitLen() < 2000: // OpenSSL rounds a key's strength, and some CAs have 2047 bits
		return fmt.Sprintf("a %d-bit RSA key", rsaKey.N.BitLen())
	case slices.Contains(weak, c.SignatureAlgorithm) && !isRoot(c): // a root's signature is never verified
		return "a weak signature (" + c.SignatureAlgorithm.String() + ")"
	}
	return ""
}

func isRoot(c *x509.Certificate) bool { return bytes.Equal(c.RawIssuer, c.RawSubject) }

// isIssuedBy compares names, and verifies the signature if Go knows its algorithm.
func isIssuedBy(c, issuer *x509.Certificate) bool {
	err := issuer.CheckSignature(c.SignatureAlgorithm, c.RawTBSCertificate, c.Signature)
	return strings.EqualFold(c.Issuer.String(), issuer.Subject.String()) && (err == nil || errors.Is(err, x509.ErrUnsupportedAlgorithm))
}
