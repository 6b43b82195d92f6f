package etcd_test

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/internal/model/storeaccess"
	"github.com/doproxy/doproxy/internal/testutil/testcert"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/etcd"
	"github.com/doproxy/doproxy/inventory/inventorytest"
)

// issue returns a certificate for loopback, which is self-signed if ca is nil.
func issue(ca *testcert.Pair, name string, validFor time.Duration) *testcert.Pair {
	return testcert.New(&x509.Certificate{
		Subject: pkix.Name{CommonName: name}, NotBefore: time.Now().Add(-24 * time.Hour), NotAfter: time.Now().Add(validFor),
		IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}, BasicConstraintsValid: true, IsCA: ca == nil,
		KeyUsage:    x509.KeyUsageDigitalSignature | x509.KeyUsageCertSign,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}, ca)
}

func writeFile(t *testing.T, path string, data []byte) {
	t.Helper()
	if err := os.WriteFile(path, data, 0o600); err != nil {
		t.Fatal(err)
	}
}

// newFiles writes a CA and a key pair to a new directory.
func newFiles(t *testing.T, ca, pair *testcert.Pair) etcd.TLSFiles {
	t.Helper()
	dir := t.TempDir()
	files := etcd.TLSFiles{CA: filepath.Join(dir, "ca.pem"), Cert: filepath.Join(dir, "cert.pem"), Key: filepath.Join(dir, "key.pem")}
	replaceFiles(t, files, ca, pair)
	return files
}

func replaceFiles(t *testing.T, files etcd.TLSFiles, ca, pair *testcert.Pair) {
	t.Helper()
	writeFile(t, files.CA, ca.CertPEM())
	writeFile(t, files.Cert, pair.CertPEM())
	writeFile(t, files.Key, pair.KeyPEM())
}

// startSecure starts one member that requires client certificates, and returns its own files.
func startSecure(t *testing.T, ca *testcert.Pair) (*inventorytest.Etcd, etcd.TLSFiles) {
	t.Helper()
	files := newFiles(t, ca, issue(ca, "etcd", time.Hour))
	return inventorytest.StartEtcd(t, 1, cheapPasswords, "--heartbeat-interval=20", "--election-timeout=200",
		"--client-cert-auth", "--trusted-ca-file", files.CA, "--cert-file", files.Cert, "--key-file", files.Key), files
}

func dialWith(t *testing.T, config etcd.Config) *etcd.Store {
	t.Helper()
	store, err := etcd.Dial(config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { store.Close() })
	return store
}

// restart closes all connections to a member, which then reads its own files again.
func restart(t *testing.T, m *inventorytest.Member) {
	t.Helper()
	m.Kill()
	m.Start(t)
	m.WaitHealthy(t)
}

// awaitList lists until its error is the expected one.
func awaitList(t *testing.T, store *etcd.Store, what string, isExpected func(error) bool) error {
	t.Helper()
	for end := time.Now().Add(30 * time.Second); ; time.Sleep(20 * time.Millisecond) {
		_, err := store.List(t.Context(), keys.Prefix())
		if isExpected(err) {
			return err
		}
		if time.Now().After(end) {
			t.Fatalf("List: got the error %v, want %s", err, what)
		}
	}
}

func isNil(err error) bool  { return err == nil }
func hasFix(err error) bool { return storeaccess.Fix(err) != "" }

// TestRenewedCertificate: a store that etcd rejects for its expired certificate recovers when the files are replaced.
//
//test:race
func TestRenewedCertificate(t *testing.T) {
	t.Parallel()
	ca := issue(nil, "ca", time.Hour)
	cluster, _ := startSecure(t, ca)
	files := newFiles(t, ca, issue(ca, "doproxy", -time.Hour))
	store := dialWith(t, etcd.Config{Endpoints: []string{cluster.Members[0].SecureURL}, TLSFiles: files, Timeout: time.Second})
	awaitList(t, store, "an error", func(err error) bool { return err != nil })

	replaceFiles(t, files, ca, issue(ca, "doproxy", time.Hour))
	awaitList(t, store, "none", isNil)
}

