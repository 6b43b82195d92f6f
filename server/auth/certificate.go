package auth

import (
	"crypto/subtle"
	"crypto/x509"
	"fmt"
	"slices"
	"time"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/server/auth/authority"
)

// CertificateHash returns what is kept of a client's certificate.
func CertificateHash(c *x509.Certificate) string { return inventory.CertificateHash(c.Raw) }

// isIssued says whether the cluster's own authority issued a client's certificate.
func isIssued(chains [][]*x509.Certificate) bool { return slices.ContainsFunc(chains, authority.IsOwn) }

// issuedPrefix is what the identity of certificates of the cluster's own authority begins with. Others with the same name are
// somebody else's.
const issuedPrefix = "issued-certificate:"

// identifyCertificate returns who has a certificate of the cluster's own authority. Only its record counts: neither what
// the certificate says, nor who signed it.
func identifyCertificate(st *inventory.State, c *x509.Certificate, now time.Time) (Identity, error) {
	serial, hash := authority.Serial(c), CertificateHash(c)
	check := func(st *inventory.State, now time.Time) error {
		if err := checkInventory(st, now); err != nil {
			return err
		}
		switch record := st.Certificates.Get(serial); {
		case record == nil || subtle.ConstantTimeCompare([]byte(hash), []byte(record.Hash)) != 1:
			return unauthenticated(api.ReasonCertificateInvalid, fmt.Sprintf("the certificate %s (%s) is not valid: it was revoked or "+
				"belongs to another cluster", c.Subject.CommonName, serial))
		case !st.Authority.Trusts(record):
			return unauthenticated(api.ReasonCertificateInvalid, fmt.Sprintf("the certificate %s (%s) was issued by a retired CA: issue a "+
				"new one (doproxy client-cert issue)", record.Name, serial))
		case record.HasExpired(now):
			return unauthenticated(api.ReasonCertificateInvalid, fmt.Sprintf("the certificate %s expired at %s: issue a new one (doproxy "+
				"client-cert issue)", record.Name, record.Expires.UTC().Format(time.DateTime)))
		}
		return nil
	}
	if err := check(st, now); err != nil {
		return Identity{Invalid: issuedPrefix + c.Subject.CommonName + " (" + serial + ")"}, err
	}
	record := st.Certificates.Get(serial)
	return Identity{
		Name: issuedPrefix + record.Name, Role: record.Role, Pools: record.Pools, AllowApply: record.AllowApply, Serial: serial, check: check,
	}, nil
}
