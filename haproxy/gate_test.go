package haproxy_test

import (
	"crypto/rand"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/internal/testutil/freeport"
	"github.com/doproxy/doproxy/internal/testutil/testcert"
	"github.com/doproxy/doproxy/inventory"
)

// weakRoot is a certificate that HAProxy parses, but rejects in a chain.
var weakRoot = sync.OnceValue(func() string {
	key := must(rsa.GenerateKey(rand.Reader, 1024))
	root := &x509.Certificate{Subject: pkix.Name{CommonName: "weak"}, IsCA: true, BasicConstraintsValid: true}
	return string(testcert.ForKey(key, root, nil).CertPEM())
})

// damagedCA passes the driver's validation, but not HAProxy's.
const damagedCA = "-----BEGIN CERTIFICATE-----\nMIIB\n"

// withMember returns the same leaf with a longer chain.
func withMember(c *haproxy.Certificate, member string) *haproxy.Certificate {
	longer := *c
	longer.Content = strings.Replace(c.Content, "-----BEGIN PRIVATE", member+"-----BEGIN PRIVATE", 1)
	return &longer
}

func (r *rig) damagedTLS() *haproxy.TLS {
	return &haproxy.TLS{CA: damagedCA, CAFile: r.cfg.File + ".ca-damaged.pem", ServerName: "app.internal"}
}

// site returns a pool for NAME.test, whose responses name a version.
func (r *securedRig) site(name, version string) haproxy.Backend {
	b := r.cfg.Backends[0]
	b.Name, b.Hosts, b.ResponseHeaders = name, []string{name + ".test"}, map[string]string{"X-Version": version}
	return b
}

var onlyLoopback = []inventory.AccessRule{{Allow: []string{"127.0.0.0/8"}}}

// offer applies the configuration, and waits until HAProxy has as much of it as it accepts.
func (r *rig) offer() haproxy.Status {
	r.t.Helper()
	r.push()
	return r.wait("the accepted parts", func(s haproxy.Status) bool { return s.ServersApplied == r.rev })
}

func (r *securedRig) responds(host string, status int, version string) {
	r.t.Helper()
	r.eventually(fmt.Sprintf("status %d and version %q for %s", status, version, host), func() error {
		if a := r.request("http://" + host + "/x"); a.status != status || a.header.Get("X-Version") != version {
			return fmt.Errorf("%+v", a)
		}
		return nil
	})
}

func TestGateListsNoRejectedCertificate(t *testing.T) {
	t.Parallel()
	for _, when := range []string{"before HTTPS is on", "at run time"} {
		t.Run(when, func(t *testing.T) {
			t.Parallel()
			r := newSecuredRig(t)
			r.start()
			if when == "at run time" {
				r.apply()
			}
			good := r.issue("good.test")
			r.beginCertify(withMember(r.issue("bad.test"), weakRoot()), good)
			r.apply()
			if problems := <-r.reports; len(problems) != 1 || !strings.Contains(problems["bad.test"].Reason, "rejected") {
				t.Error(problems)
			}
			r.stop()
			r.restartHAProxy()
			r.showsCertificate(good)
		})
	}
}

// Adding a missing intermediate changes the chain, but not the leaf.
func TestGateLoadsAnotherChainOfTheSameLeaf(t *testing.T) {
	t.Parallel()
	r := newSecuredRig(t)
	r.start()
	r.apply()
	c := r.issue("a.test")
	r.certify(c)
	r.certify(withMember(c, newAuthority(t).pem))
	r.stop()
	r.start()
	r.apply()
	if problems := r.certify(withMember(c, weakRoot())); problems[c.Name].Reason == "" || problems[c.Name].IsMissing {
		t.Errorf("problems of a weak chain: %v", problems)
	}
	r.stop()
	for range 2 {
		r.showsCertificate(c) // waits for HAProxy's start
		conn := must(tls.Dial("tcp", r.secure, &tls.Config{ServerName: c.Name, InsecureSkipVerify: true}))
		if n := len(conn.ConnectionState().PeerCertificates); n != 3 {
			t.Errorf("the chain has %d certificates", n)
		}
		conn.Close()
		r.restartHAProxy()
	}
}

