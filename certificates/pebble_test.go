//test:schedule idle
package certificates_test

import (
	"bytes"
	"context"
	"crypto"
	"crypto/tls"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/doproxy/doproxy/certificates"
	"github.com/doproxy/doproxy/certificates/certificatestest"
	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/control"
	"github.com/doproxy/doproxy/internal/testutil/need"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/inventorytest"
	"github.com/doproxy/doproxy/inventory/mirror"
)

// cluster is a store, a leader at a time, and a server that answers as every HAProxy does.
type cluster struct {
	*certificatestest.Pebble

	t       *testing.T
	store   *inventorytest.Memory
	keys    inventory.Keys
	mirror  *mirror.Mirror
	port    int
	texts   *texts
	staging map[string]string
	mu      sync.Mutex
	events  []inventory.Event
	isReady atomic.Bool // nodes load what there is
}

func newCluster(t *testing.T, o certificatestest.Options, names ...string) *cluster {
	c := &cluster{t: t, store: inventorytest.NewMemory(), keys: inventory.KeysOf("test")}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	c.port = listener.Addr().(*net.TCPAddr).Port
	o.HTTPPort = c.port
	c.Pebble = certificatestest.Start(t, o)
	c.texts = &texts{pebble: c.Pebble}
	c.mirror = mirror.New(c.store, c.keys, slog.New(slog.DiscardHandler))
	server := &http.Server{Handler: http.HandlerFunc(c.answer)}
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { _ = server.Serve(listener) })
	running.Go(func() { _ = c.mirror.Run(ctx) })
	running.Go(func() { c.report(ctx) })
	t.Cleanup(func() { cancel(); server.Close(); running.Wait() })
	c.isReady.Store(true)
	for _, name := range names {
		c.SetAddresses(name, "127.0.0.1")
	}
	https := &inventory.HTTPS{Email: "ops@example.com", Names: names, Directory: c.Directory, DirectoryCA: c.CA}
	meta, settings := inventory.Meta{UID: "u1", Schema: 1}, inventory.Settings{Ingress: inventory.Ingress{HTTPS: https}}
	for _, record := range []inventory.Record{&meta, &settings} {
		c.put(record)
	}
	return c
}

func (c *cluster) put(record inventory.Record) {
	_, err := c.store.Commit(context.Background(), inventory.Txn{Ops: []inventory.Op{inventory.Overwrite(c.keys, record, 0)}})
	if err != nil {
		c.t.Error(err)
	}
}

// answer is what HAProxy answers to an authority.
func (c *cluster) answer(w http.ResponseWriter, r *http.Request) {
	token, isChallenge := strings.CutPrefix(r.URL.Path, "/.well-known/acme-challenge/")
	if account := c.mirror.State().ACMEAccount; isChallenge && account != nil {
		fmt.Fprint(w, token+"."+account.Thumbprint)
		return
	}
	http.NotFound(w, r)
}

// report has a node report the certificates that there are.
func (c *cluster) report(ctx context.Context) {
	for last := int64(-1); ctx.Err() == nil; time.Sleep(20 * time.Millisecond) {
		now := int64(0)
		for x := range c.mirror.State().SiteCertificates.Values() {
			now = max(now, x.Number)
		}
		if now != last && c.isReady.Load() {
			last = now
			c.put(&inventory.Node{Name: "lb-1", HAProxy: "running", HTTP: []string{"http://*:" + strconv.Itoa(c.port)}, SiteCertificates: now})
		}
	}
}

// Record implements control.Journal.
func (c *cluster) Record(e inventory.Event) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.events = append(c.events, e)
}

