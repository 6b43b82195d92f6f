package e2e

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/doproxy/doproxy/internal/testutil/rerun"
)

// leader is the index of the node that leads, as asked of node i.
func (c *cluster) leader(i int) int {
	c.t.Helper()
	at := -1
	eventually(c.t, "somebody leads", func() error {
		s, err := c.status(i)
		if err != nil {
			return err
		}
		at = slices.IndexFunc(c.Nodes, func(n node) bool { return "nodes/"+n.Name == s.Leader })
		if at < 0 {
			return fmt.Errorf("the leader is %q", s.Leader)
		}
		return nil
	})
	return at
}

// background runs doproxy while the test does something else.
func (c *cluster) background(i int, args ...string) <-chan result {
	done := make(chan result, 1)
	go func() { done <- c.run(i, args...) }()
	return done
}

// restart starts the agent of a node that was killed, as systemd would.
func (c *cluster) restart(i int) {
	c.t.Helper()
	c.restartWith(program(c.t, "doproxy"), i)
}

// restartWith is restart with the program of another version.
func (c *cluster) restartWith(doproxy string, i int) {
	c.t.Helper()
	log, err := os.OpenFile(filepath.Join(c.dir, c.Nodes[i].Name, "log"), os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		c.t.Fatal(err)
	}
	defer log.Close()
	cmd := exec.Command(doproxy, "agent", "--config", c.Nodes[i].AgentConfig)
	cmd.Stdout, cmd.Stderr = log, log
	if err := cmd.Start(); err != nil {
		c.t.Fatal(err)
	}
	c.Nodes[i].PID = cmd.Process.Pid
	c.t.Cleanup(func() {
		_ = cmd.Process.Signal(syscall.SIGTERM)
		_ = cmd.Wait()
	})
}

// killed kills an agent and waits until it is gone.
func (c *cluster) killed(i int) {
	c.t.Helper()
	pid := c.Nodes[i].PID
	kill(c.t, pid, syscall.SIGKILL)
	awaitGone(c.t, pid)
}

// awaitGone waits until a process that was killed has closed its sockets, as it does with the end of its last thread.
func awaitGone(t testing.TB, pid int) {
	t.Helper()
	eventually(t, fmt.Sprintf("pid %d is gone", pid), func() error {
		data, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
		if err != nil {
			return nil //nolint:nilerr // nobody knows it any more
		}
		threads, _ := os.ReadDir(fmt.Sprintf("/proc/%d/task", pid))
		if _, state, _ := strings.Cut(string(data), ") "); !strings.HasPrefix(state, "Z") || len(threads) > 1 {
			return fmt.Errorf("it runs, with %d threads", len(threads))
		}
		return nil
	})
}

// requested waits until the cloud has been asked for more than n droplets.
func (c *cluster) requested(n int) {
	c.t.Helper()
	eventually(c.t, fmt.Sprintf("DigitalOcean has more than %d droplets", n), func() error {
		if have := c.droplets(); len(have) <= n {
			return fmt.Errorf("it has %d", len(have))
		}
		return nil
	})
}

// TestLeaderKilledDuringCreate: kill -9 of the leading agent in the middle of `create -n 20`, which it was asked for. Another leads, and the
// command goes on at another node with the same request id: exactly 20 more exist.
//
//test:tier core
func TestLeaderKilledDuringCreate(t *testing.T) {
	t.Parallel()
	c := start(t, "--boot-delay", "1s")
	c.follows(3)
	l := startLoad(t, c.Nodes, 100)
	victim := c.leader(0)
	servers := []string{c.Nodes[victim].GRPC, c.Nodes[(victim+1)%3].GRPC, c.Nodes[(victim+2)%3].GRPC}
	create := make(chan result, 1)
	go func() {
		create <- c.exec(t.Context(), program(t, "doproxy"), "--server", strings.Join(servers, ","), "create", "-n", "20")
	}()
	c.requested(3)
	c.killed(victim)
	r := <-create
	if got := len(created.FindAllString(r.stdout, -1)); r.code != 0 || got != 20 {
		rerun.Forbid(t, rerun.ViolatedInvariant)
		t.Errorf("create -n 20: exit code %d, %d successes\n%s%s", r.code, got, r.stdout, r.stderr)
	}
	if now := c.leader((victim + 1) % 3); now == victim {
		t.Errorf("%s still leads", c.Nodes[victim].Name)
	}
	c.restart(victim)
	c.follows(23)
	l.end()
	if names := c.droplets(); len(slices.Compact(names)) != 23 {
		rerun.Forbid(t, rerun.ViolatedInvariant)
		t.Errorf("names are used twice: %v", names)
	}
}

