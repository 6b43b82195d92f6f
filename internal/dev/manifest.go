package dev

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/google/renameio/v2"
)

// Cluster is the content of DIR/dev.json: where the parts of a running cluster are.
type Cluster struct {
	DigitalOcean struct {
		URL   string `json:"url"`
		Token string `json:"token"` // with every scope
		// AgentToken is that of the agents, with just the scopes that they need.
		AgentToken string `json:"agent_token"`
	} `json:"digitalocean"`
	Store string   `json:"store"` // raft or etcd
	Etcd  []string `json:"etcd"`
	Nodes []Node   `json:"nodes"`
	// Token calls the API with the role admin.
	Token string `json:"token"`
	// Entry are the URLs of the reserved IPs, Name is the name in DNS.
	Entry []string `json:"entry"`
	Name  string   `json:"name"`
	// Registry is the host:port of a simulated container registry.
	Registry string `json:"registry"`
	// PID is the supervisor's.
	PID int `json:"pid"`

	dir string
}

// Node is one load balancer of the cluster.
type Node struct {
	Name          string `json:"name"`
	PID           int    `json:"pid"`  // the agent's
	GRPC          string `json:"grpc"` // host:port
	HTTP          string `json:"http"` // URL at which HAProxy serves
	HAProxyPID    int    `json:"haproxy_pid"`
	RuntimeSocket string `json:"runtime_socket"`
	ConfigFile    string `json:"config_file"`  // HAProxy's
	AgentConfig   string `json:"agent_config"` // doproxy.yml
	Socket        string `json:"socket"`       // the agent's, for --server
	Health        string `json:"health"`       // URL of the agent's own /healthz and /metrics
}

func manifestPath(dir string) string { return filepath.Join(dir, "dev.json") }

func (c *Cluster) write() error {
	c.PID = os.Getpid()
	for i := range c.Nodes {
		c.Nodes[i].HAProxyPID = c.Nodes[i].haproxyPID()
	}
	data, err := json.MarshalIndent(c, "", "  ")
	if err != nil {
		return err
	}
	return renameio.WriteFile(manifestPath(c.dir), append(data, '\n'), 0o600)
}

// follow keeps dev.json true while HAProxies come and go, and reports on out which
// parts end, until ctx does.
func (c *Cluster) follow(ctx context.Context, s *supervisor, out io.Writer) error {
	reported := map[*process]bool{} // those that ended
	down := map[string]bool{}       // nodes whose HAProxy is known to have ended
	for tick := time.Tick(200 * time.Millisecond); ; {
		select {
		case <-ctx.Done():
			return nil
		case <-tick:
		}
		changed := false
		for _, p := range slices.Clone(s.running) {
			if !p.hasEnded() || reported[p] {
				continue
			}
			if reported[p] = true; !p.wantsRestart() {
				fmt.Fprintln(out, c.endText(p))
				continue
			}
			next, err := s.restart(p)
			if err != nil {
				return err
			}
			c.setPID(next)
			fmt.Fprintf(out, "%s: its agent restarted as process %d; its HAProxy kept serving.\n", next.name, next.cmd.Process.Pid)
			changed = true
		}
		for i := range c.Nodes {
			n := &c.Nodes[i]
			switch pid := n.haproxyPID(); {
			case pid != 0 && pid != n.HAProxyPID:
				fmt.Fprintf(out, "%s: its HAProxy exited, and its agent restarted it as process %d.\n", n.Name, pid)
				changed, down[n.Name] = true, false
			case !down[n.Name] && !runs(n.HAProxyPID, filepath.Dir(n.ConfigFile)) && agentEnded(n, s):
				fmt.Fprintf(out, "%s: its HAProxy exited, and no agent is running to restart it.\n", n.Name)
				down[n.Name] = true
			}
		}
		if changed {
			if err := c.write(); err != nil {
				return err
			}
		}
	}
}

// agentEnded reports whether a node's agent is not among the processes that run.
func agentEnded(n *Node, s *supervisor) bool {
	return !slices.ContainsFunc(s.running, func(p *process) bool { return p.name == n.Name && !p.hasEnded() })
}

// setPID takes over the process id of a node's agent.
func (c *Cluster) setPID(agent *process) {
	for i := range c.Nodes {
		if c.Nodes[i].Name == agent.name {
			c.Nodes[i].PID = agent.cmd.Process.Pid
		}
	}
}