// Earlier versions listed certificates that HAProxy rejects.
func TestGateRepairsTheCertificateList(t *testing.T) {
	t.Parallel()
	for _, state := range []string{"running", "down", "down without a store", "down and supervised"} {
		t.Run(state, func(t *testing.T) {
			t.Parallel()
			r := newSecuredRig(t)
			r.start()
			r.apply()
			good, bad := r.issue("good.test"), withMember(r.issue("bad.test"), weakRoot())
			r.certify(good)
			r.stop()
			file, list := filepath.Join(r.cfg.File+".https", "bad.test.pem"), filepath.Join(r.cfg.File+".https", "list")
			for path, text := range map[string]string{file: bad.Content, list: string(must(os.ReadFile(list))) + file + " bad.test\n"} {
				if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			supervisor := must(haproxy.NewManaged(r.managed))
			defer supervisor.Close()
			if state != "running" {
				if err := supervisor.Stop(t.Context()); err != nil {
					t.Fatal(err)
				}
			}
			switch state {
			case "running":
				r.start()
				r.apply()
				r.certify(bad, good)
				r.stop()
				r.restartHAProxy()
			case "down":
				r.start()
				r.beginCertify(good)
				r.apply()
			case "down without a store":
				r.start()
			default:
				r.startWith(haproxy.NewExternal(r.managed.MasterSocket, r.cfg.Global.AdminSocket))
				r.beginCertify(good)
				r.push()
				r.eventually("a start", func() error { // like systemd, also retry if a newer HAProxy fails only after its master is up
					err := supervisor.Start(t.Context())
					if err == nil {
						_, err = r.shown(good.Name)
					}
					return err
				})
			}
			r.showsCertificate(good)
		})
	}
}

// The file follows the servers without a reload, but not to one that HAProxy has rejected.
func TestGateWritesNoRejectedServer(t *testing.T) {
	t.Parallel()
	r := newSecuredRig(t)
	r.start()
	r.apply()
	server := newApp(t, "www-2").server(100)
	server.Own = &haproxy.OwnSettings{HealthCheckPath: "/", HealthCheckHost: "localhost", TLS: r.damagedTLS()}
	r.cfg.Backends[0].Servers = append(r.cfg.Backends[0].Servers, server)
	r.push()
	r.wait("the rejection", func(s haproxy.Status) bool { return s.Error != "" })
	r.stop()
	r.restartHAProxy()
	r.answers("www-1")
}

func TestGateStartsANewNodeWithoutRejectedPools(t *testing.T) {
	t.Parallel()
	r := newSecuredRig(t)
	r.cfg.Global.StatsBind = freeport.Address(t)
	bad := r.site("bad", "1")
	bad.TLS, bad.Options.Access = r.damagedTLS(), onlyLoopback
	clash := haproxy.Backend{Name: "clash", TCPPort: netip.MustParseAddrPort(r.cfg.Global.StatsBind).Port()}
	r.cfg.Backends = append(r.cfg.Backends, bad, clash, r.site("good", "1"))
	r.start()
	if s := r.offer(); !strings.Contains(s.Error, "pool bad: ") || !strings.Contains(s.Error, "pool clash: ") || s.Applied == r.rev {
		t.Errorf("%+v", s)
	}
	r.responds("good.test", http.StatusOK, "1")
	r.responds("bad.test", http.StatusServiceUnavailable, "") // and not the catch-all pool
}

// A route's protection may be in another item than the route.
func TestGateClosesRoutesThatDependOnARejectedItem(t *testing.T) {
	t.Parallel()
	r := newSecuredRig(t)
	r.cfg.Backends = append(r.cfg.Backends, r.site("target", "1"))
	r.start()
	r.apply()
	owner, mutual := r.site("owner", "1"), r.site("mutual", "1")
	owner.Options.Split = []inventory.SplitTarget{{Pool: "target", Weight: 100}}
	mutual.Options.Access = []inventory.AccessRule{{Path: "/admin", ClientCertificates: []string{"*"}}}
	target := &r.cfg.Backends[1]
	target.TLS, target.Options.Access, target.Hosts = r.damagedTLS(), onlyLoopback, []string{"target.test", "new.test"}
	r.cfg.ClientCA, r.cfg.Backends = damagedCA, append(r.cfg.Backends, owner, mutual)
	r.offer()
	r.responds("target.test", http.StatusOK, "1")
	for _, host := range []string{"new.test", "owner.test", "mutual.test"} {
		r.responds(host, http.StatusServiceUnavailable, "")
	}
	r.cfg.ClientCA, r.cfg.Backends[1].TLS = r.authority.pem, nil
	r.apply()
	for _, host := range []string{"new.test", "owner.test", "mutual.test"} {
		r.responds(host, http.StatusOK, "1")
	}
}
