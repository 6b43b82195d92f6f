package haproxy_test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/internal/testutil/freeport"
)

// securedRig is a rig whose HAProxy has HTTPS, with one app behind it.
type securedRig struct {
	*rig
	authority *authority
	secure    string                                     // the address that takes TLS
	reports   chan map[string]haproxy.CertificateProblem // of the last certificates
}

func newSecuredRig(t testing.TB) *securedRig {
	t.Helper()
	r := &securedRig{rig: newRig(t), authority: newAuthority(t), secure: freeAddr(t)}
	r.cfg.TLSAddresses, r.cfg.HTTPS = []string{r.secure}, &haproxy.HTTPS{Thumbprint: "print"}
	r.cfg.Backends[0].Servers = []haproxy.Server{newApp(t, "www-1").server(100)}
	return r
}

// issue returns a new certificate for a name.
func (r *securedRig) issue(name string) *haproxy.Certificate {
	r.t.Helper()
	return r.issueUntil(name, time.Now().Add(time.Hour))
}

func (r *securedRig) issueUntil(name string, end time.Time) *haproxy.Certificate {
	r.t.Helper()
	pair := r.authority.signUntil(&x509.Certificate{Subject: pkix.Name{CommonName: name}, DNSNames: []string{name}}, end)
	c, err := haproxy.NewCertificate(name, string(pair.CertPEM())+"\n"+r.authority.pem, sec1Key(pair))
	if err != nil {
		r.t.Fatal(err)
	}
	return c
}

// certify gives HAProxy certificates, waits until all were tried, and returns what went wrong.
func (r *securedRig) certify(all ...*haproxy.Certificate) map[string]haproxy.CertificateProblem {
	r.t.Helper()
	r.beginCertify(all...)
	select {
	case errs := <-r.reports:
		return errs
	case <-time.After(30 * time.Second):
		r.t.Fatal("the certificates were not tried")
		return nil
	}
}

func (r *securedRig) beginCertify(all ...*haproxy.Certificate) {
	reports := make(chan map[string]haproxy.CertificateProblem, 100)
	r.reports = reports
	r.sync.SetCertificates(all, func(problems map[string]haproxy.CertificateProblem) { reports <- problems })
}

// shown returns the fingerprint of the certificate that a client of a name is shown, after a whole handshake.
func (r *securedRig) shown(name string) (*x509.Certificate, error) {
	roots := x509.NewCertPool()
	roots.AddCert(r.authority.root.Cert)
	conn, err := tls.Dial("tcp", r.secure, &tls.Config{ServerName: name, RootCAs: roots, NextProtos: []string{"h2"}})
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	if conn.ConnectionState().NegotiatedProtocol != "h2" {
		return nil, errors.New("no HTTP/2")
	}
	return conn.ConnectionState().PeerCertificates[0], nil
}

// shows fails unless clients of a name are shown this certificate.
func (r *securedRig) showsCertificate(c *haproxy.Certificate) {
	r.t.Helper()
	var shown *x509.Certificate
	r.eventually("a handshake for "+c.Name, func() (err error) { // HAProxy may be starting
		shown, err = r.shown(strings.Replace(c.Name, "*", "some", 1))
		return err
	})
	block, _ := pem.Decode([]byte(c.Content))
	if string(shown.Raw) != string(block.Bytes) {
		r.t.Fatalf("%s: clients are shown the certificate of %s with number %s", c.Name, shown.Subject, shown.SerialNumber)
	}
}

// request sends a request for a host, to the address for TLS if the scheme is https, and follows no redirect.
func (r *securedRig) request(url string, header ...string) answer {
	r.t.Helper()
	roots := x509.NewCertPool()
	roots.AddCert(r.authority.root.Cert)
	transport := &http.Transport{
		TLSClientConfig: &tls.Config{RootCAs: roots}, ForceAttemptHTTP2: true, DisableKeepAlives: true,
		DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
			to := r.front
			if strings.HasPrefix(url, "https") {
				to = r.secure
			}
			return new(net.Dialer).DialContext(ctx, network, to)
		},
	}
	req, err := http.NewRequestWithContext(r.t.Context(), http.MethodGet, url, nil)
	if err != nil {
		r.t.Fatal(err)
	}
	for i := 0; i < len(header); i += 2 {
		req.Header.Set(header[i], header[i+1])
	}
	resp, err := transport.RoundTrip(req)
	if err != nil {
		r.t.Fatal(err)
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		r.t.Fatal(err)
	}
	return answer{resp.StatusCode, resp.Header, string(body)}
}

