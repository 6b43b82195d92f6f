package agent

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/doproxy/doproxy/internal/config"
	"github.com/doproxy/doproxy/internal/testutil/freeport"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/migrate"
	"github.com/doproxy/doproxy/inventory/mirror"
	"github.com/doproxy/doproxy/node"
)

// writeKeyPair writes a self-signed certificate for 90 days, of which some are left.
func writeKeyPair(t *testing.T, certFile, keyFile string, daysLeft int) {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{NotBefore: time.Now().AddDate(0, 0, daysLeft-90), NotAfter: time.Now().AddDate(0, 0, daysLeft)}
	cert, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	secret, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	for file, block := range map[string]*pem.Block{certFile: {Type: "CERTIFICATE", Bytes: cert}, keyFile: {Type: "PRIVATE KEY", Bytes: secret}} {
		if err := os.WriteFile(file, pem.EncodeToMemory(block), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

// TestEtcdWarnings follows a renewal whose key comes late, on a node whose endpoint is gone.
func TestEtcdWarnings(t *testing.T) {
	dir, host := t.TempDir(), fmt.Sprintf("127.0.0.1:%d", freeport.Port(t))
	files := &config.Etcd{
		Endpoints: []string{"https://" + host},
		CAFile:    filepath.Join(dir, "ca.pem"), CertFile: filepath.Join(dir, "cert.pem"), KeyFile: filepath.Join(dir, "key.pem"),
	}
	spareKey := filepath.Join(dir, "spare.key")
	writeKeyPair(t, files.CAFile, spareKey, 10)
	writeKeyPair(t, files.CertFile, files.KeyFile, 10)

	a := &agent{
		cfg:     &config.Config{Node: "lb-1", Store: config.StoreEtcd, Etcd: files},
		metrics: &metrics{certificates: newCertificateMetric(prometheus.NewRegistry())},
	}
	a.o = Options{Config: a.cfg, Stores: map[string]migrate.Store{}}
	if err := a.o.openStores(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = a.o.Close() })
	a.mirror = mirror.New(a.o.Store, inventory.KeysOf("test"), slog.New(slog.DiscardHandler))
	reporter := node.NewReporter(node.ReporterOptions{Self: node.Identity{Name: "lb-1"}, Now: time.Now})

	check := func(step string, later time.Duration, want ...string) {
		t.Helper()
		a.o.Now = func() time.Time { return time.Now().Add(later) }
		ctx, cancel := context.WithCancel(t.Context())
		cancel() // each loop runs once
		_ = a.watchExpiry(ctx, reporter)
		_ = a.watchEtcd(ctx, reporter)

		var got []string
		for _, source := range []node.Source{node.SourceCertificates, node.SourceEtcd} {
			for _, c := range reporter.Conditions(source) {
				got = append(got, c.Key)
			}
		}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("%s: conditions (-want +got):\n%s", step, diff)
		}
	}
	certEnding, caEnding := "certificate.ending etcd.cert_file "+files.CertFile, "certificate.ending etcd.ca_file "+files.CAFile
	unreachable := "store.endpoint_unreachable " + host
	check("before the renewal", 0, certEnding, caEnding)

	writeKeyPair(t, files.CAFile, spareKey, 80)
	writeKeyPair(t, files.CertFile, spareKey, 80)
	check("without the new key", 0, certEnding)
	check("long without the new key", etcdWarningDelay, certEnding, unreachable, "store.tls_files_invalid")

	if err := os.Rename(spareKey, files.KeyFile); err != nil {
		t.Fatal(err)
	}
	check("with the new key", etcdWarningDelay, unreachable)
}
