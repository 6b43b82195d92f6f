package node

import (
	"bytes"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"log/slog"
	"math/big"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/internal/testutil/rerun"
	"github.com/doproxy/doproxy/inventory"
)

// certifiedHAProxy takes certificates, all but those of refused names.
type certifiedHAProxy struct {
	mu      sync.Mutex
	has     map[string]string // contents by name
	calls   int
	refused map[string]string
}

func (h *certifiedHAProxy) SetCertificates(all []*haproxy.Certificate, report func(map[string]haproxy.CertificateProblem)) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.calls++
	problems, before := map[string]haproxy.CertificateProblem{}, h.has
	h.has = map[string]string{}
	for _, c := range all {
		h.has[c.Name] = c.Content
		if c.Content == "" {
			h.has[c.Name] = before[c.Name]
		}
		if why := h.refused[c.Name]; why != "" {
			problems[c.Name] = haproxy.CertificateProblem{Reason: why}
		} else if h.has[c.Name] == "" {
			problems[c.Name] = haproxy.CertificateProblem{IsMissing: true}
		}
	}
	report(problems)
}

// shown returns what clients see, by name.
func (h *certifiedHAProxy) shown() map[string]string {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.has
}

// count returns how often HAProxy was given certificates.
func (h *certifiedHAProxy) count() int {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.calls
}

func (h *certifiedHAProxy) refuse(name, why string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.refused[name] = why
}

// lockedStore opens what begins with "sealed:", while enough members answer.
type lockedStore struct {
	mu     sync.Mutex
	isDown bool
	opened int
}

func (s *lockedStore) setDown(isDown bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.isDown = isDown
}

func (s *lockedStore) countOpened() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.opened
}

func (s *lockedStore) Unseal(_ context.Context, sealed []byte) ([]byte, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.isDown {
		return nil, inventory.ErrUnavailable
	}
	s.opened++
	_, secret, _ := bytes.Cut(sealed, []byte(":"))
	return secret, nil
}

// certified is a cluster with certificates.
type certified struct {
	t       *testing.T
	mirror  *registry
	store   *lockedStore
	haproxy *certifiedHAProxy
	report  *Reporter
	secret  []byte
	written *writtenRecords
}

// set changes the state and waits until the node has done what it does about that.
func (c *certified) set(change func(*inventory.State)) {
	next := *c.mirror.State()
	change(&next)
	c.mirror.state.Store(&next)
	select {
	case c.mirror.wake <- struct{}{}:
	default:
	}
	synctest.Wait()
}

// record returns that of a name's certificate.
func (c *certified) record(name string, number int64) *inventory.SiteCertificate {
	c.t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		c.t.Fatal(err)
	}
	cert := &x509.Certificate{SerialNumber: big.NewInt(number), DNSNames: []string{name}, NotBefore: time.Now(), NotAfter: time.Now().Add(90 * time.Minute)}
	signed, err := x509.CreateCertificate(rand.Reader, cert, cert, key.Public(), key)
	if err != nil {
		c.t.Fatal(err)
	}
	raw, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		c.t.Fatal(err)
	}
	encrypted, err := inventory.EncryptKey(c.secret, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: raw}), name)
	if err != nil {
		c.t.Fatal(err)
	}
	return &inventory.SiteCertificate{
		Name: name, Number: number, First: number, Key: encrypted, Directory: inventory.LetsEncrypt, Starts: cert.NotBefore, Ends: cert.NotAfter,
		Chain: string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: signed})),
	}
}

// reports fails unless the node reports this number and errors for these names.
func (c *certified) reports(last int64, names ...string) {
	c.t.Helper()
	var n inventory.Node
	facts := c.report.current()
	facts.reportCertificates(&n, nil)
	var wrong []string
	for name := range n.CertificateErrors {
		wrong = append(wrong, name)
	}
	slices.Sort(wrong)
	if n.SiteCertificates != last || !slices.Equal(wrong, names) {
		c.t.Errorf("it reports %d and %v, want %d and %v", n.SiteCertificates, n.CertificateErrors, last, names)
	}
}