type answer struct {
	status int
	header http.Header
	body   string
}

// TestCertificatesAreLoadedAtRunTime: each name has its own certificate without a reload, and again after a reload and a restart of HAProxy.
func TestCertificatesAreLoadedAtRunTime(t *testing.T) {
	t.Parallel()
	r := newSecuredRig(t)
	r.start()
	r.apply()
	if _, err := r.shown("www.example.com"); err == nil {
		t.Error("a client trusts the certificate that stands in")
	}
	one, wild := r.issue("www.example.com"), r.issue("*.example.org")
	if errs := r.certify(one, wild); len(errs) > 0 {
		t.Fatal(errs)
	}
	r.showsCertificate(one)
	r.showsCertificate(wild)
	if got := r.request("https://www.example.com/x"); got.body != "www-1" {
		t.Errorf("answered %q", got.body)
	}
	if _, err := r.shown("a.b.example.org"); err == nil {
		t.Error("a star stands for two labels")
	}
	if s := r.sync.Status(); s.Reloads != 0 || s.Repairs != 0 {
		t.Errorf("%+v", s)
	}
	if err := r.sync.Reload(t.Context()); err != nil {
		t.Fatal(err)
	}
	r.showsCertificate(one)
	r.showsCertificate(wild)
	r.stop()
	r.restartHAProxy()
	r.showsCertificate(one)
	r.showsCertificate(wild)
	// An agent that knows nothing yet leaves them alone.
	r.start()
	r.apply()
	r.showsCertificate(wild)
	if errs := r.certify(one); len(errs) > 0 {
		t.Fatal(errs)
	}
	r.showsCertificate(one)
	if _, err := r.shown("some.example.org"); err == nil {
		t.Error("a certificate that is not wanted any more is shown")
	}
	files, _ := filepath.Glob(filepath.Join(r.managed.ConfigFile+".https", "*"))
	if len(files) != 3 {
		t.Errorf("there are %v", files)
	}
	for _, file := range files {
		if stat, err := os.Stat(file); err != nil || stat.Mode().Perm() != 0o600 {
			t.Errorf("%s: %v, %v", file, stat.Mode(), err)
		}
	}
	if s := r.sync.Status(); s.Reloads != 0 || s.Repairs != 0 {
		t.Errorf("%+v", s)
	}
}

// countedTrips counts the requests that have ended.
type countedTrips struct {
	http.RoundTripper
	n *atomic.Int64
}

func (c countedTrips) RoundTrip(r *http.Request) (*http.Response, error) {
	defer c.n.Add(1)
	return c.RoundTripper.RoundTrip(r)
}

// TestRenewalUnderLoad: certificates are renewed while clients come, by new connections and kept ones. No request fails, and nothing reloads.
//
//test:race
func TestRenewalUnderLoad(t *testing.T) {
	t.Parallel()
	r := newSecuredRig(t)
	r.start()
	r.apply()
	r.certify(r.issue("www.example.com"))
	roots := x509.NewCertPool()
	roots.AddCert(r.authority.root.Cert)
	var answered atomic.Int64
	stop := r.loadWith(4, func(fresh bool) *http.Client {
		c := newClient(fresh)
		transport := c.Transport.(*http.Transport)
		transport.TLSClientConfig, transport.ForceAttemptHTTP2 = &tls.Config{RootCAs: roots}, fresh
		transport.DialContext = func(ctx context.Context, network, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, network, r.secure)
		}
		c.Transport = countedTrips{transport, &answered}
		return c
	}, "https://www.example.com/load")
	var last *haproxy.Certificate
	for i := 0; i < 30 || answered.Load() < 100; i++ { // however slow the machine is
		last = r.issue("www.example.com")
		if errs := r.certify(last); len(errs) > 0 {
			t.Error(errs)
		}
	}
	r.showsCertificate(last)
	sent, failed := stop()
	if len(failed) > 0 || sent < 100 {
		t.Errorf("%d of %d requests failed, such as %v", len(failed), sent, failed[:min(len(failed), 3)])
	}
	if s := r.sync.Status(); s.Reloads != 0 || s.Repairs != 0 {
		t.Errorf("%+v", s)
	}
}