// endText says that a part ended, and how to have it back.
func (c *Cluster) endText(p *process) string {
	for _, n := range c.Nodes {
		if n.Name == p.name {
			return fmt.Sprintf("%s: its agent exited (%s); its HAProxy keeps serving. To restart the agent:\n  %s agent --config %s", n.Name, p.how,
				programName(), shortPath(n.AgentConfig))
		}
	}
	return fmt.Sprintf("%s exited (%s); see %s", p.name, p.how, shortPath(p.log))
}

func (n *Node) haproxyPID() int {
	return readPID(filepath.Join(filepath.Dir(n.ConfigFile), "haproxy.pid"))
}

// Read reads the dev.json of a running cluster.
func Read(dir string) (*Cluster, error) {
	data, err := os.ReadFile(manifestPath(dir))
	if errors.Is(err, os.ErrNotExist) {
		return nil, fmt.Errorf("no cluster is running in %s: dev.json not found", dir)
	}
	if err != nil {
		return nil, err
	}
	c := &Cluster{dir: dir}
	if err := json.Unmarshal(data, c); err != nil {
		return nil, fmt.Errorf("%s: %w", manifestPath(dir), err)
	}
	return c, nil
}

// Stop ends the cluster in dir. If its supervisor is gone, Stop ends what that
// left behind.
func Stop(dir string, out io.Writer) error {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return err
	}
	c, err := Read(dir)
	if err == nil && runs(c.PID, "dev") && locked(dir) {
		_ = syscall.Kill(c.PID, syscall.SIGTERM)
		for deadline := time.Now().Add(2 * time.Minute); locked(dir); time.Sleep(20 * time.Millisecond) {
			if time.Now().After(deadline) {
				return fmt.Errorf("the supervisor (pid %d) did not exit within 2 minutes", c.PID)
			}
		}
		fmt.Fprintln(out, "stopped")
		return nil
	}
	left, stopErr := stopLeftovers(dir)
	if left == 0 && err != nil {
		return err
	}
	fmt.Fprintf(out, "stopped %d processes left behind by a killed supervisor\n", left)
	return errors.Join(stopErr, os.RemoveAll(readyPath(dir)), os.RemoveAll(manifestPath(dir)))
}

// stopLeftovers ends the cluster's processes that have no supervisor any more:
// those of its programs whose command line names a file in dir. Agents go first,
// since they would start HAProxy again.
func stopLeftovers(dir string) (stopped int, err error) {
	var errs []error
	for _, part := range []struct{ program, does string }{{"doproxy", "agent"}, {"haproxy", "-W"}, {"etcd", ""}, {"dosim", ""}} {
		procs, err := filepath.Glob("/proc/[0-9]*/cmdline")
		if err != nil {
			return stopped, err
		}
		for _, file := range procs {
			exe, err := os.Readlink(filepath.Join(filepath.Dir(file), "exe"))
			if err != nil || filepath.Base(strings.TrimSuffix(exe, " (deleted)")) != part.program {
				continue
			}
			cmdline, err := os.ReadFile(file)
			if err != nil || part.does != "" && !slices.Contains(strings.Split(string(cmdline), "\x00"), part.does) {
				continue
			}
			if pid := readPIDName(file); runs(pid, dir+"/") {
				stopped++
				errs = append(errs, stopPID(pid, dir+"/"))
			}
		}
	}
	return stopped, errors.Join(errs...)
}

func readPIDName(cmdline string) (pid int) {
	_, _ = fmt.Sscanf(filepath.Base(filepath.Dir(cmdline)), "%d", &pid)
	return pid
}

// lock makes the state directory this process's until it ends.
func lock(dir string) (unlock func(), err error) {
	f, err := os.OpenFile(filepath.Join(dir, "lock"), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, err
	}
	if err := syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		f.Close()
		return nil, fmt.Errorf("a cluster is already running in %s: stop it with `doproxy dev --stop --state-dir %s`, "+
			"or choose another --state-dir", dir,
			dir)
	}
	return func() { f.Close() }, nil
}

func locked(dir string) bool {
	unlock, err := lock(dir)
	if err == nil {
		unlock()
	}
	return err != nil
}
