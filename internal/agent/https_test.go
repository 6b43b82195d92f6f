package agent_test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/certificates"
	"github.com/doproxy/doproxy/certificates/certificatestest"
	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/control"
	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/internal/testutil/freeport"
	"github.com/doproxy/doproxy/internal/testutil/need"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/inventorytest"
	"github.com/doproxy/doproxy/inventory/mirror"
	"github.com/doproxy/doproxy/node"
)

// silentJournal forgets events.
type silentJournal struct{}

func (silentJournal) Record(inventory.Event) {}

// TestHTTPSFromAuthorityToClient: the leader's controller, an authority, and a node with a real HAProxy. The authority is answered by HAProxy,
// which shows its certificate, and then sends clients to HTTPS.
//
//test:schedule normal (real HAProxy)
func TestHTTPSFromAuthorityToClient(t *testing.T) {
	need.Installed(t, "haproxy")
	dir, err := os.MkdirTemp("", "dp") // short, for the Unix sockets
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	at := func(file string) string { return filepath.Join(dir, file) }
	plain, secure := freeport.Port(t), freeport.Port(t)
	authority := certificatestest.Start(t, certificatestest.Options{HTTPPort: plain})
	authority.SetAddresses("www.example.com", "127.0.0.1")

	ctx, cancel := context.WithCancel(t.Context())
	store, keys, logger := inventorytest.NewMemory(), inventory.KeysOf("test"), slog.New(slog.DiscardHandler)
	records := mirror.New(store, keys, logger)
	for _, record := range []inventory.Record{&inventory.Meta{UID: "u1", Schema: 1}, &inventory.Settings{Ingress: inventory.Ingress{
		HTTPS: &inventory.HTTPS{Names: []string{"www.example.com"}, Directory: authority.Directory, DirectoryCA: authority.CA},
	}}} {
		if _, err := store.Commit(ctx, inventory.Txn{Ops: []inventory.Op{inventory.Overwrite(keys, record, 0)}}); err != nil {
			t.Fatal(err)
		}
	}

	managed, err := haproxy.NewManaged(haproxy.ManagedOptions{
		ConfigFile: at("haproxy.cfg"), MasterSocket: at("master.sock"), PIDFile: at("haproxy.pid"), LogFile: at("haproxy.log"),
	})
	if err != nil {
		t.Fatal(err)
	}
	url := "http://127.0.0.1:" + strconv.Itoa(plain)
	reporter := node.NewReporter(node.ReporterOptions{
		Self: node.Identity{Name: "lb-1", URLs: []string{url}, PublicIPv4: netip.MustParseAddr("127.0.0.1")}, Keys: keys, Mirror: records,
		Store: store, Leaser: store, TTL: 10 * time.Second, Journal: silentJournal{}, Logger: logger, Now: time.Now,
	})
	driver, err := haproxy.New(haproxy.Options{
		Process: managed, AdminSocket: at("admin.sock"), ConfigFile: at("haproxy.cfg"), OnStatus: reporter.SetStatus, OnSample: reporter.SetSample,
	})
	if err != nil {
		t.Fatal(err)
	}
	base := haproxy.Config{
		Global: haproxy.Global{AdminSocket: at("admin.sock")}, Binds: []haproxy.Bind{{Address: "127.0.0.1:" + strconv.Itoa(plain)}},
		TLSAddresses: []string{"127.0.0.1:" + strconv.Itoa(secure)}, File: at("haproxy.cfg"),
	}
	balancer := node.NewBalancer(node.BalancerOptions{
		Node: "lb-1", Base: base, ConfigFile: at("haproxy.cfg"), SavedFile: at("inventory.json"), HAProxy: driver, Mirror: records,
		Reporter: reporter, Journal: silentJournal{}, Logger: logger, Now: time.Now,
	})
	shown := node.NewCertificates(node.CertificatesOptions{HAProxy: driver, Mirror: records, Reporter: reporter, Logger: logger})
	controller, err := certificates.New(certificates.Options{
		Keys: keys, UID: "u1", Authority: new(certificates.ACME), Locator: certificates.Network{NameServer: authority.DNS},
		Texts: struct{ cloud.TextRecords }{}, // only names with a star need it
	})
	if err != nil {
		t.Fatal(err)
	}
	done := make(chan error, 9)
	parts := []func(context.Context) error{
		records.Run, driver.Run, balancer.Run, shown.Run, reporter.Run, func(ctx context.Context) error {
			options := control.Options{Node: "lb-1", Keys: keys, Mirror: records, Journal: silentJournal{}}
			if err := control.Run(ctx, store, 0, options, controller); ctx.Err() == nil {
				return err
			}
			return nil
		},
	}
	for _, run := range parts {
		go func() { done <- run(ctx) }()
	}
	t.Cleanup(func() {
		cancel()
		for range parts {
			if err := <-done; err != nil && !errors.Is(err, context.Canceled) {
				t.Error(err)
			}
		}
		if err := managed.Stop(context.Background()); err != nil {
			t.Error(err)
		}
	})

	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(authority.Roots()))
	deadline := time.Now().Add(time.Minute)
	for {
		err := redirects(url, roots, secure)
		if err == nil {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("%v; %+v", err, records.State().SiteCertificates.Get("www.example.com"))
		}
		time.Sleep(50 * time.Millisecond)
	}
}

// redirects returns nil if a client of the name is sent to HTTPS, and there shown a certificate that it trusts.
func redirects(url string, roots *x509.CertPool, port int) error {
	client := http.Client{CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	request, err := http.NewRequest(http.MethodGet, url+"/x", nil)
	if err != nil {
		return err
	}
	request.Host = "www.example.com"
	answer, err := client.Do(request)
	if err != nil {
		return err
	}
	defer answer.Body.Close()
	if to := answer.Header.Get("Location"); !strings.HasPrefix(to, "https://www.example.com:") {
		return fmt.Errorf("%s, and is sent to %q", answer.Status, to)
	}
	conn, err := tls.Dial("tcp", "127.0.0.1:"+strconv.Itoa(port), &tls.Config{ServerName: "www.example.com", RootCAs: roots})
	if err != nil {
		return err
	}
	return conn.Close()
}
