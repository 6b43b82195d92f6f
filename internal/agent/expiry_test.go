package agent

import (
	"context"
	"crypto/x509"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/internal/config"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/testutil/testcert"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/inventorytest"
	"github.com/doproxy/doproxy/inventory/mirror"
	"github.com/doproxy/doproxy/node"
)

// TestCertificateEnds: a certificate that people bring is reported some weeks before its end, and a metric has the end of each.
func TestCertificateEnds(t *testing.T) {
	now := time.Date(2026, 12, 1, 0, 0, 0, 0, time.UTC)
	dir := t.TempDir()
	lasting := func(name string, days int) haproxy.Bind {
		t.Helper()
		template := &x509.Certificate{NotBefore: now.AddDate(0, 0, days-90), NotAfter: now.AddDate(0, 0, days)}
		file := filepath.Join(dir, name)
		if err := os.WriteFile(file, testcert.New(template, nil).CertPEM(), 0o600); err != nil {
			t.Fatal(err)
		}
		return haproxy.Bind{Certificate: file}
	}
	cfg := &config.Config{Node: "lb-1"}
	cfg.HAProxy.Binds = []haproxy.Bind{lasting("ended.pem", -1), lasting("ending.pem", 10), lasting("new.pem", 80)}
	reporter := node.NewReporter(node.ReporterOptions{Self: node.Identity{Name: "lb-1"}, Now: func() time.Time { return now }})
	store, keys := inventorytest.NewMemory(), inventory.KeysOf("test")
	site := &inventory.SiteCertificate{Name: "www.example.com", Chain: "PEM", Ends: now.AddDate(0, 0, 1)} // the leader reports this one
	written, err := store.Commit(t.Context(), inventory.Txn{Ops: []inventory.Op{inventory.Overwrite(keys, site, 0)}})
	if err != nil {
		t.Fatal(err)
	}
	known := mirror.New(store, keys, slog.New(slog.DiscardHandler))
	go func() { _ = known.Run(t.Context()) }()
	if _, err := known.WaitRevision(t.Context(), written); err != nil {
		t.Fatal(err)
	}
	registry := prometheus.NewRegistry()
	a := &agent{
		o: Options{Now: func() time.Time { return now }}, cfg: cfg,
		mirror:  known,
		metrics: &metrics{certificates: newCertificateMetric(registry)},
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel() // after the first time
	_ = a.watchExpiry(ctx, reporter)

	got := reporter.Conditions(node.SourceCertificates)
	if len(got) != 2 || !strings.Contains(got[0].Message, "ended.pem expired on 2026-11-30") ||
		!strings.Contains(got[1].Message, "ending.pem expires on 2026-12-11") || got[1].Type != condition.CertificateEnding {
		t.Errorf("reported: %+v", got)
	}
	families, err := registry.Gather()
	if err != nil || len(families) != 1 || len(families[0].GetMetric()) != 4 {
		t.Fatalf("metrics: %v, %v", families, err)
	}
	if end := families[0].GetMetric()[3].GetGauge().GetValue(); end != float64(site.Ends.Unix()) {
		t.Errorf("the metric of the site's certificate is %v", end)
	}
	last := families[0].GetMetric()[2] // by name
	if want := float64(now.AddDate(0, 0, 80).Unix()); last.GetGauge().GetValue() != want {
		t.Errorf("the metric is %v, want %v", last, want)
	}
}
