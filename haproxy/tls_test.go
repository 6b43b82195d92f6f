package haproxy_test

import (
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/haproxy/internal/config"
	"github.com/doproxy/doproxy/internal/testutil/testcert"
)

// authority signs certificates of apps.
type authority struct {
	t    testing.TB
	root *testcert.Pair
	pem  string
}

func newAuthority(t testing.TB) *authority {
	t.Helper()
	a := &authority{t: t}
	a.root = a.sign(&x509.Certificate{
		Subject: pkix.Name{CommonName: "authority"}, IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign,
	})
	a.pem = string(a.root.CertPEM())
	return a
}

// sign returns a certificate and its key. An authority that has no certificate yet makes a self-signed one.
func (a *authority) sign(template *x509.Certificate) *testcert.Pair {
	return a.signUntil(template, time.Now().Add(time.Hour))
}

func (a *authority) signUntil(template *x509.Certificate, end time.Time) *testcert.Pair {
	template.NotBefore, template.NotAfter = end.Add(-2*time.Hour), end
	return testcert.New(template, a.root)
}

// app returns one that speaks TLS with a certificate for a name.
func (a *authority) app(name, serverName string) *app {
	a.t.Helper()
	pair := a.sign(&x509.Certificate{Subject: pkix.Name{CommonName: serverName}, DNSNames: []string{serverName}})
	config := &tls.Config{Certificates: []tls.Certificate{pair.TLS()}}
	return newAppBehind(a.t, name, func(l net.Listener) net.Listener { return tls.NewListener(l, config) })
}

// use has the backend trust the authority.
func (a *authority) use(r *rig, b *haproxy.Backend) {
	b.TLS = &haproxy.TLS{CA: a.pem, CAFile: filepath.Join(r.dir, fmt.Sprintf("haproxy.cfg.ca-%s.pem", a.root.Cert.SerialNumber)), ServerName: "app.internal"}
}

// TestTLSToServers: HAProxy takes servers with TLS at run time and from its file, checks them with TLS, and sends nothing to one
// whose certificate is of another name or authority. Another authority takes a reload, and no request fails.
func TestTLSToServers(t *testing.T) {
	r := newRig(t)
	ours, theirs := newAuthority(t), newAuthority(t)
	web := &r.cfg.Backends[0]
	web.CheckInter = 2 * time.Second // it also limits a check's TLS handshake
	ours.use(r, web)
	r.start()
	r.apply() // without servers, so that the first one comes at run time
	reloads := r.sync.Status().Reloads
	good, other, stranger := ours.app("www-1", "app.internal"), ours.app("www-2", "else.internal"), theirs.app("www-3", "app.internal")
	plain := newApp(t, "www-4")
	web.Servers = []haproxy.Server{good.server(100), other.server(100), stranger.server(100), plain.server(100)}
	r.apply()
	check := func() {
		t.Helper()
		r.awaitUp("www-1")
		for _, name := range []string{"www-2", "www-3", "www-4"} {
			r.eventually(name+" down", func() error {
				if h := r.health("web/" + name); !h.Checked || !strings.HasPrefix(h.Status, "DOWN") {
					return fmt.Errorf("%+v", h)
				}
				return nil
			})
		}
		r.eventually("50 answers of www-1 in a row", func() error { // after a reload servers count as up until they are checked
			for range 50 {
				if got, err := r.get("/x"); err != nil || got != "www-1" {
					return fmt.Errorf("%s %w", got, err)
				}
			}
			return nil
		})
		if n := other.served.Load() + stranger.served.Load() + plain.served.Load(); n > 0 {
			t.Errorf("%d requests came to servers that are not to be trusted", n)
		}
	}
	check()
	if got := r.sync.Status().Reloads; got != reloads {
		t.Errorf("%d reloads for servers with TLS", got-reloads)
	}
	r.reload()
	check()

	web.Servers = []haproxy.Server{good.server(100), stranger.server(0)}
	r.apply()
	stop := r.load(4)
	both := *ours
	both.pem += theirs.pem
	both.root = theirs.root
	before := web.TLS.CAFile
	both.use(r, web)
	web.Servers = []haproxy.Server{good.server(100), stranger.server(100)}
	r.apply()
	r.awaitUp("www-3")
	r.answers("www-3")
	if sent, failed := stop(); len(failed) > 0 || sent == 0 {
		t.Errorf("%d of %d requests failed: %v", len(failed), sent, failed[0])
	}
	if _, err := os.Stat(before); err == nil {
		t.Errorf("%s is still there", before)
	}

	// Somebody removes the authorities' file: it comes back before HAProxy needs it.
	if err := os.Remove(web.TLS.CAFile); err != nil {
		t.Fatal(err)
	}
	r.reload()
	r.answers("www-1")
}

