package authority_test

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"math/big"
	"path/filepath"
	"testing"
	"time"

	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/server/auth/authority"
)

var epoch = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)

const day = 24 * time.Hour

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// newFinal returns an authority as earlier versions made them: its certificate says that it signs no other authority.
func newFinal() *authority.Authority {
	key := must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "test", OrganizationalUnit: []string{"doproxy API"}},
		NotBefore: epoch.Add(-time.Hour), NotAfter: epoch.AddDate(20, 0, 0),
		IsCA: true, BasicConstraintsValid: true, MaxPathLenZero: true, KeyUsage: x509.KeyUsageCertSign,
	}
	der := must(x509.CreateCertificate(rand.Reader, template, template, key.Public(), key))
	return must(authority.Parse(der, must(x509.MarshalECPrivateKey(key))))
}

// succession is a number of authorities, each of which took over from the one before at a time.
type succession struct {
	authorities []*authority.Authority
	record      inventory.Authority
}

func begin(first *authority.Authority) *succession {
	return &succession{[]*authority.Authority{first}, inventory.Authority{Certificates: [][]byte{first.Certificate().Raw}}}
}

func (s *succession) last() *authority.Authority { return s.authorities[len(s.authorities)-1] }

func (s *succession) rotate(at time.Time) {
	next := must(authority.New("test", at))
	bundle := must(must(authority.ParseBundle(&s.record)).Rotate(s.last(), next))
	bundle.Encode(&s.record)
	s.authorities = append(s.authorities, next)
}

// recognises says whether a client that knows one authority alone recognises a node.
func recognises(known *authority.Authority, n *authority.NodeCertificate, now time.Time) bool {
	roots, between := x509.NewCertPool(), x509.NewCertPool()
	roots.AddCert(known.Certificate())
	for _, der := range n.TLS().Certificate[1:] {
		between.AddCert(must(x509.ParseCertificate(der)))
	}
	_, err := n.TLS().Leaf.Verify(x509.VerifyOptions{Roots: roots, Intermediates: between, CurrentTime: now, DNSName: "lb1"})
	return err == nil
}

// TestRotations: a node renews its certificate at once after a rotation, and clients that know any of the authorities recognise it,
// also after it has read its file again, until nothing is valid any more that their authority has signed.
func TestRotations(t *testing.T) {
	s := begin(must(authority.New("test", epoch)))
	file := filepath.Join(t.TempDir(), "api.pem")
	n, hosts := must(authority.OpenNodeCertificate(file)), []string{"lb1"}
	now := epoch
	for i := range 4 {
		if i > 0 {
			now = now.Add(time.Minute)
			s.rotate(now)
			if err := n.Trust(&s.record); err != nil || !n.IsDue(hosts, now) {
				t.Fatalf("rotation %d: not due, %v", i, err)
			}
		}
		if err := n.Renew(s.last(), &s.record, "lb1", hosts, now); err != nil {
			t.Fatal(err)
		}
		for _, n := range []*authority.NodeCertificate{n, must(authority.OpenNodeCertificate(file))} {
			if n.IsDue(hosts, now) || n.Issuer() != inventory.CertificateHash(s.record.Signer()) || len(n.Authorities()) != i+1 {
				t.Errorf("after rotation %d: due %v, %d authorities", i, n.IsDue(hosts, now), len(n.Authorities()))
			}
			for j, known := range s.authorities {
				if !recognises(known, n, now) {
					t.Errorf("after rotation %d who knows authority %d does not recognise the node", i, j)
				}
			}
		}
	}

	b := must(authority.ParseBundle(&s.record))
	refresh, ok := b.RefreshTime(now)
	if end, _ := b.End(); !ok || !refresh.Equal(end) || end.Before(epoch.Add(time.Minute+authority.Lifetime)) {
		t.Errorf("refresh until %v, %v, and the oldest ends at %v", refresh, ok, end)
	}
	left := b.WithoutOldest()
	left.Encode(&s.record)
	if err := n.Trust(&s.record); err != nil || left.Len() != 3 || len(s.record.CrossCertificates) != 2 {
		t.Errorf("%v: %d authorities are left, with %d cross-certificates", err, left.Len(), len(s.record.CrossCertificates))
	}
	if recognises(s.authorities[0], n, now) || !recognises(s.authorities[1], n, now) {
		t.Error("who knows the first authority alone, or not who knows the second, recognises the node at its end")
	}
	if _, ok := left.WithoutOldest().WithoutOldest().End(); ok {
		t.Error("the only authority ends")
	}
}

