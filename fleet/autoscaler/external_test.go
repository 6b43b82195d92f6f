package autoscaler

import (
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/fleet/autoscale"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
)

// The result of a query counts like the requests. While it cannot be read, its last value stays and no droplet is
// removed.
//
//test:race
func TestQueryCounts(t *testing.T) {
	policy := on
	policy.Metrics = []inventory.ScalingMetric{{Type: inventory.MetricPrometheus, Target: 10, URL: "http://prometheus:9090", Query: "sum(jobs)"}}
	run(t, policy, func(c *cluster) {
		c.setLoad(100)
		c.setMetric(inventory.MetricPrometheus, 42)
		defer c.Lead("lb-1", c.Store.Connect(), c.controller)()
		time.Sleep(10 * time.Minute)
		if n := c.pool().Desired; n != 6 {
			t.Fatalf("%d droplets for 42 jobs", n)
		}
		c.setMetric(inventory.MetricPrometheus, 126)
		c.Until(time.Minute, "more droplets", func() bool { return c.pool().Desired >= 16 })
		high := c.pool().Desired
		c.forgetMetrics()
		time.Sleep(20 * time.Minute)
		if last := c.last(); c.pool().Desired != high || last.Blocked != autoscale.BlockedMissingMetric || last.Load < 12 {
			t.Errorf("%d droplets: %+v", c.pool().Desired, last)
		}
		if got := c.condition(condition.AutoscalerMissingMetric); !strings.Contains(got, "prometheus") {
			t.Errorf("the condition is %q", got)
		}
		c.setMetric(inventory.MetricPrometheus, 42)
		c.Until(20*time.Minute, "as many as before", func() bool { return c.pool().Desired == 6 })
	})
}

// What DigitalOcean reports of single droplets stands for all that serve.
func TestDropletMetricCounts(t *testing.T) {
	policy := on
	policy.Metrics = []inventory.ScalingMetric{{Type: inventory.MetricCPU, Target: 80}}
	run(t, policy, func(c *cluster) {
		for i := range 6 {
			name := fmt.Sprintf("web-%d", i)
			c.Put(c.Keys.Droplet("web", name), inventory.Droplet{Name: name, Pool: "web", Phase: inventory.Serving, ID: int64(i + 1)})
		}
		c.setMetric(inventory.MetricCPU, 60)
		defer c.Lead("lb-1", c.Store.Connect(), c.controller)()
		time.Sleep(3 * time.Minute)
		if last := c.last(); len(last.Loads) != 2 || math.Abs(last.Loads[1].Load-4.5) > 1e-9 || last.Loads[1].Value != 60 {
			t.Errorf("six droplets at 60 %% of 80 %%: %+v", last)
		}
		c.setMetric(inventory.MetricCPU, 95)
		c.Until(3*time.Minute, "more droplets", func() bool { return c.pool().Desired >= 9 })
	})
}
