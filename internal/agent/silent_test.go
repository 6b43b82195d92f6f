package agent_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/test/agenttest"
)

// sizeFile is a file for `doproxy apply` that has the pool web with droplets of a size.
func sizeFile(t *testing.T, size string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "pools.yml")
	text := "pools:\n  - name: web\n    hostname_prefix: web\n    max: 50\n    template: {region: nyc3, image: debian-12-x64, size: " + size +
		"}\n    backend: {port: 8080, health_path: /health}\n"
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// TestSilentNodeIsNamed: while an agent is dead, and its HAProxy may serve on, drains wait for it. Whoever follows a rollout or a
// scale-in learns which node that is, and what ends the wait.
func TestSilentNodeIsNamed(t *testing.T) {
	agenttest.Run(t, agenttest.Options{}, func(c *agenttest.Cluster) {
		c.Doproxy("create", "-n", "4")
		c.AwaitServing("web", 4)
		time.Sleep(time.Minute)
		away := c.Nodes[0]
		if c.Leader() == away {
			away = c.Nodes[1]
		}
		away.Crash()
		time.Sleep(10 * time.Second)

		fix := "`doproxy node delete " + away.Name + "`"
		waits := func() bool {
			return slices.ContainsFunc(c.Conditions(), func(c inventory.Condition) bool { return c.Type == condition.DrainWaiting })
		}
		for _, command := range [][]string{
			{"apply", "-f", sizeFile(t, "s-1vcpu-2gb"), "--timeout", "2m"},
			{"status"},
			{"rollout", "status", "web"},
			{"delete", "web-3", "--timeout", "1m"},
		} {
			out, errs, _ := c.Try(command...)
			if text := out + errs; !strings.Contains(text, away.Name+" stopped reporting, and its HAProxy may still be serving: ") || !strings.Contains(text, fix) {
				t.Errorf("doproxy %s:\n%s", strings.Join(command, " "), text)
			}
		}

		c.Doproxy("node", "forget", away.Name)
		time.Sleep(5 * time.Second)
		if waits() {
			t.Errorf("a droplet waits for a node that is forgotten: %+v", c.Conditions())
		}
	})
}