// TestHAProxyKilled: a worker and a master killed, and a server's weight changed
// without doproxy: HAProxy is brought back to what the inventory says.
func TestHAProxyKilled(t *testing.T) {
	t.Parallel()
	c := start(t)
	c.follows(3)
	master := c.Nodes[0].HAProxyPID
	children, err := exec.Command("pgrep", "-P", fmt.Sprint(master)).Output()
	var worker int
	if _, scanErr := fmt.Sscan(string(children), &worker); err != nil || scanErr != nil {
		t.Fatalf("the worker of %d: %v %v", master, err, scanErr)
	}
	kill(t, worker, syscall.SIGKILL)
	eventually(t, "HAProxy serves again after its worker was killed", func() error { _, err := answers(c.Nodes[0], 6); return err })
	c.follows(3)

	eventually(t, "dev.json has the new HAProxy", func() error {
		if c.reread(); c.Nodes[0].HAProxyPID == master {
			return fmt.Errorf("pid %d", master)
		}
		return nil
	})
	kill(t, c.Nodes[0].HAProxyPID, syscall.SIGKILL)
	eventually(t, "HAProxy serves again after its master was killed", func() error { _, err := answers(c.Nodes[0], 6); return err })
	c.ok(1, "scale", "web=4")
	c.follows(4)

	// The demo shows which of its processes ends.
	c.killed(2)
	eventually(t, "the demo reports what ended", func() error {
		out, err := os.ReadFile(filepath.Join(c.dir, "log"))
		for _, want := range []string{c.Nodes[0].Name + ": its HAProxy exited, and its agent restarted it", c.Nodes[2].Name + ": its agent exited (signal: " +
			"killed)"} {
			if err == nil && !strings.Contains(string(out), want) {
				err = fmt.Errorf("no %q in\n%s", want, out)
			}
		}
		return err
	})
}

// TestEtcdWithoutQuorum: two of three members die. Traffic is undisturbed, and a load balancer whose agent and HAProxy die then serves the
// last inventory that it saw; requests are refused with a clear error, and print still answers; work goes on when the members are back.
func TestEtcdWithoutQuorum(t *testing.T) {
	t.Parallel()
	c := start(t, "--store", "etcd")
	c.follows(3)
	c.savedWith(3)
	l := startLoad(t, c.Nodes[1:], 100)
	dead := []*exec.Cmd{c.killEtcd("etcd-1"), c.killEtcd("etcd-2")}
	c.withoutStore(0)
	c.killNode(0)
	c.restart(0)
	eventually(t, "the load balancer serves by what is on its disk", func() error {
		seen, err := answers(c.Nodes[0], 12)
		if err == nil && len(seen) != 3 {
			err = fmt.Errorf("%v", seen)
		}
		return err
	})

	for _, cmd := range dead {
		c.startEtcd(cmd)
	}
	eventually(t, "scale works again", func() error {
		if r := c.run(0, "scale", "web=5"); r.code != 0 {
			return fmt.Errorf("%+v", r)
		}
		return nil
	})
	c.follows(5)
	l.end()
}

// withoutStore: a node says that the store is away, refuses requests, and shows
// what it has.
func (c *cluster) withoutStore(i int) {
	c.t.Helper()
	eventually(c.t, "status says that the store is away", func() error {
		s, err := c.status(i)
		if err == nil && s.StoreError == "" {
			err = errors.New("it does not")
		}
		return err
	})
	r := c.run(i, "scale", "web=5", "--no-wait")
	if r.code == 0 || !strings.Contains(r.stderr, "store") {
		c.t.Errorf("scale without the store: %+v", r)
	}
	if lines := c.print(c.t); len(lines) != 3 {
		c.t.Errorf("print without the store: %q", lines)
	}
}

// TestAgentsWithoutQuorum is the same where the agents keep the store: two of
// three are killed, and come back.
func TestAgentsWithoutQuorum(t *testing.T) {
	t.Parallel()
	c := start(t)
	c.follows(3)
	l := startLoad(t, c.Nodes, 100)
	c.killed(1)
	c.killed(2)
	c.withoutStore(0)
	c.restart(1)
	c.restart(2)
	eventually(t, "scale works again", func() error {
		if r := c.run(0, "scale", "web=5"); r.code != 0 {
			return fmt.Errorf("%+v", r)
		}
		return nil
	})
	c.follows(5)
	l.end()
}

// killEtcd kills a member and returns how to start it again.
func (c *cluster) killEtcd(name string) *exec.Cmd {
	c.t.Helper()
	files, _ := filepath.Glob("/proc/[0-9]*/cmdline")
	for _, file := range files {
		data, _ := os.ReadFile(file)
		if !bytes.Contains(data, []byte(filepath.Join(c.dir, name, "data"))) {
			continue
		}
		args := strings.Split(strings.TrimRight(string(data), "\x00"), "\x00")
		var pid int
		fmt.Sscanf(filepath.Base(filepath.Dir(file)), "%d", &pid)
		kill(c.t, pid, syscall.SIGKILL)
		awaitGone(c.t, pid)
		return exec.Command(args[0], args[1:]...)
	}
	c.t.Fatalf("no process of %s", name)
	return nil
}

func (c *cluster) startEtcd(cmd *exec.Cmd) {
	c.t.Helper()
	i := slices.Index(cmd.Args, "--initial-cluster-state")
	cmd.Args[i+1] = "existing"
	if err := cmd.Start(); err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	})
}