// lead runs the controller until the test or the returned function ends it.
func (c *cluster) lead(authority certificates.Authority) (end func()) {
	controller, err := certificates.New(certificates.Options{
		Keys: c.keys, UID: "u1", Authority: authority, Locator: certificates.Network{NameServer: c.DNS}, Texts: c.texts,
		Staging: c.staging,
	})
	if err != nil {
		c.t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() {
		defer close(done)
		_ = control.Run(ctx, c.store, 0, control.Options{Node: "lb-1", Keys: c.keys, Mirror: c.mirror, Journal: c}, controller)
	}()
	end = sync.OnceFunc(func() { cancel(); <-done })
	c.t.Cleanup(end)
	return end
}

// await waits until all names have a certificate that is served, and returns the record of the first.
func (c *cluster) await(within time.Duration, what string, isSo func(*inventory.State) bool) {
	c.t.Helper()
	for deadline := time.Now().Add(within); !isSo(c.mirror.State()); time.Sleep(10 * time.Millisecond) {
		if time.Now().After(deadline) {
			for x := range c.mirror.State().SiteCertificates.Values() {
				c.t.Logf("%s: served %t, order %+v, failures %d: %s", x.Name, x.IsServed, x.Order, x.Failures, x.Reason)
			}
			c.t.Fatalf("not within %s: %s; conditions: %+v", within, what, c.mirror.State().Report)
		}
	}
}

func allServed(names ...string) func(*inventory.State) bool {
	return func(s *inventory.State) bool {
		for _, name := range names {
			if x := s.SiteCertificates.Get(name); x == nil || !x.IsServed {
				return false
			}
		}
		return true
	}
}

// texts are DigitalOcean's TXT records of example.org, which the authority's DNS server gets too.
type texts struct {
	pebble *certificatestest.Pebble
	mu     sync.Mutex
	all    []cloud.DNSRecord
	nextID int64
}

func (x *texts) Texts(_ context.Context, domain, _ string) ([]cloud.DNSRecord, error) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if domain != "example.org" {
		return nil, cloud.ErrNotFound
	}
	return append([]cloud.DNSRecord{}, x.all...), nil
}

func (x *texts) CreateRecord(_ context.Context, domain string, r cloud.DNSRecord) (cloud.DNSRecord, error) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.nextID++
	r.ID = x.nextID
	x.all = append(x.all, r)
	return r, x.pebble.SetText(r.Name+"."+domain, r.Data)
}

func (x *texts) DeleteRecord(_ context.Context, domain string, id int64) error {
	x.mu.Lock()
	defer x.mu.Unlock()
	for i, r := range x.all {
		if r.ID == id {
			x.all = append(x.all[:i], x.all[i+1:]...)
			return x.pebble.SetText(r.Name+"."+domain, "")
		}
	}
	return cloud.ErrNotFound
}

func (x *texts) left() int {
	x.mu.Lock()
	defer x.mu.Unlock()
	return len(x.all)
}

// TestOrders gets certificates for a name and for one with a star, although the authority refuses every third nonce, and renews one that
// lives for seconds.
//
//test:tier full (slow)
func TestOrders(t *testing.T) {
	need.Time(t)
	t.Parallel()
	c := newCluster(t, certificatestest.Options{Validity: 45 * time.Second, Environment: []string{"PEBBLE_WFE_NONCEREJECT=30"}},
		"www.example.com", "*.example.org")
	c.lead(&certificates.ACME{})
	c.await(30*time.Second, "both names are served", allServed("www.example.com", "*.example.org"))
	first := c.mirror.State().SiteCertificates.Get("www.example.com")
	if !strings.Contains(c.Log(), "nonce") {
		t.Log("no nonce was refused")
	}
	c.await(10*time.Second, "no DNS record is left", func(*inventory.State) bool { return c.texts.left() == 0 })
	c.await(time.Minute, "it is renewed", func(s *inventory.State) bool {
		x := s.SiteCertificates.Get("www.example.com")
		if !x.IsServed {
			t.Fatal("it is not served for a while")
		}
		return x.Number > first.Number && x.Chain != first.Chain
	})
	pair := inventory.SiteCertificate{}
	if x := c.mirror.State().SiteCertificates.Get("www.example.com"); x != nil {
		pair = *x
	}
	key, err := inventory.DecryptKey(c.mirror.State().ACMEAccount.Secret, pair.Key, pair.Name)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := tls.X509KeyPair([]byte(pair.Chain), key); err != nil {
		t.Error(err)
	}
}

// dying is an authority whose caller dies before an order is finished.
type dying struct {
	certificates.Authority

	reached chan struct{}
}

func (d dying) Finish(ctx context.Context, _ certificates.Account, _, _ string, _ crypto.Signer) (certificates.Issued, error) {
	close(d.reached)
	<-ctx.Done()
	return certificates.Issued{}, ctx.Err()
}

// TestNextLeaderGoesOnWithTheOrder: a leader dies when its order is on record, and the next one finishes that very order.
func TestNextLeaderGoesOnWithTheOrder(t *testing.T) {
	t.Parallel()
	c := newCluster(t, certificatestest.Options{}, "www.example.com")
	first := dying{&certificates.ACME{}, make(chan struct{})}
	end := c.lead(first)
	<-first.reached
	end()
	before := c.mirror.State().SiteCertificates.Get("www.example.com").Order
	c.lead(&certificates.ACME{})
	c.await(20*time.Second, "it is served", allServed("www.example.com"))
	if after := c.mirror.State().SiteCertificates.Get("www.example.com"); !bytes.Equal(after.Key, before.Key) {
		t.Error("the next leader began another order")
	}
	if n := c.Count("Added order"); n != 1 {
		t.Errorf("the authority got %d orders", n)
	}
}

