package e2e

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// poolSize is the most droplets that one pool of the benchmark has.
const poolSize = 500

// BenchmarkCost measures from outside what the agents of three nodes take, with inventories of several sizes: at rest, and for a droplet
// more or less beyond that. The command goes to a node that does not lead, and waits for the end.
func BenchmarkCost(b *testing.B) {
	var t table
	for _, size := range sizes {
		for _, store := range stores {
			b.Run(fmt.Sprintf("%d-%s", size, store), func(b *testing.B) { measureCost(b, &t, store, size) })
		}
	}
	t.print()
}

func measureCost(b *testing.B, t *table, store string, size int) {
	const changes = 20
	c := start(b, "--store", store, "--desired", "0", "--sim-arg=--droplet-limit=20000", "--sim-arg=--rate-limit-hour=0")
	c.fill(size)
	time.Sleep(rest) // files are written
	leader := c.leader(0)
	asked, other := (leader+1)%len(c.Nodes), (leader+2)%len(c.Nodes)
	atRest, resting := c.cpuDuring(func() { time.Sleep(4 * rest) }) // with one list of all droplets
	changing, took := c.cpuDuring(func() {
		for i := range changes {
			c.ok(asked, "scale", fmt.Sprintf("pool0=%d", min(size, poolSize)+(i+1)%2))
		}
	})
	if c.leader(0) != leader {
		b.Fatal("another node leads by now")
	}
	for _, n := range []struct {
		who   string
		index int
	}{{"the leader", leader}, {"the node that is asked", asked}, {"the third node", other}} {
		share := atRest[n.index].Seconds() / resting.Seconds()
		t.addf(size, fmt.Sprintf("%s: a change, %s", store, n.who), "%.0f ms", (ms(changing[n.index])-share*ms(took))/changes)
		t.addf(size, fmt.Sprintf("%s: at rest, %s", store, n.who), "%.1f %%", 100*share)
	}
	t.addf(size, store+": a change takes", "%.1f s", took.Seconds()/changes)
}

// fill has so many droplets serve. Many are checked seldom, so that three HAProxies and the simulator leave a small machine some time.
func (c *cluster) fill(droplets int) {
	pools, interval := max(1, droplets/poolSize), max(2*time.Second, time.Duration(droplets)*6*time.Millisecond)
	var file strings.Builder
	file.WriteString("limits: {droplets: 0, creates_hourly: 0}\npools:\n")
	for i := range pools {
		fmt.Fprintf(&file, "- {name: pool%d, max: 1000, template: {region: nyc3, size: s-1vcpu-1gb, image: debian-12-x64},\n"+
			"   backend: {port: 8080, hosts: [pool%[1]d.test], check_interval: %s}}\n", i, interval)
	}
	c.ok(0, "apply", "--at-once", "-f", c.file("pools.yml", file.String()))
	for i := range pools {
		c.ok(0, "scale", fmt.Sprintf("pool%d=%d", i, droplets/pools))
	}
}

// cpuDuring returns what each agent uses while f runs, and how long that takes.
func (c *cluster) cpuDuring(f func()) (used []time.Duration, took time.Duration) {
	for _, n := range c.Nodes {
		used = append(used, -cpu(c.t, n.PID))
	}
	began := time.Now()
	f()
	for i, n := range c.Nodes {
		used[i] += cpu(c.t, n.PID)
	}
	return used, time.Since(began)
}
