package agent_test

import (
	"testing"
	"time"

	"github.com/doproxy/doproxy/inventory/inventorytest"
	"github.com/doproxy/doproxy/test/agenttest"
)

//test:tier full (slow)
func TestRebuildResolvesIncidentsAndRollsOut(t *testing.T) {
	runOnCall(t, agenttest.Options{}, func(c *onCall) {
		c.Nodes[2].Crash()
		c.expectPages("incident.started outage/node/lb-3")
		uid := c.State().Meta.UID
		for _, n := range c.Nodes {
			n.Stop()
		}
		c.Store.Restore(inventorytest.NewMemory().Snapshot())
		for _, n := range c.Nodes {
			n.Start()
		}
		time.Sleep(time.Second)
		c.Doproxy("rebuild", "--from-cloud", "--uid", uid, "--yes")
		c.Doproxy("rollout", "restart", "web", "--timeout", "15m")
		time.Sleep(3 * time.Minute)
		c.expectPages("incident.resolved outage/node/lb-3")
	})
}