// TestBackups: servers of other regions get requests only while no local one is up, and then all of them do.
func TestBackups(t *testing.T) {
	r := newRig(t)
	local, remote1, remote2 := newApp(t, "www-1"), newApp(t, "www-2"), newApp(t, "www-3")
	backup := func(a *app) haproxy.Server {
		s := a.server(100)
		s.IsBackup = true
		return s
	}
	web := &r.cfg.Backends[0]
	web.Locality, web.Region = "backup", "nyc3"
	web.Servers = []haproxy.Server{backup(remote1)}
	web.Servers[0].Name = "www-2"
	r.start()
	r.apply()
	reloads := r.sync.Status().Reloads
	web.Servers = []haproxy.Server{local.server(100), backup(remote1), backup(remote2)}
	r.apply()
	r.shows("www-1=100 www-2=100 www-3=100")
	for _, name := range []string{"www-1", "www-2", "www-3"} {
		r.awaitUp(name)
	}
	for range 2 {
		if got := r.shares(50, local, remote1, remote2); got[0] != 100 {
			t.Errorf("shares with a local server: %v", got)
		}
		if got := r.sync.Status().Reloads; got != reloads {
			t.Errorf("%d reloads", got-reloads)
		}
		r.reload()
		reloads = r.sync.Status().Reloads
		r.awaitUp("www-1")
	}
	web.Servers = []haproxy.Server{local.server(0), backup(remote1), backup(remote2)} // it drains
	r.apply()
	r.shows("www-1=0 www-2=100 www-3=100")
	if got := r.shares(100, local, remote1, remote2); !areWithin(got, []float64{0, 50, 50}) {
		t.Errorf("shares without a local server: %v", got)
	}

	// The node turns out to be in another region.
	web.Region = "ams3"
	web.Servers = []haproxy.Server{{}, remote1.server(100), remote2.server(100)}
	web.Servers[0] = backup(local)
	r.apply()
	r.awaitUp("www-2")
	if got := r.shares(100, local, remote1, remote2); !areWithin(got, []float64{0, 50, 50}) {
		t.Errorf("shares in the other region: %v", got)
	}
}

// TestSystemCA: HAProxy loads the CAs of the operating system for servers that are added at run time, and trusts no other.
func TestSystemCA(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	web := &r.cfg.Backends[0]
	web.TLS = &haproxy.TLS{CAFile: config.SystemCAFile, ServerName: "app.internal"}
	r.start()
	r.apply()
	web.Servers = []haproxy.Server{newAuthority(t).app("www-1", "app.internal").server(100)}
	r.apply()
	r.eventually("a failed handshake", func() error {
		if h := r.health("web/www-1"); !h.Checked || h.Check != "L6RSP" {
			return fmt.Errorf("%+v", h)
		}
		return nil
	})
	if got := r.command("show ssl ca-file")[0]; !regexp.MustCompile(`@system-ca - [1-9]`).MatchString(got) {
		t.Errorf("got %q, want some certificates in @system-ca", got)
	}
}
