package uplink_test

import (
	"testing"
	"time"

	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/test/agenttest"
)

// TestBlockedLeaderHandsOver: Cloudflare's page is no response of DigitalOcean.
//
//test:tier full (slow)
func TestBlockedLeaderHandsOver(t *testing.T) {
	agenttest.Run(t, agenttest.Options{ReservedIP: true}, func(c *agenttest.Cluster) {
		time.Sleep(time.Minute)
		blocked := c.Node(c.LeaderOnRecord())
		holder := c.Holder()

		blocked.BlockAPI(true)
		time.Sleep(time.Minute)
		successor := c.State().Leader
		if successor.Name == blocked.Name || successor.Name == "" {
			c.T().Fatalf("got the leader %q, want another than %s, which is blocked", successor.Name, blocked.Name)
		}

		time.Sleep(15 * time.Minute)
		if got := c.State().Leader; got != successor {
			c.T().Errorf("got the leader %+v, want still %+v", got, successor)
		}
		if got := c.Holder(); got != holder {
			c.T().Errorf("the reserved IP has left %s, want it to stay", holder.Name)
		}
	})
}

// TestLeaderStaysWhileAllAreBlocked: no node could do better, also while the block begins and ends.
//
//test:tier full (slow)
func TestLeaderStaysWhileAllAreBlocked(t *testing.T) {
	agenttest.Run(t, agenttest.Options{ReservedIP: true}, func(c *agenttest.Cluster) {
		time.Sleep(time.Minute)
		leader := c.State().Leader
		blockAll := func(isBlocked bool) {
			for _, n := range c.Nodes {
				n.BlockAPI(isBlocked)
			}
		}

		for _, length := range []time.Duration{12 * time.Minute, 3 * time.Second, 5 * time.Second, 7 * time.Second, time.Minute} {
			blockAll(true)
			time.Sleep(length)
			if got := c.State().Nodes.Get(leader.Name).Uplink.API; length >= time.Minute && got != inventory.APISilent {
				c.T().Errorf("after a block of %s: the leader reports the API as %q, want %q", length, got, inventory.APISilent)
			}
			blockAll(false)
			time.Sleep(length)
		}
		if got := c.State().Leader; got != leader {
			c.T().Errorf("got the leader %+v, want still %+v", got, leader)
		}
	})
}
