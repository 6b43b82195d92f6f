package agent_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/test/agenttest"
)

// TestClusterMetrics: every node tells which conditions stand in the whole cluster, what of the limits is used, and what pools cost.
func TestClusterMetrics(t *testing.T) {
	agenttest.Run(t, agenttest.Options{}, func(c *agenttest.Cluster) {
		c.Doproxy("create", "-n", "2")
		c.AwaitServing("web", 2)
		await := func(n *agenttest.Node, lines ...string) {
			t.Helper()
			c.Await(n.Name+" has the metrics", func() error {
				metrics := n.Metrics()
				for _, line := range lines {
					if !strings.Contains(metrics, "\n"+line+"\n") {
						time.Sleep(10 * time.Second)
						return fmt.Errorf("no %s in\n%s", line, metrics)
					}
				}
				return nil
			})
		}
		for _, n := range c.Nodes {
			await(n,
				`doproxy_limit{limit="droplets",pool=""} 50`, `doproxy_limit_used{limit="droplets",pool=""} 2`,
				`doproxy_limit{limit="max",pool="web"} 50`, `doproxy_limit_used{limit="max",pool="web"} 2`,
				`doproxy_limit_used{limit="creates_hourly",pool=""} 2`, `doproxy_limit{limit="api_calls_minute",pool=""} 250`,
				`doproxy_pool_healthy{pool="web"} 2`, `doproxy_pool_cost_hourly_dollars{pool="web"} 0.01786`,
			)
		}
		await(c.Leader(), `doproxy_digitalocean_request_duration_seconds_count{method="POST",resource="droplets",status="202"} 1`)

		c.Doproxy("pause", "pools/web")
		c.Nodes[0].Crash()
		for _, n := range c.Nodes[1:] {
			await(n, `doproxy_conditions{node="",pool="web",type="pool.paused"} 1`, `doproxy_conditions{node="lb-1",pool="",type="node.silent"} 1`)
		}
		c.Nodes[1].Store.Partition()
		await(c.Nodes[1], `doproxy_conditions{node="",pool="",type="store.unreachable"} 1`)
		if metrics := c.Nodes[1].Metrics(); strings.Contains(metrics, "pool.paused") {
			t.Errorf("a node out of touch with the store reports what may have ended:\n%s", metrics)
		}
	})
}