// TestRotationWithoutLink: an authority of an earlier version cannot vouch for the next one. Nodes stay with what it signed until
// clients had three weeks to get to know the next.
func TestRotationWithoutLink(t *testing.T) {
	for _, age := range []time.Duration{0, authority.Lifetime*2/3 - time.Hour} { // of the node's certificate
		s, rotated := begin(newFinal()), epoch.Add(age)
		n, hosts := must(authority.OpenNodeCertificate(filepath.Join(t.TempDir(), "api.pem"))), []string{"lb1"}
		if err := n.Renew(s.last(), &s.record, "lb1", hosts, epoch); err != nil {
			t.Fatal(err)
		}
		s.rotate(rotated)
		if err := n.Trust(&s.record); err != nil {
			t.Fatal(err)
		}
		until, ok := must(authority.ParseBundle(&s.record)).RefreshTime(rotated)
		if !ok || until.Before(rotated.Add(21*day)) {
			t.Errorf("clients have until %v, %v", until, ok)
		}
		if n.IsDue(hosts, until.Add(-time.Minute)) || !recognises(s.authorities[0], n, until.Add(-time.Minute)) {
			t.Errorf("a certificate that was %v old is replaced before clients know the next authority", age)
		}
		if !n.IsDue(hosts, epoch.Add(authority.Lifetime-day)) {
			t.Error("it is not replaced before it ends")
		}
	}
}

// TestRotationAfterMove: another store has not got the key of the authority, so that nodes stay with what that one signed. Clients that
// know only the one before still recognise them.
func TestRotationAfterMove(t *testing.T) {
	s := begin(must(authority.New("test", epoch)))
	n, hosts := must(authority.OpenNodeCertificate(filepath.Join(t.TempDir(), "api.pem"))), []string{"lb1"}
	s.rotate(epoch)
	if err := n.Renew(s.last(), &s.record, "lb1", hosts, epoch); err != nil {
		t.Fatal(err)
	}
	next := must(authority.New("test", epoch))
	bundle := must(n.Bundle().Rotate(nil, next))
	bundle.Encode(&s.record)
	if err := n.Trust(&s.record); err != nil || n.IsDue(hosts, epoch) || len(n.Authorities()) != 3 {
		t.Errorf("%v: due %v, with %d authorities", err, n.IsDue(hosts, epoch), len(n.Authorities()))
	}
	for i, known := range s.authorities {
		if !recognises(known, n, epoch) {
			t.Errorf("who knows authority %d does not recognise the node", i)
		}
	}
}

func TestCertificateFromWrongClock(t *testing.T) {
	hosts := []string{"lb1"}
	for _, offset := range []time.Duration{400 * day, -400 * day} {
		s := begin(must(authority.NewFirst("test")))
		n := must(authority.OpenNodeCertificate(filepath.Join(t.TempDir(), "node.pem")))
		if err := n.Renew(s.last(), &s.record, "lb1", hosts, epoch.Add(offset)); err != nil {
			t.Fatal(err)
		}
		if isValid, isDue := recognises(s.last(), n, epoch), n.IsDue(hosts, epoch); !isValid && !isDue {
			t.Errorf("with a clock that was off by %s: got a certificate that is neither valid nor due, want one of these", offset)
		}
	}
}
