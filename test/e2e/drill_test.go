package e2e

import (
	"context"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// TestRestoreDrill follows "Rehearse a restore" beside a living cluster, and then recovers from its loss with the same backup.
//
//test:tier full (two clusters)
func TestRestoreDrill(t *testing.T) {
	t.Parallel()
	service := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer service.Close()
	original := start(t, "--nodes", "1", "--desired", "2")
	original.ok(0, "apply", "-f", original.file("alerts.yml", "notifications: {heartbeat_url: '"+service.URL+"/ping', "+
		"webhooks: [{name: oncall, format: slack, url: '"+service.URL+"/chat', incidents: critical}]}\n"))
	backup := filepath.Join(t.TempDir(), "backup.yml")
	original.ok(0, "backup", "--secrets", "-f", backup)

	drill := start(t, "--nodes", "1", "--desired", "1")
	address := regexp.MustCompile(`\d+\.\d+\.\d+\.\d+`).FindString(original.Entry[0])
	wantTaken := func(step string, want bool) {
		t.Helper()
		settings := drill.ok(0, "backup", "--allow-incomplete")
		for _, shared := range []string{"heartbeat_url", "oncall", address} {
			if got := strings.Contains(settings, shared); got != want {
				t.Errorf("%s: the second cluster has %s: got %t, want %t\n%s", step, shared, got, want, settings)
			}
		}
	}

	command := documented(t, "docs/disaster-recovery.md", regexp.MustCompile(`doproxy --context drill (restore .*) -f backup.yml`))
	drill.ok(0, append(strings.Fields(command), "-f", backup, "--yes")...)
	wantTaken("the drill", false)
	if got := drill.ok(0, "status"); !strings.Contains(got, "wanted: 2, serving: 2") {
		t.Errorf("got the status %s, want the backup's two droplets", got)
	}

	drill.ok(0, "restore", "-f", backup, "--yes")
	wantTaken("a restore while the original runs", false)

	if out, err := exec.CommandContext(t.Context(), program(t, "doproxy"), "dev", "--stop", "--state-dir", original.dir).CombinedOutput(); err != nil {
		t.Fatalf("dev --stop: %v\n%s", err, out)
	}
	original.PID = 0
	// Another test's cluster may get the addresses that have just become free.
	text, err := os.ReadFile(backup)
	if err != nil {
		t.Fatal(err)
	}
	lost := regexp.MustCompile(`(?m)^(# Load balancers: [\d.]+):\d+`).ReplaceAllString(string(text), "$1:1")
	drill.ok(0, "restore", "-f", drill.file("lost.yml", lost), "--yes", "--no-wait")
	wantTaken("a recovery", true)
}

// TestRenamedClusterIsRejected: under another name, the node would report a wiped store.
//
//test:tier full (a cluster)
func TestRenamedClusterIsRejected(t *testing.T) {
	t.Parallel()
	c := start(t, "--nodes", "1", "--desired", "1")
	eventually(t, "the inventory is saved", func() error {
		return exec.CommandContext(t.Context(), "sh", "-c", `find "$0" -name inventory.json | grep -q .`, c.dir).Run()
	})
	c.killed(0)
	c.configure(0, func(s string) string {
		return regexp.MustCompile(`(?m)^cluster: .*`).ReplaceAllString(s, "cluster: shop")
	})

	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	out, err := exec.CommandContext(ctx, program(t, "doproxy"), "agent", "--config", c.Nodes[0].AgentConfig).CombinedOutput()
	if want := "set `cluster: dev` again"; err == nil || !strings.Contains(string(out), want) {
		t.Errorf("got %v and %s, want an error with %q", err, out, want)
	}
}