// TestNewCA: a store follows a member that moves to a CA which was added to the file.
//
//test:race
func TestNewCA(t *testing.T) {
	t.Parallel()
	oldCA, newCA := issue(nil, "old", time.Hour), issue(nil, "new", time.Hour)
	cluster, memberFiles := startSecure(t, oldCA)
	files := newFiles(t, oldCA, issue(oldCA, "doproxy", time.Hour))
	store := dialWith(t, etcd.Config{Endpoints: []string{cluster.Members[0].SecureURL}, TLSFiles: files})
	m := start(t, store)
	put(t, store, 1)

	writeFile(t, files.CA, slices.Concat(oldCA.CertPEM(), newCA.CertPEM()))
	replaceFiles(t, memberFiles, oldCA, issue(newCA, "etcd", time.Hour))
	restart(t, cluster.Members[0])

	awaitList(t, store, "none", isNil)
	put(t, store, 2)
	await(t, m, "both droplets", has(2))
}

// TestIncompleteRenewal: new connections succeed at each step of a renewal that does not replace its files atomically.
func TestIncompleteRenewal(t *testing.T) {
	t.Parallel()
	ca := issue(nil, "ca", time.Hour)
	cluster, _ := startSecure(t, ca)
	current, renewed := issue(ca, "doproxy", time.Hour), issue(ca, "doproxy", 2*time.Hour)

	for name, interrupt := range map[string]func(*testing.T, etcd.TLSFiles){
		"new certificate, old key": func(t *testing.T, f etcd.TLSFiles) { writeFile(t, f.Cert, renewed.CertPEM()) },
		"old certificate, new key": func(t *testing.T, f etcd.TLSFiles) { writeFile(t, f.Key, renewed.KeyPEM()) },
		"half a certificate":       func(t *testing.T, f etcd.TLSFiles) { writeFile(t, f.Cert, renewed.CertPEM()[:200]) },
		"empty CA":                 func(t *testing.T, f etcd.TLSFiles) { writeFile(t, f.CA, nil) },
		"missing key":              func(_ *testing.T, f etcd.TLSFiles) { os.Remove(f.Key) },
	} {
		t.Run(name, func(t *testing.T) {
			files := newFiles(t, ca, current)
			config := etcd.Config{Endpoints: []string{cluster.Members[0].SecureURL}, TLSFiles: files}
			store := dialWith(t, config) // it connects at its first call

			interrupt(t, files)
			awaitList(t, store, "none", isNil)
			if store.TLSState().Err == nil {
				t.Error("TLSState has no error for the incomplete files")
			}
			if _, err := etcd.Dial(config); err == nil {
				t.Error("Dial accepted the incomplete files")
			}

			replaceFiles(t, files, ca, renewed)
			state := store.TLSState()
			if state.Err != nil {
				t.Errorf("after the renewal: %v", state.Err)
			}
			if !slices.Equal(state.Cert, renewed.CertPEM()) {
				t.Errorf("after the renewal, the certificate is\n%s\nwant\n%s", state.Cert, renewed.CertPEM())
			}
		})
	}
}

// TestTLSErrors: the error of a call says why TLS failed, names the file or setting, and has a fix.
func TestTLSErrors(t *testing.T) {
	t.Parallel()
	ca, other := issue(nil, "ca", time.Hour), issue(nil, "other", time.Hour)
	cluster, _ := startSecure(t, ca)
	plain, secure := cluster.Members[0].ClientURL, cluster.Members[0].SecureURL
	valid := newFiles(t, ca, issue(ca, "doproxy", time.Hour))
	expired := newFiles(t, ca, issue(ca, "doproxy", -time.Hour))
	foreign := newFiles(t, other, issue(other, "doproxy", time.Hour))

	for name, test := range map[string]struct {
		endpoint string
		files    etcd.TLSFiles
		want     string
	}{
		"expired certificate": {secure, expired, "client certificate in etcd.cert_file " + expired.Cert + ", which expired on"},
		"foreign certificate": {secure, etcd.TLSFiles{CA: valid.CA, Cert: foreign.Cert, Key: foreign.Key}, "etcd.cert_file " + foreign.Cert},
		"no certificate":      {secure, etcd.TLSFiles{CA: valid.CA}, "TLS connection without a client certificate"},
		"unknown CA":          {secure, foreign, "not from a CA in etcd.ca_file " + foreign.CA},
		"no CA":               {secure, etcd.TLSFiles{}, "not from a CA of the system"},
		"wrong host":          {strings.Replace(secure, "127.0.0.1", "localhost", 1), valid, "its TLS certificate is not valid"},
		"http for TLS":        {strings.Replace(secure, "https:", "http:", 1), valid, "it requires TLS"},
		"https without TLS":   {strings.Replace(plain, "http:", "https:", 1), valid, "it does not use TLS"},
	} {
		t.Run(name, func(t *testing.T) {
			store := dialWith(t, etcd.Config{Endpoints: []string{test.endpoint}, TLSFiles: test.files, Timeout: 200 * time.Millisecond})
			err := awaitList(t, store, "one with a fix", hasFix)
			t.Logf("%v; %s", err, storeaccess.Fix(err))
			if !strings.Contains(err.Error(), test.want) {
				t.Errorf("got %q, want it to contain %q", err, test.want)
			}
			if !errors.Is(err, inventory.ErrUnavailable) {
				t.Errorf("got %q, want an ErrUnavailable", err)
			}
		})
	}
}

