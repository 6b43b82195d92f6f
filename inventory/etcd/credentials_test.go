package etcd_test

import (
	"context"
	"crypto/rand"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/doproxy/doproxy/internal/testutil/testcert"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/etcd"
	"github.com/doproxy/doproxy/inventory/inventorytest"
)

// cheapPasswords is a flag of etcd. At its default cost, a busy machine takes a good part of a short lease to check a password.
const cheapPasswords = "--bcrypt-cost=4"

// enableAuth has etcd ask for a user from now on: root, and doproxy, who may read
// and write, and reader, who may read.
func enableAuth(t *testing.T, cluster *inventorytest.Etcd) *clientv3.Client {
	t.Helper()
	client, err := clientv3.New(clientv3.Config{Endpoints: cluster.Endpoints})
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	all, ctx := clientv3.GetPrefixRangeEnd("/"), t.Context()
	must := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	must(client.RoleAdd(ctx, "rw"))
	must(client.RoleGrantPermission(ctx, "rw", "/", all, clientv3.PermissionType(clientv3.PermReadWrite)))
	must(client.RoleAdd(ctx, "r"))
	must(client.RoleGrantPermission(ctx, "r", "/", all, clientv3.PermissionType(clientv3.PermRead)))
	for user, role := range map[string]string{"root": "root", "doproxy": "rw", "reader": "r"} {
		must(client.UserAdd(ctx, user, "secret"))
		must(client.UserGrantRole(ctx, user, role))
	}
	must(client.AuthEnable(ctx))
	root, err := clientv3.New(clientv3.Config{Endpoints: cluster.Endpoints, Username: "root", Password: "secret"})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { root.Close() })
	return root
}

var authenticateCalls = regexp.MustCompile(`(?m)^grpc_server_started_total\{.*grpc_method="Authenticate".*\} (\S+)$`)

// authentications is how often etcd was asked to check a password.
func authentications(t *testing.T, cluster *inventorytest.Etcd) (n int) {
	t.Helper()
	for _, url := range cluster.Endpoints {
		resp, err := http.Get(url + "/metrics")
		if err != nil {
			t.Fatal(err)
		}
		body, err := io.ReadAll(resp.Body)
		resp.Body.Close()
		http.DefaultClient.CloseIdleConnections()
		if err != nil {
			t.Fatal(err)
		}
		if m := authenticateCalls.FindSubmatch(body); m != nil {
			calls, err := strconv.ParseFloat(string(m[1]), 64)
			if err != nil {
				t.Fatal(err)
			}
			n += int(calls)
		}
	}
	return n
}

func dialAs(t *testing.T, cluster *inventorytest.Etcd, password string) *etcd.Store {
	t.Helper()
	s, err := etcd.Dial(etcd.Config{Endpoints: cluster.Endpoints, Username: "doproxy", Password: password})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.Close() })
	return s
}

// work is what a node does at rest, for some seconds: a lease, a mirror, writes.
func work(t *testing.T, store *etcd.Store, lasts time.Duration) {
	t.Helper()
	m := start(t, store)
	lease, err := inventory.KeepLease(t.Context(), store, 2*time.Second)
	if err != nil {
		t.Fatal(err)
	}
	n := 0
	for end := time.Now().Add(lasts); time.Now().Before(end); time.Sleep(200 * time.Millisecond) {
		n++
		put(t, store, n)
		await(t, m, "the droplets", has(n))
		if err := context.Cause(lease.Context()); err != nil {
			t.Fatalf("the lease was lost: %v", err)
		}
	}
	if err := lease.Release(t.Context()); err != nil {
		t.Error(err)
	}
}

// TestStoreWithPasswords: everything works for a user with a password, which etcd
// has to check once for each store.
func TestStoreWithPasswords(t *testing.T) {
	t.Parallel()
	cluster := inventorytest.StartEtcd(t, 1, cheapPasswords)
	root := enableAuth(t, cluster)
	before := authentications(t, cluster)
	var dialed atomic.Int32
	t.Run("conformance", func(t *testing.T) {
		inventorytest.Run(t, func(t *testing.T) (inventorytest.Backend, inventorytest.Compacter) {
			dialed.Add(1)
			return dialAs(t, cluster, "secret"), compacter{root}
		})
	})
	t.Run("at rest", func(t *testing.T) {
		dialed.Add(1)
		work(t, dialAs(t, cluster, "secret"), 5*time.Second)
	})
	// The client of who compacts gets a token for each of its streams, of which it has none.
	if got := authentications(t, cluster) - before; got > int(dialed.Load()) {
		t.Errorf("%d authentications for %d stores", got, dialed.Load())
	}
}

