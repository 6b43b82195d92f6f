package agent_test

import (
	"errors"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/test/agenttest"
)

// TestRolloutContinuesAfterOneFailedBoot checks that the surge is not filled with droplets of the stable template, which are outdated.
//
//test:tier full (slow)
func TestRolloutContinuesAfterOneFailedBoot(t *testing.T) {
	agenttest.Run(t, agenttest.Options{Nodes: 1}, func(c *agenttest.Cluster) {
		c.Doproxy("scale", "web=4")
		c.Doproxy("apply", "--no-wait", "-f", writeFile(t,
			"{name: web, template: {region: nyc3, size: s-1vcpu-1gb, image: ubuntu-24-04-x64}, backend: {port: 8080, health_path: /health}}"))
		time.Sleep(10 * time.Second) // the first new droplet exists
		if err := c.Cloud.NextCreates(c.Context(), 1, dosim.Behaviour{NoApp: true}); err != nil {
			t.Fatal(err)
		}
		c.Await("the rollout is complete", func() error {
			if c.State().Rollouts.Get("web").Phase != inventory.RolloutComplete {
				return errors.New("it is not")
			}
			return nil
		})
		if bought := c.State().Pools.Get("web").NextOrdinal; bought != 9 {
			t.Errorf("%d droplets were bought, want 4 old ones, 4 new ones and the one that failed", bought)
		}
	})
}
