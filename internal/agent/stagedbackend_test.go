package agent_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/test/agenttest"
)

// backendFile writes a file that gives pool web a backend.
func backendFile(t *testing.T, backend string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "pool.yml")
	text := "name: web\nmax: 50\ntemplate: {region: nyc3, size: s-1vcpu-1gb, image: debian-12-x64}\nbackend: {port: 8080, health_path: /health, " + backend + "}\n"
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// running returns the nodes whose HAProxy runs such a backend of pool web.
func running(c *agenttest.Cluster, is func(*haproxy.Backend) bool) (nodes []*agenttest.Node) {
	for _, n := range c.Nodes {
		if b := n.HAProxy.Backend("web"); b != nil && is(b) {
			nodes = append(nodes, n)
		}
	}
	return nodes
}

func isLeastconn(b *haproxy.Backend) bool { return b.Balance == "leastconn" }

// awaitFirst waits until one node alone runs such a backend.
func awaitFirst(c *agenttest.Cluster, is func(*haproxy.Backend) bool) (first *agenttest.Node) {
	c.Await("one node runs the changed backend", func() error {
		nodes := running(c, is)
		if len(nodes) != 1 {
			return fmt.Errorf("%d do", len(nodes))
		}
		first = nodes[0]
		return nil
	})
	return first
}

func awaitAll(c *agenttest.Cluster, is func(*haproxy.Backend) bool) {
	c.Await("all nodes run the changed backend", func() error {
		if n := len(running(c, is)); n < len(c.Nodes) {
			return fmt.Errorf("%d do", n)
		}
		return nil
	})
}

// TestStagedBackend: a changed backend runs on one node for a while before the others have it, and apply waits for all.
func TestStagedBackend(t *testing.T) {
	agenttest.Run(t, agenttest.Options{ReservedIP: true}, func(c *agenttest.Cluster) {
		c.Doproxy("create", "-n", "2")
		c.AwaitServing("web", 2)
		clients := c.StartClients("web")

		c.Doproxy("apply", "--no-wait", "-f", backendFile(t, "balance: leastconn"))
		began := time.Now()
		first := awaitFirst(c, isLeastconn)
		if first == c.Leader() {
			t.Error("the leader has it first")
		}
		for time.Since(began) < 25*time.Second {
			if n := len(running(c, isLeastconn)); n != 1 {
				t.Fatalf("%d nodes have it after %s", n, time.Since(began))
			}
			time.Sleep(time.Second)
		}
		awaitAll(c, isLeastconn)

		c.Doproxy("apply", "-f", backendFile(t, "balance: random"))
		if n := len(running(c, func(b *haproxy.Backend) bool { return b.Balance == "random" })); n < 3 {
			t.Errorf("%d nodes have it when apply returns", n)
		}
		began = time.Now()
		c.Doproxy("apply", "--at-once", "-f", backendFile(t, "balance: leastconn"))
		if took := time.Since(began); took > 15*time.Second || len(running(c, isLeastconn)) < 3 {
			t.Errorf("at once took %s", took)
		}
		if traffic := clients.Stop(); traffic.Failed > 0 || traffic.Answered == 0 {
			t.Errorf("clients noticed: %+v", traffic)
		}
	})
}

// TestStagedBackendIsBad: one that finds the droplets down, or that HAProxy refuses, never gets beyond the first node, and the
// pool has its former backend again.
func TestStagedBackendIsBad(t *testing.T) {
	for name, test := range map[string]struct{ backend, reason string }{
		"droplets are down": {"balance: leastconn, fall: 2, check_interval: 1s", "down"},
		"refused":           {"balance: random", "unknown keyword"},
	} {
		t.Run(name, func(t *testing.T) {
			agenttest.Run(t, agenttest.Options{}, func(c *agenttest.Cluster) {
				for _, n := range c.Nodes {
					n.HAProxy.RefuseBackends(func(b haproxy.Backend) bool { return b.Balance == "random" })
				}
				c.Doproxy("create", "-n", "2")
				c.AwaitServing("web", 2)
				file := backendFile(t, test.backend)
				if test.reason == "down" {
					file = strings.TrimSuffix(file, ".yml") + "-port.yml"
					text, err := os.ReadFile(backendFile(t, test.backend))
					if err != nil {
						t.Fatal(err)
					}
					if err := os.WriteFile(file, []byte(strings.Replace(string(text), "8080", "81", 1)), 0o600); err != nil {
						t.Fatal(err)
					}
				}
				_, stderr, exit := c.Try("apply", "-f", file)
				if exit != 4 || !strings.Contains(stderr, "rolled back") || !strings.Contains(stderr, test.reason) {
					t.Errorf("apply: exit code %d\n%s", exit, stderr)
				}
				if p := c.State().Pools.Get("web"); p.Backend.Balance != "" || p.Backend.Port != 8080 {
					t.Errorf("the backend on record: %+v", p.Backend)
				}
				c.Await("all nodes serve, and the condition says why", func() error {
					if n := len(running(c, func(b *haproxy.Backend) bool { return b.Balance == "roundrobin" })); n < 3 {
						return fmt.Errorf("%d nodes have the former backend", n)
					}
					for _, condition := range c.Conditions() {
						if condition.Type == "backend.reverted" && strings.Contains(condition.Message, test.reason) {
							return nil
						}
					}
					return errors.New("no condition")
				})
				c.AwaitServing("web", 2)
			})
		})
	}
}

// TestFirstNodeLeaves: the change is neither lost nor stuck when the node that has it first dies or is drained, and neither
// when the leader dies.
//
//test:tier full (slow)
func TestFirstNodeLeaves(t *testing.T) {
	for name, leave := range map[string]func(c *agenttest.Cluster, first *agenttest.Node){
		"it is powered off": func(_ *agenttest.Cluster, first *agenttest.Node) { first.PowerOff() },
		"it is drained":     func(c *agenttest.Cluster, first *agenttest.Node) { c.Doproxy("node", "drain", first.Name, "--no-wait") },
		"the leader dies":   func(c *agenttest.Cluster, _ *agenttest.Node) { c.Leader().Crash() },
	} {
		t.Run(name, func(t *testing.T) {
			agenttest.Run(t, agenttest.Options{}, func(c *agenttest.Cluster) {
				c.Doproxy("create", "-n", "2")
				c.AwaitServing("web", 2)
				c.Doproxy("apply", "--no-wait", "-f", backendFile(t, "balance: leastconn"))
				first := awaitFirst(c, isLeastconn)
				time.Sleep(5 * time.Second)
				leave(c, first)
				c.Await("the change is everywhere", func() error {
					if s := c.State().StagedBackends.Get("web"); s != nil {
						return fmt.Errorf("it is staged: %+v", s)
					}
					return nil
				})
				if b := c.State().Pools.Get("web").Backend; b.Balance != "leastconn" {
					t.Errorf("the backend on record: %+v", b)
				}
				c.Await("two nodes at least run it", func() error {
					if n := len(running(c, isLeastconn)); n < 2 {
						return fmt.Errorf("%d do", n)
					}
					return nil
				})
			})
		})
	}
}
