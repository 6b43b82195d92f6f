package agent_test

import (
	"slices"
	"testing"
	"time"

	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/test/agenttest"
)

// TestDryRunCostAfterDeploy: the droplets that an earlier change removes or adds are no part of the next change's cost.
func TestDryRunCostAfterDeploy(t *testing.T) {
	runDeployTest(t, agenttest.Options{}, func(d deployTest) {
		d.Doproxy("apply", "-f", d.sizedFile("min: 3"))
		d.Doproxy("deploy", "web", "shop:v2", "--no-wait")
		isLeaving := func(droplet *inventory.Droplet) bool { return droplet.Phase.Leaving() }
		for deadline := time.Now().Add(time.Hour); !slices.ContainsFunc(d.State().PoolDroplets("web"), isLeaving); {
			if time.Now().After(deadline) {
				t.Fatal("no droplet is leaving")
			}
			time.Sleep(100 * time.Millisecond)
		}

		d.expect(0, "an hour, unchanged", "apply", "--dry-run", "-f", d.sizedFile("min: 3\nmax: 7"))
		d.expect(0, "(+$0.0089,", "scale", "web=4", "--dry-run")

		d.Doproxy("rollout", "status", "web", "--watch")
		d.expect(0, "an hour, unchanged", "apply", "--dry-run", "-f", d.sizedFile("min: 3\nmax: 7"))
		d.expect(0, "an hour, unchanged", "apply", "--dry-run", "-f", d.file("shop:v3"))
		d.expect(0, "(+$0.0089,", "apply", "--dry-run", "-f", d.sizedFile("min: 4"))
	})
}
