package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

// TestAuditTrail: who changes something and who is refused is known to all nodes, and a trail that is cut while its agent is
// down is found by the others.
func TestAuditTrail(t *testing.T) {
	t.Parallel()
	c := start(t, "--nodes", "3", "--desired", "1")
	c.ok(0, "pause")
	c.ok(0, "resume")
	stranger := &cluster{t: t, dir: c.dir, manifest: manifest{Nodes: c.Nodes, Token: "doproxy_ci_0000"}}
	if r := stranger.run(0, "scale", "web=5"); r.code != 8 {
		t.Errorf("a stranger's call: exit code %d\n%s", r.code, r.stderr)
	}
	eventually(t, "another node knows who did what", func() error {
		events := c.ok(1, "events", "--audit")
		for _, want := range []string{"called ClusterService.Pause", "token:dev at 127.", "called PoolService.ScalePool for pools/web: UNAUTHENTICATED"} {
			if !strings.Contains(events, want) {
				return fmt.Errorf("there is no %q in\n%s", want, events)
			}
		}
		return nil
	})

	node := c.Nodes[0]
	trail := filepath.Join(c.dir, node.Name, "audit.log")
	verify := func() result { return c.run(1, "audit", "verify", trail, "--node", node.Name) }
	eventually(t, "the inventory knows the last entry", func() error {
		text, err := os.ReadFile(trail)
		if err != nil {
			return err
		}
		last := fmt.Sprintf(`"sequence":%d,`, strings.Count(string(text), "\n"))
		if r := c.run(1, "store", "get", "audit/"+node.Name); !strings.Contains(r.stdout, last) {
			return fmt.Errorf("it has %s, want %s", r.stdout, last)
		}
		return nil
	})
	if r := verify(); r.code != 0 || r.stderr != "" {
		t.Errorf("exit code %d: %s", r.code, r.stderr)
	}
	kill(t, node.PID, syscall.SIGKILL)
	text, err := os.ReadFile(trail)
	if err != nil {
		t.Fatal(err)
	}
	whole := strings.TrimSuffix(string(text), "\n")
	if err := os.WriteFile(trail, []byte(whole[:strings.LastIndexByte(whole, '\n')+1]), 0o600); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the cut shows", func() error { // the others may have to elect a leader first
		if r := verify(); r.code != 9 || !strings.Contains(r.stderr, "they were truncated or replaced") {
			return fmt.Errorf("exit code %d: %s", r.code, r.stderr)
		}
		return nil
	})
}
