package autoscaler

import (
	"cmp"
	"testing"
	"time"

	"github.com/doproxy/doproxy/inventory"
)

var (
	byCPU    = []inventory.ScalingMetric{{Type: inventory.MetricCPU, Target: 80}}
	byMemory = []inventory.ScalingMetric{{Type: inventory.MetricMemory, Target: 80}}
	byQuery  = []inventory.ScalingMetric{{Type: inventory.MetricPrometheus, Target: 10, URL: "http://prometheus:9090", Query: "jobs"}}
)

// runSized runs a test with a pool of long-serving droplets that has only the policy's metrics, min 0 and a window of one minute.
func runSized(t *testing.T, size int, policy inventory.Autoscaling, test func(c *cluster)) {
	t.Helper()
	policy.Mode = cmp.Or(policy.Mode, inventory.AutoscalingOn)
	policy.StabilizationWindow = inventory.Duration(time.Minute)
	run(t, on, func(c *cluster) {
		c.setPool(func(p *inventory.Pool) { p.Min, p.Desired, p.Autoscaling = 0, size, &policy })
		for i := range size {
			c.serve(time.Now().Add(-time.Hour), i+1)
		}
		time.Sleep(time.Second)
		test(c)
	})
}

// runOnDemand is runSized with a leader and an idle timeout of one minute. Droplets use 1% CPU and 50% memory, and queries return 0.
func runOnDemand(t *testing.T, size int, policy inventory.Autoscaling, test func(c *cluster)) {
	t.Helper()
	policy.IdleTimeout = inventory.Duration(time.Minute)
	runSized(t, size, policy, func(c *cluster) {
		c.setMetric(inventory.MetricCPU, 1)
		c.setMetric(inventory.MetricMemory, 50)
		c.setMetric(inventory.MetricPrometheus, 0)
		defer c.Lead("lb-1", c.Store.Connect(), c.controller)()
		test(c)
	})
}

// checkSizeStays fails the test if the desired size differs from want at any second of a period.
func (c *cluster) checkSizeStays(t *testing.T, want int, period time.Duration) {
	t.Helper()
	for range period / time.Second {
		time.Sleep(time.Second)
		if got := c.pool().Desired; got != want {
			t.Errorf("the size is %d, want %d: %+v", got, want, c.last())
			return
		}
	}
}

func TestRequestsStartAndKeepAPool(t *testing.T) {
	for name, policy := range map[string]inventory.Autoscaling{
		"cpu": {Metrics: byCPU}, "prometheus": {Metrics: byQuery}, "concurrency": {Concurrency: 10}, "no metric": {},
	} {
		t.Run(name, func(t *testing.T) {
			runOnDemand(t, 0, policy, func(c *cluster) {
				c.checkSizeStays(t, 0, 2*time.Minute)
				c.update(func(nodes map[string]*balancer) { nodes["lb-1"].perSecond, nodes["lb-1"].failing = 2, 1 })
				c.Until(4*time.Second, "started", func() bool { return c.pool().Desired == 1 })
				c.checkSizeStays(t, 1, 90*time.Second)
				if got := c.Report().Conditions; len(got) > 0 {
					t.Errorf("conditions while the droplet boots: %+v, want none", got)
				}

				c.serve(time.Now(), 1)
				c.checkSizeStays(t, 1, 3*time.Minute)
				c.setLoad(0)
				c.Until(80*time.Second, "asleep", func() bool { return c.pool().Desired == 0 })
			})
		})
	}
}

func TestRequestStartsAPoolWhoseQueryFails(t *testing.T) {
	runOnDemand(t, 0, inventory.Autoscaling{Metrics: byQuery}, func(c *cluster) {
		c.forgetMetrics()
		c.checkSizeStays(t, 0, time.Minute)
		c.setLoad(2)
		c.Until(4*time.Second, "started", func() bool { return c.pool().Desired == 1 })
	})
}

func TestOpenRequestKeepsAPoolAwake(t *testing.T) {
	runOnDemand(t, 1, inventory.Autoscaling{RequestsPerSecond: 100}, func(c *cluster) {
		c.update(func(nodes map[string]*balancer) { nodes["lb-2"].sample.InFlight = 1 })
		c.checkSizeStays(t, 1, 5*time.Minute)
		c.update(func(nodes map[string]*balancer) { nodes["lb-2"].sample.InFlight = 0 })
		c.checkSizeStays(t, 1, 50*time.Second)
		c.Until(30*time.Second, "asleep", func() bool { return c.pool().Desired == 0 })
	})
}

func TestDropletMetricsDoNotKeepAPoolAwake(t *testing.T) {
	for _, metrics := range [][]inventory.ScalingMetric{byCPU, byMemory} {
		t.Run(metrics[0].Type, func(t *testing.T) {
			runOnDemand(t, 1, inventory.Autoscaling{RequestsPerSecond: 100, Metrics: metrics}, func(c *cluster) {
				c.Until(80*time.Second, "asleep", func() bool { return c.pool().Desired == 0 })
				c.checkSizeStays(t, 0, 5*time.Minute)
			})
		})
	}
}

func TestPoolThatMayHaveWorkStaysAwake(t *testing.T) {
	stopSamples := func(c *cluster) { c.update(func(nodes map[string]*balancer) { nodes["lb-2"].isStuck = true }) }
	for name, test := range map[string]struct {
		metrics []inventory.ScalingMetric
		prepare func(*cluster)
	}{
		"missing samples":            {byCPU, stopSamples},
		"missing samples, no metric": {nil, stopSamples},
		"query above zero":           {byQuery, func(c *cluster) { c.setMetric(inventory.MetricPrometheus, 1) }},
		"new worker that uses CPU": {byCPU, func(c *cluster) {
			c.setPool(func(p *inventory.Pool) { p.Worker = true })
			c.serve(time.Now(), 1)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			runOnDemand(t, 1, inventory.Autoscaling{Metrics: test.metrics}, func(c *cluster) {
				test.prepare(c)
				c.checkSizeStays(t, 1, 10*time.Minute)
			})
		})
	}
}

func TestRequestLeavesAPoolWithOnlySchedulesAtZero(t *testing.T) {
	runSized(t, 0, inventory.Autoscaling{}, func(c *cluster) {
		defer c.Lead("lb-1", c.Store.Connect(), c.controller)()
		c.setLoad(2)
		c.checkSizeStays(t, 0, time.Minute)
	})
}
