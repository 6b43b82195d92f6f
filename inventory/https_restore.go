package inventory

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"slices"
	"time"
)

// CertificateCopy is a site certificate with its key, kept outside the store: on a node's disk, or in a backup.
type CertificateCopy struct {
	Name string
	// Directory is that of the CA that issued it; empty if that is not known.
	Directory string
	// Chain and Key are PEM.
	Chain, Key string
}

// IsValid reports whether the record has a certificate that has not expired.
func (c *SiteCertificate) IsValid(now time.Time) bool {
	return c != nil && c.Chain != "" && now.Before(c.Ends)
}

// IsOlder reports whether the same CA issued the record's certificate before one that is valid from starts. Certificates of different CAs
// are not ordered: each CA backdates them by an amount of its own. Custom certificates are ordered by when they were added.
func (c *SiteCertificate) IsOlder(directory string, starts time.Time) bool {
	if IsCustomDirectory(c.Directory) && IsCustomDirectory(directory) {
		return c.Directory < directory
	}
	return c.Directory == directory && c.Starts.Before(starts)
}

// RestoreCertificates returns the records that put copies into the store, with their keys encrypted by the account's unsealed secret. It
// skips a copy that has expired, and one whose name has a valid certificate with a readable key that is not older. The records have no
// RenewAt unless they keep their certificate: the leader sets it.
func (s *State) RestoreCertificates(secret []byte, copies []CertificateCopy, now time.Time) (records []*SiteCertificate, err error) {
	last := s.LastCertificateNumber()
	for _, given := range copies {
		leaf, err := given.leaf()
		if err != nil {
			return nil, err
		}
		next := SiteCertificate{Name: given.Name}
		if stored := s.SiteCertificates.Get(given.Name); stored != nil {
			next = *stored
		}
		if next.Custom && !IsCustomDirectory(given.Directory) {
			continue
		}
		_, unreadable := DecryptKey(secret, next.Key, next.Name)
		if !now.Before(leaf.NotAfter) || next.IsValid(now) && unreadable == nil && !next.IsOlder(given.Directory, leaf.NotBefore) {
			continue
		}
		if next.Key, err = EncryptKey(secret, []byte(given.Key), next.Name); err != nil {
			return nil, err
		}
		next.Order = nil
		next.ClearFailures()
		if block, _ := pem.Decode([]byte(next.Chain)); block == nil || !bytes.Equal(block.Bytes, leaf.Raw) {
			last++
			next.Custom = IsCustomDirectory(given.Directory)
			next.Chain, next.Directory, next.Number, next.RenewAt = given.Chain, given.Directory, last, time.Time{}
			next.Issued, next.Starts, next.Ends = leaf.NotBefore.UTC(), leaf.NotBefore.UTC(), leaf.NotAfter.UTC()
			if !next.IsServed {
				next.First = last
			}
			if next.Since.IsZero() {
				next.Since = next.Starts
			}
		}
		records = append(records, &next)
	}
	return records, nil
}

// leaf returns the certificate, after checking that it is for the name and the key.
func (c CertificateCopy) leaf() (*x509.Certificate, error) {
	if err := (&SiteCertificate{Name: c.Name}).check(); err != nil {
		return nil, err
	}
	pair, err := tls.X509KeyPair([]byte(c.Chain), []byte(c.Key))
	if err != nil {
		return nil, fmt.Errorf("the certificate of %s cannot be used: %w", c.Name, err)
	}
	if !slices.ContainsFunc(pair.Leaf.DNSNames, func(name string) bool { return CanonicalHost(name) == c.Name }) {
		return nil, fmt.Errorf("the certificate of %s is for other names: %v", c.Name, pair.Leaf.DNSNames)
	}
	return pair.Leaf, nil
}

// LastCertificateNumber returns the highest SiteCertificate.Number that is known to have been used. Nodes may remember numbers of records
// that the store has lost.
func (s *State) LastCertificateNumber() (last int64) {
	if s.ACMEAccount != nil {
		last = s.ACMEAccount.Number
	}
	for c := range s.SiteCertificates.Values() {
		last = max(last, c.Number)
	}
	for n := range s.Nodes.Values() {
		last = max(last, n.SiteCertificates)
	}
	return last
}
