package agent_test

import (
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/test/agenttest"
)

// TestScaleInGuard: a pool that suddenly wants almost nothing, by no request, keeps what it has until an operator confirms, whoever
// leads. What a request asks for goes at once.
//
//test:tier full (slow)
func TestScaleInGuard(t *testing.T) {
	agenttest.Run(t, agenttest.Options{}, func(c *agenttest.Cluster) {
		c.Doproxy("scale", "web=6")
		clients := c.StartClients("web")
		c.ChangePool("web", func(pool *inventory.Pool, _ []*inventory.Droplet) { pool.Desired = 1 })
		awaitStatus(c, "doproxy confirm web")
		former := c.Leader()
		former.Crash()
		c.Leader()
		time.Sleep(10 * time.Minute)
		former.Start()
		awaitStatus(c, "doproxy confirm web")
		c.AwaitServing("web", 6)
		if _, errs, exit := c.Try("confirm", "web"); exit == 0 || !strings.Contains(errs, "--yes") {
			t.Errorf("confirm without a terminal and --yes: exit code %d\n%s", exit, errs)
		}
		c.Doproxy("confirm", "web", "--yes")
		c.AwaitServing("web", 1)
		c.Doproxy("scale", "web=6")
		c.Doproxy("scale", "web=1")
		c.AwaitServing("web", 1)
		if traffic := clients.Stop(); traffic.Failed > 0 || traffic.Answered == 0 {
			t.Errorf("clients noticed: %+v", traffic)
		}
	})
}
