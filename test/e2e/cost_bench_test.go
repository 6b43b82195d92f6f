package e2e

import (
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

const (
	// poolSize is the most droplets that one pool of the benchmark has.
	poolSize = 500
	// window is how long agents are measured between two lists of all droplets, which come every minute. A list of thousands takes
	// more than all changes of a window, and not always the same.
	window = 50 * time.Second
)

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
	c := start(b, "--store", store, "--desired", "0", "--sim-arg=--droplet-limit=20000",
		"--sim-arg=--rate-limit-hour=0", "--sim-arg=--rate-limit-minute=0",
		`--sim-arg=--behaviour={"select":{"image":"debian-12-x64"},"behaviour":{"no_app":true}}`)
	c.fill(size)
	leader := c.leader(0)
	asked, other := (leader+1)%len(c.Nodes), (leader+2)%len(c.Nodes)
	c.awaitList()
	began, changes := time.Now(), 0
	etcd := -c.etcdCPU()
	atRest, listing := c.cpuDuring(window, func() {}), c.cpuDuring(0, c.awaitList)
	minute := time.Since(began)
	if etcd += c.etcdCPU(); etcd > 0 {
		t.addf(size, store+": at rest, a member of etcd on average", "%.1f %%", 100*etcd.Seconds()/minute.Seconds())
	}
	changing := c.cpuDuring(window, func() {
		for end := time.Now().Add(window - rest - 5*time.Second); time.Now().Before(end); changes += 2 {
			c.ok(asked, "scale", fmt.Sprintf("pool0=%d", min(size, poolSize)+1))
			c.ok(asked, "scale", fmt.Sprintf("pool0=%d", min(size, poolSize)))
		}
	})
	if c.leader(0) != leader {
		b.Fatal("another node leads by now")
	}
	for _, n := range []struct {
		who   string
		index int
	}{{"the leader", leader}, {"the node that is asked", asked}, {"the third node", other}} {
		t.addf(size, fmt.Sprintf("%s: a change, %s", store, n.who), "%.0f ms", ms(changing[n.index]-atRest[n.index])/float64(changes))
		t.addf(size, fmt.Sprintf("%s: at rest, %s", store, n.who), "%.2f %%", 100*(atRest[n.index]+listing[n.index]).Seconds()/minute.Seconds())
	}
	t.addf(size, store+": changes", "%d", changes)
}

// fill has so many droplets serve. Those of further pools are checked seldom, so that three HAProxies and the simulator leave a small
// machine some time.
func (c *cluster) fill(droplets int) {
	port := serveAll(c.t)
	var file strings.Builder
	file.WriteString("limits: {droplets: 0, creates_hourly: 0}\npools:\n")
	pools, interval, scale := max(1, droplets/poolSize), 2*time.Second, []string{"scale", "--no-wait"}
	for i := range pools {
		fmt.Fprintf(&file, "- {name: pool%d, min: 0, max: 1000, template: {region: nyc3, size: s-1vcpu-1gb, image: debian-12-x64},\n"+
			"   backend: {hosts: [pool%[1]d.test], port: %d, check_interval: %s}}\n", i, port, interval)
		scale, interval = append(scale, fmt.Sprintf("pool%d=%d", i, droplets/pools)), time.Duration(droplets)*6*time.Millisecond
	}
	c.ok(0, "apply", "--at-once", "-f", c.file("pools.yml", file.String()))
	c.ok(0, scale...)
	for serving, end := 0, time.Now().Add(10*patience); serving < droplets; time.Sleep(2 * time.Second) {
		if time.Now().After(end) {
			c.t.Fatalf("%d of %d droplets serve", serving, droplets)
		}
		s, _ := c.status(0) // a node that is busy is asked again
		serving = 0
		for _, p := range s.Pools {
			serving += p.Serving
		}
	}
	time.Sleep(interval + rest) // the last node has checked all, and files are written
}

// awaitList returns when the leader has read the last page of its next list of all droplets, and has had some time for it.
func (c *cluster) awaitList() {
	pages := func() int { return c.calls(http.MethodGet, "/v2/droplets") }
	before := pages()
	for last := before; ; time.Sleep(time.Second) {
		now := pages()
		if now != before && now == last {
			return
		}
		last = now
	}
}

// cpuDuring returns what each agent uses in a time that begins with f, and ends no sooner than that.
func (c *cluster) cpuDuring(d time.Duration, f func()) (used []time.Duration) {
	for _, n := range c.Nodes {
		used = append(used, -cpu(c.t, n.PID))
	}
	end := time.Now().Add(d)
	f()
	time.Sleep(time.Until(end))
	for i, n := range c.Nodes {
		used[i] += cpu(c.t, n.PID)
	}
	return used
}

// etcdCPU returns what a member of etcd has used so far, on average; zero with the integrated store.
func (c *cluster) etcdCPU() (used time.Duration) {
	members := c.memberDirs()
	for _, dir := range members {
		for _, pid := range pidsOf(filepath.Dir(dir)) {
			used += cpu(c.t, pid) / time.Duration(len(members))
		}
	}
	return used
}
