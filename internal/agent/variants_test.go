package agent_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/test/agenttest"
)

// mixedPool has three variants in two regions. Half of its droplets are of the large one.
const mixedPool = `name: web
min: 2
max: 20
template:
  image: debian-12-x64
  variants:
    - {name: large, region: fra1, size: s-4vcpu-8gb, share: 2}
    - {name: small, region: fra1, size: s-2vcpu-4gb}
    - {name: far, region: ams3, size: s-2vcpu-4gb}
backend: {port: 8080, health_path: /health, plaintext_over_internet: true}
policy: {placement: shares}
`

// awaitVariants waits until a pool has so many droplets of each variant, and all of them serve.
func awaitVariants(c *agenttest.Cluster, want map[string]int) {
	count := 0
	for _, n := range want {
		count += n
	}
	c.Await(fmt.Sprint("the pool has ", want), func() error {
		got := map[string]int{}
		for _, d := range c.State().PoolDroplets("web") {
			got[d.Variant]++
		}
		if !maps.Equal(got, want) {
			return fmt.Errorf("it has %v", got)
		}
		return nil
	})
	c.AwaitServing("web", count)
}

// replaceLeader has the leader's agent crash, and start again when another one leads.
func replaceLeader(c *agenttest.Cluster) {
	former := c.Leader()
	former.Crash()
	c.Leader()
	former.Start()
}

// TestMixedPool: a pool of three variants grows and shrinks, its large size is sold out and back, what was made meanwhile is rebalanced,
// and one of its two regions is lost and back. The leader crashes in the middle of each, and clients notice the lost region alone.
//
//test:tier full (slow)
func TestMixedPool(t *testing.T) {
	ctx := context.Background() // that of t belongs to real time
	agenttest.Run(t, agenttest.Options{}, func(c *agenttest.Cluster) {
		must := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		c.Doproxy("apply", "--at-once", "-f", writeFile(t, mixedPool))
		c.Doproxy("scale", "web=8", "--no-wait")
		replaceLeader(c)
		awaitVariants(c, map[string]int{"large": 4, "small": 2, "far": 2})
		clients := c.StartClients("web")

		must(c.Cloud.SetSoldOut(ctx, dosim.SoldOut{Size: "s-4vcpu-8gb", Region: "fra1"}))
		c.Doproxy("scale", "web=12", "--no-wait")
		replaceLeader(c)
		awaitVariants(c, map[string]int{"large": 4, "small": 4, "far": 4})
		if events := c.Doproxy("events", "--type", "variant.refused"); !strings.Contains(events, "variant large: Size is not available") {
			t.Errorf("the events are %s", events)
		}
		must(c.Cloud.SetSoldOut(ctx))
		c.Doproxy("rebalance", "web", "--no-wait")
		replaceLeader(c)
		awaitVariants(c, map[string]int{"large": 6, "small": 3, "far": 3})
		c.Doproxy("scale", "web=8", "--no-wait")
		replaceLeader(c)
		awaitVariants(c, map[string]int{"large": 4, "small": 2, "far": 2})
		if traffic := clients.Stop(); traffic.Failed > 0 || traffic.Answered == 0 {
			t.Errorf("clients noticed: %+v", traffic)
		}

		must(c.Cloud.SetNetwork(ctx, "ams3", dosim.Network{Unreachable: true}))
		awaitStatus(c, "all droplets in ams3 have been unreachable")
		replaceLeader(c)
		c.Await("the lost capacity is made up", func() error {
			if n := len(c.Droplets("web")); n <= 8 {
				return fmt.Errorf("there are %d", n)
			}
			return nil
		})
		time.Sleep(10 * time.Minute)
		clients = c.StartClients("web")
		must(c.Cloud.SetNetwork(ctx, "ams3", dosim.Network{}))
		replaceLeader(c)
		awaitStatus(c, "ams3 recovered at")
		time.Sleep(10 * time.Minute)
		for _, event := range []string{"region.outage", "region.back"} {
			if all := c.Doproxy("events", "--type", event); strings.Count(all, event) != 1 {
				t.Errorf("one outage has the events %s", all)
			}
		}
		if traffic := clients.Stop(); traffic.Failed > 0 || traffic.Answered == 0 {
			t.Errorf("clients noticed: %+v", traffic)
		}
	})
}

// TestMixedPoolFollowsItsLoad: while the large size is sold out, a pool whose load doubles gets twice as many small droplets as it would
// get large ones. When these can be had again, none is replaced. When the load has gone, the small ones go.
//
//test:tier full (slow)
func TestMixedPoolFollowsItsLoad(t *testing.T) {
	const pool = `name: web
min: 2
max: 20
template:
  image: debian-12-x64
  region: nyc3
  variants: [{name: large, size: s-4vcpu-8gb}, {name: small, size: s-2vcpu-4gb}]
backend: {port: 8080, health_path: /health}
autoscaling: {mode: on, requests_per_second: 10}
`
	ctx := context.Background() // that of t belongs to real time
	agenttest.Run(t, agenttest.Options{}, func(c *agenttest.Cluster) {
		c.SetLoad("web", 55, 0) // takes 7 vCPUs
		c.Doproxy("apply", "--at-once", "-f", writeFile(t, pool))
		awaitVariants(c, map[string]int{"large": 2})
		time.Sleep(10 * time.Minute)
		awaitVariants(c, map[string]int{"large": 2})

		if err := c.Cloud.SetSoldOut(ctx, dosim.SoldOut{Size: "s-4vcpu-8gb", Region: "nyc3"}); err != nil {
			t.Fatal(err)
		}
		c.SetLoad("web", 120, 0)
		c.Await("the pool has what it needs", func() error {
			if n := c.State().Pools.Get("web").Desired; n < 6 {
				return fmt.Errorf("it wants %d", n)
			}
			return nil
		})
		time.Sleep(15 * time.Minute)
		size := c.State().Pools.Get("web").Desired
		if size > 8 {
			t.Errorf("%d droplets, and six would do", size)
		}
		awaitVariants(c, map[string]int{"large": 2, "small": size - 2})
		if err := c.Cloud.SetSoldOut(ctx); err != nil {
			t.Fatal(err)
		}
		time.Sleep(15 * time.Minute)
		awaitVariants(c, map[string]int{"large": 2, "small": size - 2})
		c.SetLoad("web", 30, 0)
		c.Await("the small ones go", func() error {
			if n := len(c.Droplets("web")); n > 2 {
				return errors.New("they are there")
			}
			return nil
		})
		awaitVariants(c, map[string]int{"large": 2})
	})
}