// TestRedirectToHTTPS: clients of names that have HTTPS are sent there in one hop, by a change at run time. Authorities are answered all the
// same, and a client that came to a trusted proxy by TLS stays.
func TestRedirectToHTTPS(t *testing.T) {
	t.Parallel()
	r := newSecuredRig(t)
	certbot := r.cfg.Backends[0]
	certbot.Name, certbot.Hosts = "own", []string{"own.example.com"}
	certbot.Paths, certbot.Servers = []string{"/.well-known/acme-challenge"}, []haproxy.Server{newApp(t, "www-2").server(100)}
	r.cfg.Backends = append(r.cfg.Backends, certbot)
	r.start()
	r.apply()
	r.certify(r.issue("www.example.com"), r.issue("some.example.org"))
	const challenge = "/.well-known/acme-challenge/to_ken-1"
	check := func(what, url string, status int, answer string, header ...string) {
		t.Helper()
		a := r.request(url, header...)
		if got := a.header.Get("Location") + a.body; a.status != status || got != answer {
			t.Errorf("%s: %s: status %d, %q, want %d, %q", what, url, a.status, got, status, answer)
		}
		isSecure := strings.HasPrefix(url, "https") || len(r.cfg.TrustedProxies) > 0 && slices.Contains(header, "https")
		if hsts := a.header.Get("Strict-Transport-Security"); (hsts != "") != (isSecure && !strings.HasSuffix(url, challenge)) {
			t.Errorf("%s: %s: HSTS is %q", what, url, hsts)
		}
	}
	check("before", "http://www.example.com/x", 200, "www-1")
	check("before", "http://www.example.com"+challenge, 200, "to_ken-1.print")

	r.cfg.HTTPS = &haproxy.HTTPS{Thumbprint: "other", Names: []string{"www.example.com", "*.example.org", "own.example.com"}, HSTS: time.Hour}
	r.apply()
	_, port, _ := net.SplitHostPort(r.secure)
	check("after", "http://www.example.com/x?a=b%20c&d", 308, "https://www.example.com:"+port+"/x?a=b%20c&d")
	check("after", "http://WWW.example.com:80/", 308, "https://www.example.com:"+port+"/")
	check("after", "http://some.example.org/", 308, "https://some.example.org:"+port+"/")
	check("two labels", "http://a.b.example.org/x", 200, "www-1")
	check("another name", "http://example.com/x", 200, "www-1")
	check("TLS", "https://www.example.com/x", 200, "www-1")
	check("a header that nobody is trusted with", "http://www.example.com/", 308, "https://www.example.com:"+port+"/", "X-Forwarded-Proto", "https")
	check("after", "http://www.example.com"+challenge, 200, "to_ken-1.other")
	check("TLS", "https://www.example.com"+challenge, 200, "to_ken-1.other")
	check("no token", "http://www.example.com"+challenge+"/x", 200, "www-1")
	check("a pool with an ACME client of its own", "http://own.example.com"+challenge, 200, "www-2")
	if a := r.request("https://www.example.com/x"); a.header.Get("Strict-Transport-Security") != "max-age=3600" {
		t.Errorf("headers %v", a.header)
	}
	if s := r.sync.Status(); s.Reloads != 0 || s.Repairs != 0 {
		t.Errorf("%+v", s)
	}

	r.cfg.TrustedProxies = []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")}
	r.apply()
	check("a trusted proxy", "http://www.example.com/x", 200, "www-1", "X-Forwarded-Proto", "https")
	check("a trusted proxy", "http://www.example.com/x", 308, "https://www.example.com:"+port+"/x", "X-Forwarded-Proto", "http")
	if err := r.sync.Reload(t.Context()); err != nil {
		t.Fatal(err)
	}
	check("after a reload", "http://some.example.org/", 308, "https://some.example.org:"+port+"/")
	r.cfg.HTTPS = nil
	r.apply()
	check("off", "http://www.example.com/x", 200, "www-1")
	if conn, err := net.Dial("tcp", r.secure); err == nil {
		conn.Close()
		t.Error("HAProxy takes TLS still")
	}
	if _, err := os.Stat(r.managed.ConfigFile + ".https"); err == nil {
		t.Error("the keys of certificates are still on disk")
	}
}