// TestOutageIsNoTLSError: a mirror that loses a member to TLS says so, and stops saying so when the member is down.
func TestOutageIsNoTLSError(t *testing.T) {
	t.Parallel()
	ca := issue(nil, "ca", time.Hour)
	cluster, _ := startSecure(t, ca)
	files := newFiles(t, ca, issue(ca, "doproxy", time.Hour))
	store := dialWith(t, etcd.Config{Endpoints: []string{cluster.Members[0].SecureURL}, TLSFiles: files})
	m := start(t, store)
	put(t, store, 1)
	await(t, m, "one droplet", has(1))

	replaceFiles(t, files, ca, issue(ca, "doproxy", -time.Hour))
	restart(t, cluster.Members[0])
	await(t, m, "a TLS error", func(s *inventory.State) bool { return hasFix(s.Err) })

	cluster.Members[0].Kill()
	await(t, m, "an outage", func(s *inventory.State) bool { return s.Err != nil && !hasFix(s.Err) })
}

// TestUserErrors: lists and watches that etcd denies to the user have a fix.
func TestUserErrors(t *testing.T) {
	t.Parallel()
	ca := issue(nil, "ca", time.Hour)
	cluster, _ := startSecure(t, ca)
	enableAuth(t, cluster)
	stranger := newFiles(t, ca, issue(ca, "stranger", time.Hour))

	for name, config := range map[string]etcd.Config{
		"no permission":  {Endpoints: []string{cluster.Members[0].SecureURL}, TLSFiles: stranger},
		"no user":        {Endpoints: cluster.Endpoints},
		"wrong password": {Endpoints: cluster.Endpoints, Username: "doproxy", Password: "wrong"},
	} {
		t.Run(name, func(t *testing.T) {
			store := dialWith(t, config)
			awaitList(t, store, "one with a fix", hasFix)
			err := store.Watch(t.Context(), keys.Prefix(), 1, func(inventory.Batch) error { return errors.New("it was allowed") })
			if !hasFix(err) {
				t.Errorf("Watch: got the error %v, want one with a fix", err)
			}
		})
	}
}

// TestUnreachableEndpoints: a member that is gone is listed although calls succeed, until it returns.
//
//test:race
func TestUnreachableEndpoints(t *testing.T) {
	t.Parallel()
	cluster := inventorytest.StartEtcd(t, 3)
	store := dial(t, cluster.Endpoints...)
	put(t, store, 1)
	isConnectedToAll := func() bool { return len(store.UnreachableEndpoints()) == 0 }
	eventually(t, "all members are connected", isConnectedToAll)

	gone, killedAt := cluster.Members[2], time.Now()
	gone.Kill()
	eventually(t, "a connection is lost", func() bool { return !isConnectedToAll() })
	put(t, store, 2)
	got := store.UnreachableEndpoints()
	if len(got) != 1 {
		t.Fatalf("got %+v, want one endpoint", got)
	}
	if "http://"+got[0].Host != gone.ClientURL {
		t.Errorf("got %s, want the host of %s", got[0].Host, gone.ClientURL)
	}
	if got[0].Since.Before(killedAt) {
		t.Errorf("unreachable since %s, want %s or later", got[0].Since, killedAt)
	}

	gone.Start(t)
	eventually(t, "all members are connected again", isConnectedToAll)
}
