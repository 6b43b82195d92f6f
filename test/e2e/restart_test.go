package e2e

import (
	"bufio"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/doproxy/doproxy/internal/testutil/released"
)

// TestNodeRestart: another version is installed in place of the one that runs, and one command brings all agents to it, while
// clients are served by the same HAProxies as before. First that is this version in place of the latest release, then a later one:
// its restarts go on when the terminal closes that asked for them.
//
//test:part old-releases
func TestNodeRestart(t *testing.T) {
	t.Parallel()
	previous := program(t, released.Newest().Program("doproxy"))
	dir := t.TempDir()
	installed, next := filepath.Join(dir, "doproxy"), filepath.Join(dir, "next")
	install := func(path, from string) {
		t.Helper()
		data, err := os.ReadFile(from)
		if err == nil {
			err = os.WriteFile(path, data, 0o755)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	install(installed, previous)
	install(next, program(t, "doproxy-later"))
	if err := os.Symlink(program(t, "dosim"), filepath.Join(dir, "dosim")); err != nil {
		t.Fatal(err)
	}
	c := startWith(t, installed, "--desired", "2")
	c.follows(2)
	load := startLoad(t, c.Nodes, 50)
	current := filepath.Join(dir, "current")
	install(current, program(t, "doproxy"))
	if err := os.Rename(current, installed); err != nil {
		t.Fatal(err)
	}
	old := c.agents()
	c.ok(0, "node", "restart", "--all", "--yes")
	before := c.agents()
	for i, now := range before {
		if was := old[i]; now.Version == was.Version {
			t.Errorf("it runs the released version still: %+v", now)
		}
	}
	if err := os.Rename(next, installed); err != nil {
		t.Fatal(err)
	}
	if out := c.ok(1, "node", "restart", "--all", "--dry-run"); !strings.Contains(out, "Would restart the agents of lb-") {
		t.Errorf("the dry run said %s", out)
	}
	leader := slices.IndexFunc(before, func(a agent) bool { return a.Leader })
	if leader < 0 {
		t.Fatalf("no node leads: %+v", before)
	}
	c.closeTerminal(leader, "node", "restart", "--all", "--yes")
	// Who follows them speaks to one node alone, which restarts too.
	var done struct {
		Restarted []struct {
			Node, Version string
			Before        string `json:"version_before"`
		}
	}
	answer := c.ok(leader, "node", "restart", "--follow", "-o", "json")
	if err := json.Unmarshal([]byte(answer), &done); err != nil {
		t.Fatalf("%v\n%s", err, answer)
	}
	for i, r := range done.Restarted {
		if r.Before != before[leader].Version || r.Version != "later" || (i == 2) != (r.Node == before[leader].Name) {
			t.Errorf("restart %d: %+v; %s led", i, r, before[leader].Name)
		}
	}
	load.more(100)
	for i, now := range c.agents() {
		if was := before[i]; len(done.Restarted) != 3 || now.Version != "later" || now.Started == was.Started || now.HAProxyPID != was.HAProxyPID {
			t.Errorf("was %+v\nand is %+v", was, now)
		}
	}
	c.ok(0, "scale", "web=3")
	c.follows(3)
	load.end()
	eventually(t, "dev.json names the agents that run", func() error {
		c.reread()
		for _, n := range c.Nodes {
			if data, err := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", n.PID)); err != nil || !strings.Contains(string(data), n.AgentConfig) {
				return fmt.Errorf("%s is not process %d: %w", n.Name, n.PID, err)
			}
		}
		return nil
	})
}

// closeTerminal runs a command, and ends it as a terminal does that closes once the command shows something.
func (c *cluster) closeTerminal(i int, args ...string) {
	c.t.Helper()
	hangups := make(chan os.Signal, 1)
	signal.Notify(hangups, syscall.SIGHUP) // a command begun under nohup would ignore it otherwise
	defer signal.Stop(hangups)
	cmd := exec.Command(program(c.t, "doproxy"), append([]string{"--server", c.Nodes[i].GRPC}, args...)...)
	cmd.Env = append(os.Environ(), "XDG_STATE_HOME="+filepath.Join(c.dir, "xdg"), "DOPROXY_API_TOKEN="+c.Token)
	shown, err := cmd.StderrPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err == nil {
		_, err = bufio.NewReader(shown).ReadString('\n')
	}
	if err == nil {
		err = cmd.Process.Signal(syscall.SIGHUP)
	}
	if err != nil {
		c.t.Fatal(err)
	}
	if err := cmd.Wait(); err == nil {
		c.t.Error("the work was done before the terminal closed")
	}
}

// agent is what a node says of its agent and of its HAProxy.
type agent struct {
	Name, Version string
	Leader        bool
	Started       string `json:"start_time"`
	HAProxyPID    int    `json:"haproxy_pid"` // the worker's
}

// agents are those of all nodes, by name.
func (c *cluster) agents() []agent {
	c.t.Helper()
	var list struct{ Nodes []agent }
	out := c.ok(0, "nodes", "-o", "json")
	if err := json.Unmarshal([]byte(out), &list); err != nil {
		c.t.Fatalf("%v\n%s", err, out)
	}
	return list.Nodes
}
