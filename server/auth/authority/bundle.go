package authority

import (
	"crypto/x509"
	"fmt"
	"slices"
	"time"

	"github.com/doproxy/doproxy/inventory"
)

const (
	// renewAt is how much of a certificate's life is left when the node gets the next one.
	renewAt = Lifetime / 3
	// lateRenewAt is the same where clients would not recognise the next one unless they know the newest authority: so they
	// have renewAt - lateRenewAt at least to get to know it.
	lateRenewAt = 7 * 24 * time.Hour
	// clockMargin is for nodes whose clocks differ, or that learn late of the next authority.
	clockMargin = 24 * time.Hour
)

// Bundle has the authorities that nodes and clients trust, the oldest first. The last one signs.
type Bundle struct {
	authorities []*x509.Certificate
	// cross lead from the last authority back to former ones: see inventory.Authority.
	cross []*x509.Certificate
}

// ParseBundle returns what a record has.
func ParseBundle(record *inventory.Authority) (b Bundle, err error) {
	if b.authorities, err = parseAll(record.Certificates); err == nil {
		b.cross, err = parseAll(record.CrossCertificates)
	}
	return b, err
}

func parseAll(certificates [][]byte) (parsed []*x509.Certificate, err error) {
	for _, der := range certificates {
		cert, err := x509.ParseCertificate(der)
		if err != nil {
			return nil, fmt.Errorf("CA certificate: %w", err)
		}
		parsed = append(parsed, cert)
	}
	return parsed, nil
}

// Len returns how many authorities are trusted.
func (b Bundle) Len() int { return len(b.authorities) }

// signer returns the authority that signs; nil if there is none.
func (b Bundle) signer() *x509.Certificate {
	if len(b.authorities) == 0 {
		return nil
	}
	return b.authorities[len(b.authorities)-1]
}

// issuerOf returns the authority that signed a certificate, or nil.
func (b Bundle) issuerOf(c *x509.Certificate) *x509.Certificate {
	for _, a := range b.authorities {
		if c.CheckSignatureFrom(a) == nil {
			return a
		}
	}
	return nil
}

// isLinked says whether clients that know only a former authority recognise what the last one signs.
func (b Bundle) isLinked(former *x509.Certificate) bool {
	return slices.ContainsFunc(b.cross, func(c *x509.Certificate) bool { return c.CheckSignatureFrom(former) == nil })
}

// End returns when nothing is valid any more that the oldest authority has signed. It returns false if there is no former one.
func (b Bundle) End() (time.Time, bool) {
	if len(b.authorities) < 2 {
		return time.Time{}, false
	}
	return successionOf(b.authorities[1]).Add(Lifetime + clockMargin), true
}

// successionOf returns when an authority took over from the one before.
func successionOf(a *x509.Certificate) time.Time { return a.NotBefore.Add(backdated) }

// RefreshTime returns until when clients recognise all nodes that know any of the authorities. It returns false if there is one
// alone, or if that time is over.
func (b Bundle) RefreshTime(now time.Time) (first time.Time, ok bool) {
	for i, next := range b.authorities[min(1, len(b.authorities)):] {
		until := successionOf(next).Add(renewAt - lateRenewAt)
		if b.isLinked(b.authorities[i]) {
			until = successionOf(next).Add(Lifetime + clockMargin)
		}
		if until.After(now) && (!ok || until.Before(first)) {
			first, ok = until, true
		}
	}
	return first, ok
}

// WithoutOldest returns the bundle without the authority that End is about.
func (b Bundle) WithoutOldest() Bundle {
	left := Bundle{authorities: b.authorities[1:]}
	for _, c := range b.cross {
		if left.issuerOf(c) != nil {
			left.cross = append(left.cross, c)
		}
	}
	return left
}

// Encode puts the bundle into a record.
func (b Bundle) Encode(record *inventory.Authority) {
	record.Certificates, record.CrossCertificates = rawOf(b.authorities), rawOf(b.cross)
}

func rawOf(certificates []*x509.Certificate) (all [][]byte) {
	for _, c := range certificates {
		all = append(all, c.Raw)
	}
	return all
}

// Rotate returns the bundle in which another authority follows the one that signs, which is former. That is nil if its key is not
// known: it cannot vouch for the next one then.
func (b Bundle) Rotate(former, next *Authority) (Bundle, error) {
	rotated := Bundle{append(slices.Clone(b.authorities), next.ca.Cert), b.cross}
	if former != nil && former.canCrossSign() {
		cross, err := former.crossSign(next)
		if err != nil {
			return Bundle{}, err
		}
		rotated.cross = append([]*x509.Certificate{cross}, b.cross...)
	}
	return rotated, nil
}