// TestTokenEnds: a token whose life is over is replaced, for calls, leases and
// watches, and so is one that etcd forgot.
//
//test:tier full (slow)
//test:schedule alone (its lease and its tokens last two seconds)
//test:race
func TestTokenEnds(t *testing.T) {
	dir := t.TempDir()
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		t.Fatal(err)
	}
	public, err := x509.MarshalPKIXPublicKey(&key.PublicKey)
	if err != nil {
		t.Fatal(err)
	}
	writePEM(t, filepath.Join(dir, "key"), "RSA PRIVATE KEY", x509.MarshalPKCS1PrivateKey(key))
	writePEM(t, filepath.Join(dir, "pub"), "PUBLIC KEY", public)
	cluster := inventorytest.StartEtcd(t, 1, cheapPasswords, "--auth-token", fmt.Sprintf("jwt,pub-key=%s,priv-key=%s,sign-method=RS256,ttl=2s", filepath.Join(dir, "pub"), filepath.Join(dir, "key")))
	enableAuth(t, cluster)
	before, began := authentications(t, cluster), time.Now()
	work(t, dialAs(t, cluster, "secret"), 7*time.Second)
	got, most := authentications(t, cluster)-before, int(time.Since(began).Seconds())+2
	if got < 3 || got > most {
		t.Errorf("%d authentications, want 3 to %d", got, most)
	}
}

// TestWrongPassword is reported as such, and not tried again and again.
func TestWrongPassword(t *testing.T) {
	t.Parallel()
	cluster := inventorytest.StartEtcd(t, 1)
	enableAuth(t, cluster)
	before := authentications(t, cluster)
	store := dialAs(t, cluster, "wrong")
	for range 20 {
		_, err := store.List(t.Context(), "/")
		if !errors.Is(err, inventory.ErrRejected) || !strings.Contains(err.Error(), "etcd.password_file") || !strings.Contains(err.Error(), `"doproxy"`) {
			t.Fatalf("List with a wrong password: %v", err)
		}
		if err := store.Renew(t.Context(), 1); !errors.Is(err, inventory.ErrRejected) {
			t.Fatalf("Renew with a wrong password: %v", err)
		}
	}
	if got := authentications(t, cluster) - before; got > 3 {
		t.Errorf("%d authentications for one wrong password", got)
	}
	s := await(t, start(t, store), "the wrong password", func(s *inventory.State) bool { return errors.Is(s.Err, inventory.ErrRejected) })
	if !strings.Contains(s.Err.Error(), "etcd.password_file") {
		t.Errorf("the mirror reports %v", s.Err)
	}
}

// TestStoreWithCertificates: a user known by a TLS client certificate needs no
// authentication at all.
func TestStoreWithCertificates(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	roots, client := certificates(t, dir)
	cluster := inventorytest.StartEtcd(t, 1, "--client-cert-auth", "--trusted-ca-file", filepath.Join(dir, "ca.pem"),
		"--cert-file", filepath.Join(dir, "etcd.pem"), "--key-file", filepath.Join(dir, "etcd.key"))
	enableAuth(t, cluster)
	before := authentications(t, cluster)
	store, err := etcd.Dial(etcd.Config{Endpoints: []string{cluster.Members[0].SecureURL},
		TLS: &tls.Config{MinVersion: tls.VersionTLS12, RootCAs: roots, Certificates: []tls.Certificate{client}}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { store.Close() })
	work(t, store, 3*time.Second)
	if got := authentications(t, cluster) - before; got != 0 {
		t.Errorf("%d authentications", got)
	}
}

// certificates writes those of an authority and of an etcd on loopback, and returns
// one for the user doproxy.
func certificates(t *testing.T, dir string) (roots *x509.CertPool, client tls.Certificate) {
	t.Helper()
	ca := issue(nil, "ca", time.Hour)
	for name, pair := range map[string]*testcert.Pair{"ca": ca, "etcd": issue(ca, "etcd", time.Hour)} {
		writeFile(t, filepath.Join(dir, name+".pem"), pair.CertPEM())
		writeFile(t, filepath.Join(dir, name+".key"), pair.KeyPEM())
	}

	roots = x509.NewCertPool()
	roots.AddCert(ca.Cert)
	return roots, issue(ca, "doproxy", time.Hour).TLS()
}

func writePEM(t *testing.T, path, kind string, data []byte) {
	t.Helper()
	if err := os.WriteFile(path, pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: data}), 0o600); err != nil {
		t.Fatal(err)
	}
}
