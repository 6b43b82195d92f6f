package clusterservice

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/x509"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/keyring/pki"
	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/inventory"
)

// checkKeyType reports what the type of the certificate's key means for clients, given the certificates that the cluster has.
func (c *customCertificate) checkKeyType(st *inventory.State, now time.Time) (warnings []string, err error) {
	if isP521(c.leaf) {
		const problem = "has a P-521 key, which Chrome rejects: request a certificate with a P-256, P-384 or RSA key"
		if c.replacesBrowserCertificate(st, now) {
			return nil, api.Invalid("chain", nil, problem)
		}
		warnings = append(warnings, "it "+problem)
	}

	isUsable := func(name string) bool {
		wildcard := c.hidingWildcard(st, name)
		return wildcard == nil || now.Before(wildcard.NotAfter)
	}
	if !slices.ContainsFunc(c.names, isUsable) {
		return nil, api.Invalid("chain", nil, fmt.Sprintf("has an RSA key, so clients would still get the expired wildcard %s, whose ECDSA key "+
			"HAProxy prefers: renew or remove the wildcard first, or use an ECDSA key", wildcardOf(c.names[0])))
	}

	if hidden := c.hiddenNames(st); len(hidden) > 0 {
		warnings = append(warnings, "most clients of "+strings.Join(hidden, ", ")+" get the wildcard certificate, even after it expires, "+
			"because HAProxy prefers its ECDSA key to an exact name's RSA key: use the same key type for both")
	}
	return warnings, nil
}

// replacesBrowserCertificate reports whether a name would lose an unexpired certificate whose key all browsers support.
func (c *customCertificate) replacesBrowserCertificate(st *inventory.State, now time.Time) bool {
	replaced := slices.Clone(c.names)
	for _, name := range c.names {
		if storedLeaf(st, name) == nil {
			replaced = append(replaced, wildcardOf(name))
		}
	}
	for name, stored := range st.SiteCertificates.All() {
		if !stored.Custom && inventory.CoveringName(c.names, name) != "" {
			replaced = append(replaced, name)
		}
	}

	return slices.ContainsFunc(replaced, func(name string) bool {
		leaf := storedLeaf(st, name)
		return leaf != nil && !isP521(leaf) && now.Before(leaf.NotAfter)
	})
}

// hiddenNames returns the names that c covers, and whose own certificate is hidden by a wildcard once c is added.
func (c *customCertificate) hiddenNames(st *inventory.State) []string {
	covered := slices.DeleteFunc(slices.Collect(st.SiteCertificates.Keys()), func(name string) bool {
		return inventory.CoveringName(c.names, name) == ""
	})
	return slices.DeleteFunc(lists.Set(c.names, covered), func(name string) bool { return c.hidingWildcard(st, name) == nil })
}

// hidingWildcard returns the wildcard certificate that is served instead of a name's own once c is added, or nil. HAProxy chooses by key
// type first, and only then prefers an exact name.
func (c *customCertificate) hidingWildcard(st *inventory.State, name string) *x509.Certificate {
	own := c.leafAfterAdding(st, name)
	if own == nil || own.PublicKeyAlgorithm != x509.RSA {
		return nil
	}
	wildcard := c.leafAfterAdding(st, wildcardOf(name))
	if wildcard == nil || wildcard.PublicKeyAlgorithm != x509.ECDSA {
		return nil
	}
	return wildcard
}

func (c *customCertificate) leafAfterAdding(st *inventory.State, name string) *x509.Certificate {
	if slices.Contains(c.names, name) {
		return c.leaf
	}
	return storedLeaf(st, name)
}

// storedLeaf returns the certificate of exactly this name, or nil if there is no readable one.
func storedLeaf(st *inventory.State, name string) *x509.Certificate {
	stored := st.SiteCertificates.Get(name)
	if stored == nil {
		return nil
	}
	leaf, _ := pki.DecodeCertificate([]byte(stored.Chain)) // a record has no chain until its first order succeeds
	return leaf
}

// wildcardOf returns the wildcard that covers a name. For a wildcard, that is the name itself.
func wildcardOf(name string) string {
	_, parent, _ := strings.Cut(name, ".")
	return "*." + parent
}

func isP521(leaf *x509.Certificate) bool {
	key, isEC := leaf.PublicKey.(*ecdsa.PublicKey)
	return isEC && key.Curve == elliptic.P521()
}
