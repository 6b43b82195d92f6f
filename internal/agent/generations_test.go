package agent_test

import (
	"fmt"
	"testing"

	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/test/agenttest"
)

// TestSamplesOfGenerations: while a pool's canary is judged, each node reports what its HAProxy has counted for the
// droplets of each generation, though the pool's size does not follow its load.
func TestSamplesOfGenerations(t *testing.T) {
	agenttest.Run(t, agenttest.Options{}, func(c *agenttest.Cluster) {
		c.Doproxy("create", "-n", "3")
		c.AwaitServing("web", 3)
		c.Doproxy("pause", "web") // so that the leader leaves the canary alone
		keys := inventory.KeysOf("test")
		commit := func(txn inventory.Txn) {
			t.Helper()
			if _, err := c.Store.Commit(t.Context(), txn); err != nil {
				t.Fatal(err)
			}
		}
		canary := *c.State().SortedDroplets()[0]
		canary.Generation = 1
		rollout := &inventory.Rollout{Pool: "web", Generation: 1, Phase: inventory.RolloutCanary}
		var begin inventory.Txn
		begin.Add(inventory.Put(keys, &canary))
		begin.Add(inventory.Put(keys, rollout))
		commit(begin)

		clients := c.StartClients("web")
		c.Await("every node has counted both generations", func() error {
			for _, n := range c.Nodes {
				samples := c.State().Samples.Get(n.Name)
				if samples == nil {
					return fmt.Errorf("%s has no samples", n.Name)
				}
				web := samples.Pools["web"].Generations
				if len(web) != 2 || web[1].Requests < 20 || web[0].Requests < 3*web[1].Requests/2 || web[1].ResponseTimes.Count() == 0 {
					return fmt.Errorf("%s: %+v", n.Name, web)
				}
			}
			return nil
		})
		clients.Stop()

		rollout = c.State().Rollouts.Get("web")
		progressing := *rollout
		progressing.Phase = inventory.RolloutProgressing
		var end inventory.Txn
		end.Add(inventory.Put(keys, &progressing))
		commit(end)
		c.Await("nobody has samples after the canary", func() error {
			if n := c.State().Samples.Len(); n > 0 {
				return fmt.Errorf("%d nodes have", n)
			}
			return nil
		})
	})
}
