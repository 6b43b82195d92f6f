package agent

import (
	"context"
	"crypto/x509"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/doproxy/doproxy/internal/config"
	"github.com/doproxy/doproxy/internal/testutil/freeport"
	"github.com/doproxy/doproxy/internal/testutil/testcert"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/inventorytest"
	"github.com/doproxy/doproxy/inventory/migrate"
	"github.com/doproxy/doproxy/inventory/mirror"
	"github.com/doproxy/doproxy/node"
)

// writeKeyPair writes a self-signed certificate for 90 days, of which some are left.
func writeKeyPair(t *testing.T, certFile, keyFile string, daysLeft int) {
	t.Helper()
	end := time.Now().AddDate(0, 0, daysLeft)
	pair := testcert.New(&x509.Certificate{NotBefore: end.AddDate(0, 0, -90), NotAfter: end}, nil)
	for file, text := range map[string][]byte{certFile: pair.CertPEM(), keyFile: pair.KeyPEM()} {
		if err := os.WriteFile(file, text, 0o600); err != nil {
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

// A cluster is founded on an etcd that another program then nearly fills.
func TestNearlyFullEtcd(t *testing.T) {
	t.Parallel()
	cluster, keys := inventorytest.StartEtcd(t, 1, "--quota-backend-bytes=1200000"), inventory.KeysOf("test")
	a := &agent{cfg: &config.Config{
		Cluster: "test", Node: "lb-1", StateDir: t.TempDir(), Store: config.StoreEtcd, Etcd: &config.Etcd{Endpoints: cluster.Endpoints},
	}}
	a.o = Options{Config: a.cfg, Stores: map[string]migrate.Store{}, Now: time.Now}
	must := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	must(nil, a.o.openStores())
	t.Cleanup(func() { _ = a.o.Close() })
	for _, want := range []bool{false, true} {
		if got, err := HasCluster(t.Context(), a.cfg); got != want || err != nil {
			t.Errorf("HasCluster: got %t, %v, want %t", got, err, want)
		}
		must(inventory.EnsureMeta(t.Context(), a.o.Store, keys))
	}

	must(a.o.Store.Commit(t.Context(), inventory.Txn{Ops: []inventory.Op{
		{Key: keys.Leader(), Value: []byte("lb-1")}, {Key: "/other", Value: make([]byte, 1_000_000)},
	}}))
	a.mirror = mirror.New(a.o.Store, keys, slog.New(slog.DiscardHandler))
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() { _ = a.mirror.Run(t.Context()) })

	reporter := node.NewReporter(node.ReporterOptions{Self: node.Identity{Name: "lb-1"}, Now: time.Now})
	for limit := 100 * time.Millisecond; limit < time.Minute && len(reporter.Conditions(node.SourceEtcd)) == 0; limit *= 2 {
		ctx, cancel := context.WithTimeout(t.Context(), limit)
		_ = a.watchEtcd(ctx, reporter)
		cancel()
	}
	if got := reporter.Conditions(node.SourceEtcd); len(got) != 1 || got[0].Type != "store.filling" {
		t.Errorf("got %+v, want store.filling", got)
	}
}

func TestFixesOfDeadMember(t *testing.T) {
	const launch = "`doproxy launch --name shop`"
	for launchedAs, wantsLaunch := range map[string]bool{"shop": true, "": false} {
		settings := &config.Etcd{Endpoints: []string{fmt.Sprintf("http://127.0.0.1:%d", freeport.Port(t))}, LaunchedAs: launchedAs}
		a := &agent{cfg: &config.Config{Node: "lb-1", Store: config.StoreEtcd, Etcd: settings}}
		a.o = Options{Config: a.cfg, Stores: map[string]migrate.Store{}, Now: func() time.Time { return time.Now().Add(time.Hour) }}
		if err := a.o.openStores(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = a.o.Close() })
		keys, logger := inventory.KeysOf("test"), slog.New(slog.DiscardHandler)
		a.mirror = mirror.New(a.o.Store, keys, logger)
		a.store = inventory.NewWriteMonitor(a.o.Store, a.o.Store, keys, logger)
		reporter := node.NewReporter(node.ReporterOptions{Self: node.Identity{Name: "lb-1"}, Now: time.Now})
		ctx, cancel := context.WithCancel(t.Context())
		cancel() // the loop runs once
		_ = a.watchEtcd(ctx, reporter)

		problems := append(reporter.Conditions(node.SourceEtcd), *a.storeProblem())
		if len(problems) != 2 {
			t.Fatalf("got %+v, want an unreachable endpoint and an unreachable store", problems)
		}
		for _, c := range problems {
			if strings.Contains(c.Fix, launch) != wantsLaunch {
				t.Errorf("launched as %q: %s: got the fix %q, want %s in it: %t", launchedAs, c.Type, c.Fix, launch, wantsLaunch)
			}
		}
	}
}