// TestCertificateOfNoUse: what cannot be used is reported and takes the place of nothing.
func TestCertificateOfNoUse(t *testing.T) {
	t.Parallel()
	r := newSecuredRig(t)
	r.start()
	r.apply()
	good := r.issue("www.example.com")
	r.certify(good)
	for what, c := range map[string]*haproxy.Certificate{
		"expired":          r.issueUntil("www.example.com", time.Now().Add(-time.Minute)),
		"not valid before": r.issueUntil("www.example.com", time.Now().Add(30*time.Hour)),
	} {
		if errs := r.certify(c); !strings.Contains(errs["www.example.com"].Reason, what) {
			t.Errorf("%s: %v", what, errs)
		}
		r.showsCertificate(good)
	}
	small := r.issue("www.example.com")
	small.Content = strings.Replace(small.Content, "PRIVATE KEY", "PUBLIC KEY", 2)
	small.Fingerprint = "00"
	if errs := r.certify(small); !strings.Contains(errs["www.example.com"].Reason, "HAProxy rejected") {
		t.Error(errs)
	}
	r.showsCertificate(good)

	// A disk that takes nothing: clients see the new certificate, and somebody hears of it.
	file := filepath.Join(r.managed.ConfigFile+".https", "api.example.com.pem")
	if err := os.MkdirAll(filepath.Join(file, "x"), 0o700); err != nil {
		t.Fatal(err)
	}
	next, api := r.issue("www.example.com"), r.issue("api.example.com")
	if errs := r.certify(next, api); len(errs) != 1 || !strings.Contains(errs["api.example.com"].Reason, "lose it on restart") {
		t.Error(errs)
	}
	r.showsCertificate(next)
	r.showsCertificate(api)
	r.stop()
	r.restartHAProxy()
	r.showsCertificate(next)
	if _, err := r.shown("api.example.com"); err == nil {
		t.Error("HAProxy has a certificate that could not be written")
	}
}

// TestInterruptedCertificate: an agent that is killed between two commands does not keep the next one from loading certificates.
func TestInterruptedCertificate(t *testing.T) {
	t.Parallel()
	r := newSecuredRig(t)
	r.start()
	r.apply()
	one, two := r.issue("one.example.com"), r.issue("two.example.com")
	conn, err := net.Dial("unix", r.cfg.Global.AdminSocket)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	file := filepath.Join(r.managed.ConfigFile+".https", "one.example.com.pem")
	fmt.Fprintf(conn, "new ssl cert %s; set ssl cert %s <<\n%s\n", file, file, one.Content)
	if answer, err := io.ReadAll(conn); err != nil || !strings.Contains(string(answer), "Transaction created") {
		t.Fatalf("%s, %v", answer, err)
	}
	if errs := r.certify(two); len(errs) > 0 {
		t.Fatal(errs)
	}
	r.showsCertificate(two)
	if errs := r.certify(one, two); len(errs) > 0 {
		t.Fatal(errs)
	}
	r.showsCertificate(one)
}

// TestLongCertificate: one that is too long for a command of HAProxy 2.6 comes by a reload.
func TestLongCertificate(t *testing.T) {
	t.Parallel()
	r := newSecuredRig(t)
	r.start()
	r.apply()
	short, long := r.issue("short.example.com"), r.issue("long.example.com")
	for len(long.Content) < 20<<10 {
		long.Content = strings.Replace(long.Content, "-----BEGIN PRIVATE", r.authority.pem+"-----BEGIN PRIVATE", 1)
	}
	r.certify(short, long)
	r.eventually("the long one", func() error {
		_, err := r.shown(long.Name)
		return err
	})
	r.showsCertificate(long)
	r.showsCertificate(short)
	r.wait("one reload", func(s haproxy.Status) bool { return s.Reloads == 1 })
	for errs := range r.reports {
		if len(errs) == 0 {
			break
		}
	}
}

