package e2e

import (
	"syscall"
	"testing"
	"time"
)

func TestSoleVoterKeepsItsTermWhenSlow(t *testing.T) {
	t.Parallel()
	c := start(t, "--nodes", "1", "--store", "raft", "--desired", "1")
	c.follows(1)
	want := c.countTerms()

	for range 3 {
		kill(t, c.Nodes[0].PID, syscall.SIGSTOP)
		time.Sleep(time.Second)
		kill(t, c.Nodes[0].PID, syscall.SIGCONT)
		c.ok(0, "pools", "list")
	}
	c.ok(0, "scale", "web=2")
	if got := c.countTerms(); got != want {
		t.Errorf("got %d terms, want %d", got, want)
	}
}