// TestAuthorityForgetsTheAccount: the address of the account on record is none that the authority knows, as when a private authority was set
// up anew.
func TestAuthorityForgetsTheAccount(t *testing.T) {
	need.Time(t)
	t.Parallel()
	c := newCluster(t, certificatestest.Options{}, "www.example.com")
	end := c.lead(&certificates.ACME{})
	c.await(20*time.Second, "it is served", allServed("www.example.com"))
	end()
	account, before := *c.mirror.State().ACMEAccount, *c.mirror.State().SiteCertificates.Get("www.example.com")
	account.Accounts = map[string]string{c.Directory: strings.Replace(account.Accounts[c.Directory], "/my-account/", "/my-account/0", 1)}
	before.RenewAt = time.Now()
	c.put(&account)
	c.put(&before)
	c.lead(&certificates.ACME{})
	c.await(40*time.Second, "it is renewed", func(s *inventory.State) bool {
		return s.SiteCertificates.Get("www.example.com").Number > before.Number
	})
}

// TestNamesThatGetNone: a name that leads elsewhere is not ordered, and what the authority refuses is reported in its words.
func TestNamesThatGetNone(t *testing.T) {
	need.Time(t)
	t.Parallel()
	other := httptest.NewUnstartedServer(http.NotFoundHandler())
	names := []string{"old.example.com", "bad.blocked.example", "none.example.com", "*.example.net"}
	c := newCluster(t, certificatestest.Options{Blocked: []string{"blocked.example"}}, names...)
	other.Listener.Close()
	var err error
	if other.Listener, err = net.Listen("tcp", "127.0.0.9:"+strconv.Itoa(c.port)); err != nil {
		t.Fatal(err)
	}
	other.Start()
	defer other.Close()
	c.SetAddresses("old.example.com", "127.0.0.1", "127.0.0.9")
	c.SetAddresses("none.example.com")
	c.lead(&certificates.ACME{})
	want := map[string]string{
		"https.elsewhere old.example.com":   "it resolves to 127.0.0.9, which responds with 404 and is not a load balancer of this cluster",
		"https.elsewhere none.example.com":  "the DNS lookup failed",
		"https.elsewhere *.example.net":     "the DigitalOcean account has no matching domain",
		"https.refused bad.blocked.example": "policy",
	}
	c.await(40*time.Second, "four conditions", func(s *inventory.State) bool {
		found := 0
		if s.Report != nil {
			for _, condition := range s.Report.Conditions {
				if text := want[condition.Key]; text != "" && strings.Contains(condition.Message, text) {
					found++
				}
			}
		}
		return found == len(want)
	})
	if n := c.Count("Added order"); n > 0 {
		t.Errorf("the authority got %d orders", n)
	}
	c.SetAddresses("old.example.com", "127.0.0.1")
	c.await(30*time.Second, "the name is found", allServed("old.example.com"))
}

// TestMoreNamesThanOrdersAtOnce gets certificates for names of which most have to wait for others' orders.
func TestMoreNamesThanOrdersAtOnce(t *testing.T) {
	need.Time(t)
	t.Parallel()
	var names []string
	for i := range 100 {
		names = append(names, fmt.Sprintf("n%d.example.com", i))
	}
	c := newCluster(t, certificatestest.Options{}, names...)
	c.lead(&certificates.ACME{})
	c.await(2*time.Minute, "all are served", allServed(names...))
}

// TestDNSChallengeBeforeMigration gets certificates for names that do not resolve to the cluster.
func TestDNSChallengeBeforeMigration(t *testing.T) {
	t.Parallel()
	c, names := newCluster(t, certificatestest.Options{}), []string{"example.org", "www.example.org"}
	for _, name := range names {
		c.SetAddresses(name, "127.0.0.2")
	}
	https := &inventory.HTTPS{DNSChallenge: names, Directory: c.Directory, DirectoryCA: c.CA}
	c.put(&inventory.Settings{Ingress: inventory.Ingress{HTTPS: https}})
	c.lead(&certificates.ACME{})
	c.await(time.Minute, "both names are served", allServed(names...))
	c.await(time.Minute, "no DNS record is left", func(*inventory.State) bool { return c.texts.left() == 0 })
}
