package agent_test

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/test/agenttest"
)

// TestClusterLife creates droplets, loses the leader while it creates more, and removes
// most of them. Clients notice nothing.
func TestClusterLife(t *testing.T) {
	agenttest.Run(t, agenttest.Options{}, func(c *agenttest.Cluster) {
		c.Doproxy("create", "-n", "3")
		c.AwaitServing("web", 3)
		clients := c.StartClients("web")

		c.Doproxy("scale", "web=6", "--no-wait")
		crashed := c.Leader()
		crashed.Crash()
		c.AwaitServing("web", 6)
		if next := c.Leader(); next == crashed {
			t.Errorf("%s leads, and it does not run", next.Name)
		}

		crashed.Start()
		c.Doproxy("scale", "web=2")
		c.AwaitServing("web", 2)
		if traffic := clients.Stop(); traffic.Failed > 0 || traffic.Answered == 0 {
			t.Errorf("clients noticed: %+v", traffic)
		}
	})
}

// TestOlderCluster: one that began before hashes had a key gets one from the first agent that starts, and keeps it.
func TestOlderCluster(t *testing.T) {
	agenttest.Run(t, agenttest.Options{}, func(c *agenttest.Cluster) {
		uid := c.State().Meta.UID
		c.PutRecord("meta", `{"uid":"`+uid+`","schema":1,"of_a_later_version":true}`)
		var keys []string
		for range 2 {
			agent := c.Leader()
			agent.Stop()
			agent.Start()
			c.Await("the cluster has a key for hashes", func() error {
				if c.State().Meta.HashKey == "" {
					return errors.New("it has none")
				}
				return nil
			})
			time.Sleep(time.Minute)
			keys = append(keys, c.State().Meta.HashKey)
		}
		if record := c.Doproxy("store", "get", "meta"); keys[0] != keys[1] || c.State().Meta.UID != uid || !strings.Contains(record, "of_a_later_version") {
			t.Errorf("the keys are %q, the record is %s", keys, record)
		}
	})
}

// TestLoadBalancerDies: the reserved IP leaves a load balancer that is gone within
// seconds, and does not go back when it returns.
func TestLoadBalancerDies(t *testing.T) {
	agenttest.Run(t, agenttest.Options{ReservedIP: true}, func(c *agenttest.Cluster) {
		c.Doproxy("create", "-n", "2")
		c.AwaitServing("web", 2)
		clients := c.StartClients("web")

		dead := c.Holder()
		dead.PowerOff()
		time.Sleep(time.Minute)
		heir := c.Holder()
		dead.PowerOn()
		time.Sleep(5 * time.Minute)
		if now := c.Holder(); heir == dead || now != heir {
			t.Errorf("the reserved IP went from %s to %s, and then to %s", dead.Name, heir.Name, now.Name)
		}
		if traffic := clients.Stop(); traffic.Outage > 5*time.Second {
			t.Errorf("clients were without an answer for long: %+v", traffic)
		}
	})
}

// TestWipedRecords: records that vanish from the store take no server away and no droplet.
// The leader finds the droplets again, and the scale-in guards of the nodes hold them as
// long as it takes.
func TestWipedRecords(t *testing.T) {
	agenttest.Run(t, agenttest.Options{}, func(c *agenttest.Cluster) {
		c.Doproxy("create", "-n", "4")
		c.AwaitServing("web", 4)
		before, clients := c.Droplets("web"), c.StartClients("web")

		isHeld := func(c inventory.Condition) bool { return c.Type == condition.NodeHeld }
		c.DeleteRecords("droplets/")
		c.Await("the nodes hold their servers", func() error {
			if !slices.ContainsFunc(c.Conditions(), isHeld) {
				return errors.New("none is held")
			}
			return nil
		})
		time.Sleep(10 * time.Minute)
		if held := c.Conditions(); len(held) > 0 {
			t.Errorf("what stands after the droplets were found again: %+v", held)
		}
		c.AwaitServing("web", 4)
		if after := c.Droplets("web"); !slices.Equal(after, before) {
			t.Errorf("droplets %q, before %q", after, before)
		}
		if traffic := clients.Stop(); traffic.Failed > 0 || traffic.Answered == 0 {
			t.Errorf("clients noticed: %+v", traffic)
		}
	})
}
