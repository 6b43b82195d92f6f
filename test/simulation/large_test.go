package simulation_test

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/internal/config"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/test/agenttest"
)

var (
	nodes    = flag.Int("nodes", 3, "load balancers of the large cluster")
	pools    = flag.Int("pools", 40, "its pools")
	droplets = flag.Int("droplets", 5, "droplets of each")
)

// TestLargeCluster: what one droplet more, one less, and a minute of rest take does not grow with the number of pools and droplets.
//
//test:tier full (slow)
func TestLargeCluster(t *testing.T) {
	small, large := measureCluster(t, *nodes, 4, 5), measureCluster(t, *nodes, *pools, *droplets)
	for step, least := range small {
		if most := least + least/4 + *nodes; large[step] > most {
			t.Errorf("%s: %d writes with %d pools of %d droplets, and %d with 4 of 5", step, large[step], *pools, *droplets, least)
		}
	}
}

// measureCluster returns how many writes to the store each step of a cluster's life takes, and logs them beside their CPU time.
func measureCluster(t *testing.T, nodes, pools, droplets int) (writes map[string]int) {
	t.Logf("%d nodes, %d pools of %d droplets", nodes, pools, droplets)
	writes = map[string]int{}
	limit := 100_000
	options := agenttest.Options{
		Nodes: nodes,
		Cloud: dosim.Options{BootDelay: 20 * time.Second, DropletLimit: limit, RateLimitMinute: limit, RateLimitHour: limit},
		Configure: func(_ string, f *config.File) {
			f.Limits = inventory.Limits{Droplets: &limit, CreatesHourly: &limit}
		},
	}
	agenttest.Run(t, options, func(c *agenttest.Cluster) {
		step := func(name string, do func()) {
			began, used, revision := time.Now(), cpuTime(), c.State().Revision
			do()
			writes[name] = int(c.State().Revision - revision)
			t.Logf("%-16s %9s %6d writes %8s of CPU", name, time.Since(began).Round(time.Second), writes[name],
				(cpuTime() - used).Round(time.Millisecond))
		}
		// The other nodes come when the droplets serve: all reports about all that boot would take one process tens of gigabytes.
		later := c.Nodes[min(3, nodes):]
		for _, n := range later {
			n.Stop()
		}
		began := cpuTime()
		c.Doproxy("apply", "--no-wait", "-f", poolsFile(t, pools, droplets))
		awaitAll(c, c.Nodes[0], pools, droplets)
		for _, n := range later {
			n.Start()
			awaitAll(c, n, pools, droplets)
		}
		t.Logf("all nodes have all droplets after %s of CPU", (cpuTime() - began).Round(time.Millisecond))
		time.Sleep(2 * time.Minute)
		step("rest", func() { time.Sleep(5 * time.Minute) })
		step("a droplet more", func() { c.Doproxy("scale", fmt.Sprintf("p0=%d", droplets+1)); time.Sleep(time.Minute) })
		step("a droplet less", func() { c.Doproxy("scale", fmt.Sprintf("p0=%d", droplets)); time.Sleep(time.Minute) })
		step("another leader", func() {
			former := c.Leader()
			former.Crash()
			time.Sleep(time.Minute)
			former.Start()
			time.Sleep(time.Minute)
		})
	})
	return writes
}

// awaitAll waits until a node sends requests to all droplets.
func awaitAll(c *agenttest.Cluster, n *agenttest.Node, pools, droplets int) {
	c.Await("all droplets serve on "+n.Name, func() error {
		time.Sleep(time.Second)
		for i := pools - 1; i >= 0; i-- {
			if serving := len(n.HAProxy.Servers(fmt.Sprintf("p%d", i))); serving != droplets {
				return fmt.Errorf("%d of pool p%d do", serving, i)
			}
		}
		return nil
	})
}

func poolsFile(t *testing.T, pools, droplets int) string {
	var b strings.Builder
	b.WriteString("pools:\n")
	for i := range pools {
		fmt.Fprintf(&b, "- name: p%d\n  desired: %d\n  max: %d\n  template: {region: nyc3, size: s-1vcpu-1gb, image: debian-12-x64}\n"+
			"  backend: {port: 8080, health_path: /health, check_interval: 5m, paths: [/p%d]}\n", i, droplets, droplets+1, i)
	}
	file := filepath.Join(t.TempDir(), "pools.yml")
	if err := os.WriteFile(file, []byte(b.String()), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

func cpuTime() time.Duration {
	var used syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &used) // it cannot fail
	return time.Duration(used.Utime.Nano() + used.Stime.Nano())
}