func runCertified(t *testing.T, test func(*certified)) {
	t.Helper()
	rerun.Forbid(t, rerun.SimulatedTime)
	synctest.Test(t, func(t *testing.T) {
		written := new(writtenRecords)
		c := &certified{
			t: t, store: new(lockedStore), haproxy: &certifiedHAProxy{refused: map[string]string{}},
			written: written, report: NewReporter(ReporterOptions{Now: time.Now, Keys: certificateKeys, Store: written}), secret: bytes.Repeat([]byte{7}, inventory.SecretSize),
			mirror: newRegistry(&inventory.State{Listed: true, Meta: new(inventory.Meta), Settings: new(inventory.Settings)}),
		}
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan error, 1)
		node := NewCertificates(CertificatesOptions{
			HAProxy: c.haproxy, Unsealer: c.store, Mirror: c.mirror, Reporter: c.report, Logger: slog.New(slog.DiscardHandler),
		})
		go func() { done <- node.Run(ctx) }()
		test(c)
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
}

// accountKey returns that of an account with the secret.
func (c *certified) accountKey() []byte {
	var account inventory.ACMEAccount
	if err := account.SetKey(c.secret, []byte("key")); err != nil {
		c.t.Fatal(err)
	}
	return account.Key
}

func (c *certified) turnOn(records ...*inventory.SiteCertificate) {
	c.set(func(s *inventory.State) {
		s.Settings = &inventory.Settings{Ingress: inventory.Ingress{HTTPS: new(inventory.HTTPS)}}
		s.ACMEAccount = &inventory.ACMEAccount{Secret: append([]byte("sealed:"), c.secret...), Key: c.accountKey()}
		for _, r := range records {
			s.SiteCertificates.Set(r.Name, r)
		}
	})
}

// TestCertificatesOfTheCluster: a node gives HAProxy what is on record, and reports up to where it has one for each name.
func TestCertificatesOfTheCluster(t *testing.T) {
	runCertified(t, func(c *certified) {
		a, b := c.record("a.example.com", 1), c.record("b.example.com", 2)
		c.turnOn(a, b, &inventory.SiteCertificate{Name: "ordered.example.com"})
		c.reports(2)
		if len(c.haproxy.shown()) != 2 || !strings.HasPrefix(c.haproxy.shown()["a.example.com"], a.Chain) {
			t.Errorf("HAProxy has %v", c.haproxy.shown())
		}

		c.haproxy.refuse("b.example.com", "no")
		c.turnOn(c.record("b.example.com", 3), c.record("c.example.com", 4))
		c.reports(4, "b.example.com") // it keeps the one before
		c.haproxy.refuse("b.example.com", "")

		// The members of the store change, and the secret is sealed anew: nobody has to be asked.
		c.store.setDown(true)
		c.set(func(s *inventory.State) {
			s.ACMEAccount = &inventory.ACMEAccount{Secret: []byte("sealed anew"), Key: c.accountKey()}
		})
		c.turnOn(c.record("b.example.com", 5))
		c.reports(5)
		if c.store.countOpened() != 1 {
			t.Errorf("the secret was opened %d times", c.store.countOpened())
		}

		// What changes in records beside certificates is nothing to HAProxy.
		calls := c.haproxy.count()
		served := *a
		served.IsServed = true
		c.turnOn(&served)
		if c.haproxy.count() != calls {
			t.Error("HAProxy was given the same certificates again")
		}

		c.set(func(s *inventory.State) { s.Settings = new(inventory.Settings) })
		if len(c.haproxy.shown()) != 3 {
			t.Errorf("the settings record is deleted, and HAProxy has %v", c.haproxy.shown())
		}
		c.set(func(s *inventory.State) { s.Settings = &inventory.Settings{Mod: 1} })
		c.reports(0)
		if len(c.haproxy.shown()) > 0 {
			t.Errorf("HTTPS is off, and HAProxy has %v", c.haproxy.shown())
		}
	})
}

// TestKeysThatCannotBeOpened: a node that joins while too few members answer waits, and says so only when that lasts. One key that cannot be
// opened keeps no other back.
func TestKeysThatCannotBeOpened(t *testing.T) {
	runCertified(t, func(c *certified) {
		c.store.setDown(true)
		c.turnOn(c.record("a.example.com", 1), c.record("b.example.com", 2))
		if len(c.haproxy.shown()) > 0 {
			t.Error("HAProxy was given certificates without keys")
		}
		time.Sleep(time.Minute)
		synctest.Wait()
		c.reports(0, "a.example.com", "b.example.com")
		c.store.setDown(false)
		time.Sleep(10 * time.Second)
		synctest.Wait()
		c.reports(2)

		foreign := c.record("b.example.com", 3)
		foreign.Key = c.record("other.example.com", 3).Key
		before := c.haproxy.shown()["b.example.com"]
		c.turnOn(foreign, c.record("a.example.com", 4))
		c.reports(4, "b.example.com")
		if c.haproxy.shown()["b.example.com"] != before || before == "" {
			t.Error("HAProxy has lost the certificate before")
		}
		calls := c.haproxy.count()
		time.Sleep(time.Hour)
		synctest.Wait()
		if c.haproxy.count() != calls {
			t.Errorf("HAProxy was given the same %d times", c.haproxy.count()-calls)
		}
	})
}
