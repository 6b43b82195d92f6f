package agent

import (
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/internal/testutil/freeport"
	"github.com/doproxy/doproxy/internal/testutil/need"
)

// TestHAProxyMetrics: the agent adds what HAProxy counts to its metrics, without the figures of each server. Without an HAProxy there
// is nothing to add, which is no error.
//
//test:schedule normal (real HAProxy)
func TestHAProxyMetrics(t *testing.T) {
	if found := haproxyMetricNames(t, freeport.Address(t)); len(found) != 0 {
		t.Errorf("without HAProxy there are the metrics %v", found)
	}
	found := haproxyMetricNames(t, startHAProxy(t))
	for _, name := range []string{"haproxy_process_uptime_seconds", "haproxy_frontend_http_responses_total", "haproxy_backend_active_servers"} {
		if !found[name] {
			t.Errorf("%s is missing in %v", name, found)
		}
	}
	for name := range found {
		if strings.HasPrefix(name, "haproxy_server_") {
			t.Errorf("%s is there for each server", name)
		}
	}
}

// haproxyMetricNames returns the names of what the agent gets from HAProxy's statistics port.
func haproxyMetricNames(t *testing.T, address string) map[string]bool {
	t.Helper()
	families, err := haproxyGatherer{haproxyMetrics(address), slog.New(slog.DiscardHandler)}.Gather()
	if err != nil {
		t.Fatal(err)
	}
	found := map[string]bool{}
	for _, family := range families {
		found[family.GetName()] = true
	}
	return found
}

// startHAProxy starts a HAProxy that ends with the test, and returns the address of its statistics.
func startHAProxy(t *testing.T) string {
	t.Helper()
	binary := need.Installed(t, "haproxy")
	address, config := freeport.Address(t), filepath.Join(t.TempDir(), "haproxy.cfg")
	text := fmt.Sprintf(`defaults
    mode http
    timeout connect 1s
    timeout client 1s
    timeout server 1s
frontend stats
    bind %s
    http-request use-service prometheus-exporter if { path /metrics }
    default_backend web
backend web
    server web-1 127.0.0.1:1
`, address)
	if err := os.WriteFile(config, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), binary, "-db", "-f", config) // killed before the test's clean-up
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Wait() })
	for deadline := time.Now().Add(time.Minute); len(haproxyMetricNames(t, address)) == 0; time.Sleep(10 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("HAProxy has no metrics")
		}
	}
	return address
}
