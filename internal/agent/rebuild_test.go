package agent_test

import (
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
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

// TestRebuildDistrustsEmptyList: the droplets are down, so no node holds their servers, and only the saved inventory knows them.
//
//test:tier full (slow)
func TestRebuildDistrustsEmptyList(t *testing.T) {
	agenttest.Run(t, agenttest.Options{Nodes: 1}, func(c *agenttest.Cluster) {
		if err := c.Cloud.SetBehaviour(c.Context(), dosim.Selector{}, dosim.Behaviour{NoApp: true}); err != nil {
			t.Fatal(err)
		}
		c.Doproxy("scale", "web=2", "--no-wait")
		time.Sleep(2 * time.Minute)
		want, uid := len(c.ExistingDroplets()), c.State().Meta.UID

		c.Nodes[0].Stop()
		c.Store.Restore(inventorytest.NewMemory().Snapshot())
		emptyList := map[string]any{"droplets": []any{}, "meta.total": 0}
		if _, err := c.Cloud.SetFault(c.Context(), dosim.Fault{Method: "GET", Path: "/v2/droplets", Kind: dosim.FaultEdit, Set: emptyList}); err != nil {
			t.Fatal(err)
		}
		c.Nodes[0].Start()
		time.Sleep(time.Second)
		t.Log(c.Try("rebuild", "--from-cloud", "--uid", uid, "--yes", "--timeout", "3m"))

		time.Sleep(2 * time.Minute)
		if c.State().Meta.Rebuilt.IsZero() {
			t.Fatal("the inventory was not rebuilt")
		}
		if got := len(c.ExistingDroplets()); got != want {
			t.Errorf("got %d droplets, want %d", got, want)
		}
	})
}