// TestOwnCertificateStays: what the operator has brought is shown for its names, and the cluster's for the others.
func TestOwnCertificateStays(t *testing.T) {
	t.Parallel()
	r := newSecuredRig(t)
	own := filepath.Join(r.dir, "own.pem")
	if err := os.WriteFile(own, []byte(r.issue("own.example.com").Content), 0o600); err != nil {
		t.Fatal(err)
	}
	r.cfg.Binds = append(r.cfg.Binds, haproxy.Bind{Address: r.secure, Certificate: own})
	r.start()
	r.apply()
	before, err := r.shown("own.example.com")
	if err != nil {
		t.Fatal(err)
	}
	other := r.issue("www.example.com")
	if errs := r.certify(r.issue("own.example.com"), other); len(errs) > 0 {
		t.Fatal(errs)
	}
	r.showsCertificate(other)
	if after, err := r.shown("own.example.com"); err != nil || !after.Equal(before) {
		t.Errorf("%v: the certificate was replaced", err)
	}
}

// TestManyNames: 500 certificates are loaded while servers change, and a change of one costs that one.
func TestManyNames(t *testing.T) {
	r := newSecuredRig(t)
	r.start()
	r.apply()
	var all []*haproxy.Certificate
	for i := range 500 {
		all = append(all, r.issue(fmt.Sprintf("n%d.example.com", i)))
	}
	began := time.Now()
	r.beginCertify(all...)
	for r.sync.Status().Applied < 20 {
		r.cfg.Backends[0].Servers = []haproxy.Server{r.cfg.Backends[0].Servers[0]}
		r.cfg.Backends[0].Servers[0].Weight = uint16(1 + r.rev)
		changed := time.Now()
		r.apply()
		if d := time.Since(changed); d > 5*time.Second {
			t.Errorf("a change of a server took %s", d)
		}
	}
	if errs := <-r.reports; len(errs) > 0 {
		t.Fatal(errs)
	}
	t.Logf("500 certificates: %s", time.Since(began))
	r.showsCertificate(all[499])
	began = time.Now()
	all = slices.Clone(all)
	all[250] = r.issue("n250.example.com")
	r.certify(all...)
	t.Logf("one more: %s", time.Since(began))
	r.showsCertificate(all[250])
	if s := r.sync.Status(); s.Reloads != 0 || s.Repairs != 0 {
		t.Errorf("%+v", s)
	}
}

// TestCrashWhileLoadingCertificates: an agent is killed at any moment while it loads certificates, HAProxy is killed too, and starts again with
// those that it had. The next agent brings the rest.
//
//test:tier full (slow)
func TestCrashWhileLoadingCertificates(t *testing.T) {
	t.Parallel()
	for i := range 12 {
		t.Run(strconv.Itoa(i), func(t *testing.T) {
			t.Parallel()
			r := newSecuredRig(t)
			r.managed.Logger = nil
			r.start()
			r.apply()
			before := []*haproxy.Certificate{r.issue("old.example.com"), r.issue("renewed.example.com")}
			r.certify(before...)
			r.stop()
			next := []*haproxy.Certificate{r.issue("renewed.example.com")}
			for n := range 10 {
				next = append(next, r.issue(fmt.Sprintf("new%d.example.com", n)))
			}
			r.crashAgent(crashPlan{
				Managed: r.managed, Before: r.cfg, Certificates: next, Within: time.Duration(1 + rand.Int64N(int64(150*time.Millisecond))),
			})
			r.restartHAProxy()
			r.eventually("a handshake", func() error {
				_, err := r.shown("renewed.example.com")
				return err
			})
			r.start()
			r.apply()
			if problems := r.certify(next...); len(problems) > 0 {
				t.Fatal(problems)
			}
			for _, c := range next {
				r.showsCertificate(c)
			}
			if _, err := r.shown("old.example.com"); err == nil {
				t.Error("a name that is not wanted any more has a certificate")
			}
			if files, _ := os.ReadDir(r.managed.ConfigFile + ".https"); len(files) != len(next)+2 {
				t.Errorf("there are %v", files)
			}
		})
	}
}

