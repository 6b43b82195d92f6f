package e2e

import (
	"fmt"
	"strings"
	"testing"
)

// awaitOutput repeats a command on the first node until its output has all of the texts.
func (c *cluster) awaitOutput(command string, want ...string) {
	c.t.Helper()
	eventually(c.t, command, func() error {
		r := c.run(0, strings.Fields(command)...)
		for _, text := range want {
			if !strings.Contains(r.stdout+r.stderr, text) {
				return fmt.Errorf("got %+v, want %q", r, text)
			}
		}
		return nil
	})
}

// TestDeadVoter checks that a lost Raft member stays a problem until it is removed from the store.
//
//test:schedule idle
func TestDeadVoter(t *testing.T) {
	t.Parallel()
	c := start(t)
	const fix, warning = "`doproxy cluster member delete lb-3`", "restarting lb-2 would stop scaling and failover"
	lacks := func(text string, args ...string) {
		t.Helper()
		eventually(t, "the warning is absent", func() error {
			if r := c.run(0, args...); r.code != 0 || strings.Contains(r.stdout, text) {
				return fmt.Errorf("got %+v, want success without %q", r, text)
			}
			return nil
		})
	}
	c.awaitOutput("cluster member list", "tolerates losing 1")
	lacks(warning, "node", "drain", "lb-2", "--dry-run")

	c.killNode(2)
	c.awaitOutput("node drain lb-2 --dry-run", warning)
	c.awaitOutput("node restart lb-2 --drain --dry-run", warning)
	c.awaitOutput("status -o json", "node.silent", fix)
	c.awaitOutput("node delete lb-3", "forgotten")
	c.awaitOutput("status", "store.voter_down", fix)
	c.awaitOutput("node drain lb-2 --no-wait", warning)

	c.awaitOutput("cluster member delete lb-3 --yes", "Success")
	lacks("store.voter_down", "status")
}
