package agent_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/scalein"
	"github.com/doproxy/doproxy/test/agenttest"
)

// TestFlappingPool: a pool that is scaled out and in again and again hardly has droplets created.
//
//test:tier full (slow)
func TestFlappingPool(t *testing.T) {
	agenttest.Run(t, agenttest.Options{}, func(c *agenttest.Cluster) {
		c.Doproxy("create", "-n", "4")
		c.AwaitServing("web", 4)
		time.Sleep(5 * time.Minute)
		clients, before := c.StartClients("web"), c.State().Pools.Get("web").NextOrdinal
		for begun := time.Now(); time.Since(begun) < time.Minute; {
			c.Doproxy("scale", "web=5", "--no-wait")
			time.Sleep(125 * time.Millisecond)
			c.Doproxy("scale", "web=4", "--no-wait")
			time.Sleep(125 * time.Millisecond)
		}
		if created := c.State().Pools.Get("web").NextOrdinal - before; created > 5 {
			t.Errorf("%d droplets were created in a minute", created)
		}
		c.AwaitServing("web", 4)
		if traffic := clients.Stop(); traffic.Failed > 0 || traffic.Answered == 0 {
			t.Errorf("clients noticed: %+v", traffic)
		}
	})
}

// TestLastDropletLeaves: when the autoscaler wants no droplet any more, the scale-in guards of the
// leader and of the nodes let the last one go, and an empty pool is no fault.
func TestLastDropletLeaves(t *testing.T) {
	agenttest.Run(t, agenttest.Options{}, func(c *agenttest.Cluster) {
		c.Doproxy("create", "-n", "1")
		c.AwaitServing("web", 1)
		setDesired := func(desired int) {
			c.ChangePool("web", func(pool *inventory.Pool, droplets []*inventory.Droplet) {
				pool.Desired, pool.DesiredBy = desired, inventory.DesiredByAutoscaler
				scalein.Allow(pool, droplets)
			})
		}

		setDesired(0)
		c.AwaitServing("web", 0)
		c.Await("the droplet's record is deleted", func() error {
			if c.State().Droplets.Len() > 0 {
				return errors.New("it is there")
			}
			return nil
		})
		if conditions := c.Conditions(); len(conditions) > 0 {
			t.Errorf("conditions of an empty pool: %+v", conditions)
		}
		if status := c.Doproxy("status"); !strings.Contains(status, "pool: web (wanted: 0, serving: 0, starting: 0, leaving: 0, min: 0") {
			t.Errorf("the status of an empty pool:\n%s", status)
		}

		setDesired(1)
		c.AwaitServing("web", 1)
	})
}