// TestFormerTemplateShowsCertificates: a template that was written before there was HTTPS by itself has the certificates all the same.
func TestFormerTemplateShowsCertificates(t *testing.T) {
	t.Parallel()
	r := newSecuredRig(t)
	r.options.Template = haproxy.TemplateFile("testdata/former.cfg.tmpl")
	r.cfg.HTTPS.Names = []string{"www.example.com"}
	r.start()
	r.apply()
	c := r.issue("www.example.com")
	if problems := r.certify(c); len(problems) > 0 {
		t.Fatal(problems)
	}
	r.showsCertificate(c)
	if a := r.request("http://www.example.com/x"); a.body != "www-1" {
		t.Errorf("%+v", a)
	}
}

// TestPortForTLSIsTaken: where another program listens at the port for TLS, clients are served on in plain text, and HTTPS comes once it is free.
func TestPortForTLSIsTaken(t *testing.T) {
	t.Parallel()
	r := newSecuredRig(t)
	other, err := net.Listen("tcp", r.secure)
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	r.options.RetryMax = 200 * time.Millisecond
	https := r.cfg.HTTPS
	r.cfg.HTTPS = nil
	r.start()
	r.apply()
	r.cfg.HTTPS = https
	r.push()
	r.wait("the refusal", func(s haproxy.Status) bool {
		return s.State == haproxy.Running && strings.Contains(s.Error, "another program is listening on "+r.secure)
	})
	c := r.issue("www.example.com")
	r.beginCertify(c)
	if a := r.request("http://www.example.com/x"); a.body != "www-1" {
		t.Errorf("%+v", a)
	}
	if log, err := os.ReadFile(r.managed.LogFile); err != nil || strings.Contains(string(log), "Reloading") {
		t.Errorf("HAProxy was reloaded all the same: %s, %v", log, err)
	}
	_ = other.Close()
	r.wait("recovery", func(s haproxy.Status) bool { return s.Error == "" && s.Applied == r.rev })
	if problems := <-r.reports; len(problems) > 0 {
		t.Error(problems)
	}
	r.showsCertificate(c)
}

// TestTemplateWithItsOwnTLS: HAProxy would share the connections between two lines for one address. So a template that has one of its own is
// not taken, and the reason is said.
func TestTemplateWithItsOwnTLS(t *testing.T) {
	t.Parallel()
	r := newSecuredRig(t)
	own := filepath.Join(r.dir, "own.pem")
	if err := os.WriteFile(own, []byte(r.issue("own.example.com").Content), 0o600); err != nil {
		t.Fatal(err)
	}
	r.template("{{ .Text }}\nfrontend own\n    bind " + r.secure + " ssl crt " + own + "\n    http-request return status 200\n")
	https := r.cfg.HTTPS
	r.cfg.HTTPS = nil
	r.start()
	r.apply()
	r.cfg.HTTPS = https
	r.push()
	r.wait("the refusal", func(s haproxy.Status) bool {
		return s.State == haproxy.Running && strings.Contains(s.Error, "the template has its own bind line for "+r.secure)
	})
	if _, err := r.shown("own.example.com"); err != nil && !strings.Contains(err.Error(), "HTTP/2") {
		t.Error(err)
	}
}

func TestTCPPoolOnTheTLSPortIsNamed(t *testing.T) {
	t.Parallel()
	r := newSecuredRig(t)
	https := r.cfg.HTTPS
	r.cfg.HTTPS = nil
	shared := netip.AddrPortFrom(netip.MustParseAddrPort(r.front).Addr(), netip.MustParseAddrPort(freeport.Address(t)).Port())
	r.cfg.TLSAddresses = []string{shared.String()}
	r.cfg.Backends = append(r.cfg.Backends, haproxy.Backend{Name: "mqtt", TCPPort: shared.Port()})
	r.start()
	r.apply()
	r.cfg.HTTPS = https
	r.push()
	r.wait("the pool as the cause", func(s haproxy.Status) bool {
		return s.State == haproxy.Running && strings.Contains(s.Error, "backend.tcp_port of pool mqtt is")
	})
}
