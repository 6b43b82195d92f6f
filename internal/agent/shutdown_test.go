package agent_test

import (
	"testing"
	"time"

	"github.com/doproxy/doproxy/test/agenttest"
)

// TestShutdownHandsOver: a load balancer that is shut down in order, the leader as well, has given its address away before its
// HAProxy ends. An agent that only restarts keeps it.
func TestShutdownHandsOver(t *testing.T) {
	agenttest.Run(t, agenttest.Options{ReservedIP: true}, func(c *agenttest.Cluster) {
		time.Sleep(time.Minute)
		for range c.Nodes {
			holder := c.Holder()
			if holder == nil {
				t.Fatal("no node holds the address")
			}
			holder.Stop()
			if now := c.Holder(); now != holder {
				t.Fatalf("a restart moves the address to %s", now.Name)
			}
			holder.Start()
			time.Sleep(time.Minute)
			holder.ShutDown()
			if now := c.Holder(); now == holder {
				t.Errorf("%s has ended and still holds the address", holder.Name)
			}
			holder.PowerOn()
			time.Sleep(time.Minute)
		}
	})
}
