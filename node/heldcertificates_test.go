package node

import (
	"bytes"
	"context"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/doproxy/doproxy/inventory"
)

var certificateKeys = inventory.KeysOf("test")

// writtenRecords is a store that remembers the last certificates that were written to it.
type writtenRecords struct {
	mu  sync.Mutex
	all []*inventory.SiteCertificate
}

func (w *writtenRecords) Commit(_ context.Context, txn inventory.Txn) (inventory.Revision, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.all = nil
	for _, op := range txn.Ops {
		r, err := inventory.Decode[inventory.SiteCertificate](certificateKeys, inventory.KV{Key: op.Key, Value: op.Value, Mod: 1})
		if err != nil {
			return 0, err
		}
		w.all = append(w.all, r)
	}
	return 1, nil
}

func (w *writtenRecords) take() (all []*inventory.SiteCertificate) {
	w.mu.Lock()
	defer w.mu.Unlock()
	all, w.all = w.all, nil
	return all
}

// wantNames sets the hosts that are to have a certificate.
func wantNames(s *inventory.State, names ...string) {
	s.Settings = &inventory.Settings{Mod: 1, Ingress: inventory.Ingress{HTTPS: &inventory.HTTPS{Names: names}}}
}

// TestNodeKeepsAndWritesBack: whatever happens to a certificate in the store, the node serves the best that it has seen, and stores it again.
func TestNodeKeepsAndWritesBack(t *testing.T) {
	const name = "a.example.com"
	type records struct{ older, served *inventory.SiteCertificate }
	for _, test := range []struct {
		name                  string
		lose                  func(*certified, *inventory.State, records)
		isKept, isWrittenBack bool
	}{
		{"the record is deleted", func(_ *certified, s *inventory.State, _ records) { s.SiteCertificates.Delete(name) }, true, true},
		{"the record has only an order", func(_ *certified, s *inventory.State, _ records) {
			s.SiteCertificates.Set(name, &inventory.SiteCertificate{Name: name, Order: new(inventory.CertificateOrder)})
		}, true, true},
		{"an old snapshot", func(_ *certified, s *inventory.State, r records) { s.SiteCertificates.Set(name, r.older) }, true, true},
		{"another secret", func(c *certified, s *inventory.State, _ records) {
			c.secret = bytes.Repeat([]byte{8}, inventory.SecretSize)
			s.ACMEAccount = &inventory.ACMEAccount{Secret: append([]byte("sealed:"), c.secret...), Key: c.accountKey()}
		}, true, true},
		{"no account yet", func(_ *certified, s *inventory.State, _ records) {
			s.ACMEAccount = nil
			s.SiteCertificates.Delete(name)
		}, true, false},
		{"its pool is lost too", func(_ *certified, s *inventory.State, _ records) {
			wantNames(s)
			s.SiteCertificates.Delete(name)
		}, true, false},
		{"another CA backdates more", func(_ *certified, s *inventory.State, r records) {
			r.older.Directory = "https://ca.example/dir"
			s.SiteCertificates.Set(name, r.older)
		}, false, false},
	} {
		t.Run(test.name, func(t *testing.T) {
			runCertified(t, func(c *certified) {
				r := records{older: c.record(name, 1)}
				time.Sleep(time.Minute)
				r.served = c.record(name, 2)
				c.turnOn(r.served)
				c.set(func(s *inventory.State) { wantNames(s, name) })
				c.set(func(s *inventory.State) { test.lose(c, s, r) })
				if isKept := strings.HasPrefix(c.haproxy.shown()[name], r.served.Chain); isKept != test.isKept {
					t.Errorf("HAProxy keeps the certificate: %t", isKept)
				}
				written := c.written.take()
				if isWritten := len(written) > 0; isWritten != test.isWrittenBack {
					t.Fatalf("written back: %t", isWritten)
				} else if !isWritten {
					return
				}
				back := written[0]
				_, err := inventory.DecryptKey(c.secret, back.Key, name)
				if err != nil || back.Chain != r.served.Chain || back.Directory != inventory.LetsEncrypt || back.Order != nil {
					t.Errorf("written back: %+v, %v", back, err)
				}
				c.set(func(s *inventory.State) { s.SiteCertificates.Set(name, back) })
				c.reports(back.Number)
				if len(c.written.take()) > 0 {
					t.Error("it is written back twice")
				}
			})
		})
	}
}

// TestNodeDropsUnwantedCertificate: a record that the leader deletes, because no setting has named it for long, is no loss.
func TestNodeDropsUnwantedCertificate(t *testing.T) {
	runCertified(t, func(c *certified) {
		r := c.record("a.example.com", 1)
		r.Unwanted = time.Now()
		c.turnOn(r)
		c.set(func(s *inventory.State) { s.SiteCertificates.Delete(r.Name) })
		if len(c.haproxy.shown()) > 0 || len(c.written.take()) > 0 {
			t.Errorf("HAProxy has %v, or it is written back", c.haproxy.shown())
		}
	})
}

// TestNodeReportsFallback: a node reports the names that it has no certificate for. A wildcard counts, and an expired record does not make it
// lag behind the others.
func TestNodeReportsFallback(t *testing.T) {
	runCertified(t, func(c *certified) {
		expired := c.record("expired.example.org", 1)
		expired.Key = nil
		time.Sleep(2 * time.Hour)
		c.turnOn(expired, c.record("*.example.com", 2))
		c.set(func(s *inventory.State) { wantNames(s, "*.example.com", "a.example.com", "none.example.org") })
		c.reports(2, "expired.example.org", inventory.FallbackKey("expired.example.org"), inventory.FallbackKey("none.example.org"))
	})
}
