package autoscaler

import (
	"fmt"
	"testing"
	"time"

	"github.com/doproxy/doproxy/inventory"
)

// serve records droplets that have served since a time.
func (c *cluster) serve(since time.Time, ids ...int) {
	for _, id := range ids {
		name := fmt.Sprintf("web-%d", id)
		c.Put(c.Keys.Droplet("web", name), inventory.Droplet{Name: name, Pool: "web", Phase: inventory.Serving, ID: int64(id), Since: since})
	}
}

func (c *cluster) remove(ids ...int) {
	for _, id := range ids {
		c.Delete(c.Keys.Droplet("web", fmt.Sprintf("web-%d", id)))
	}
}

func TestSurgeIsNotLoad(t *testing.T) {
	for name, policy := range map[string]inventory.Autoscaling{
		"memory": {Metrics: byMemory},
		"step":   {RequestsPerSecond: 100, Steps: []inventory.ScalingStep{{Utilization: 0.3, Add: 1}}},
	} {
		t.Run(name, func(t *testing.T) {
			policy.Mode = inventory.AutoscalingAdvise
			runSized(t, 2, policy, func(c *cluster) {
				c.setMetric(inventory.MetricMemory, 50)
				c.setLoad(130)
				defer c.Lead("lb-1", c.Store.Connect(), c.controller)()
				time.Sleep(3 * time.Minute)
				want := c.last().Wanted

				c.serve(time.Now(), 3, 4)
				for range 60 { // a paused rollout outlasts the warm-up
					time.Sleep(10 * time.Second)
					if got := c.last(); got.Wanted != want {
						t.Errorf("recommends %d, want %d as before: %+v", got.Wanted, want, got)
						return
					}
				}
			})
		})
	}
}

func TestLoadSharedWithSurgeDoesNotScaleIn(t *testing.T) {
	runSized(t, 2, inventory.Autoscaling{Metrics: byCPU}, func(c *cluster) {
		c.setMetric(inventory.MetricCPU, 50)
		defer c.Lead("lb-1", c.Store.Connect(), c.controller)()
		time.Sleep(150 * time.Second)
		c.serve(time.Now(), 3, 4)
		c.setMetric(inventory.MetricCPU, 25)
		c.checkSizeStays(t, 2, 15*time.Minute)
	})
}

// reportedCPU is the five-minute mean, one minute late, of a droplet that uses 100% until it has served for 70 s, and then usual.
func reportedCPU(served time.Duration, usual float64) float64 {
	share := min(1, max(0, (served-130*time.Second).Minutes()/5))
	return share*usual + (1-share)*100
}

func TestStartUpIsNotLoad(t *testing.T) {
	for name, test := range map[string]struct {
		cpu          float64
		min          int
		hasNewLeader bool
	}{
		"idle": {1, 2, false}, "busy": {55, 1, false}, "busy with a new leader": {55, 1, true},
	} {
		t.Run(name, func(t *testing.T) {
			runSized(t, 2, inventory.Autoscaling{Metrics: byCPU}, func(c *cluster) {
				c.setPool(func(p *inventory.Pool) { p.Min = test.min })
				c.setMetric("cpu 1", test.cpu)
				c.setMetric("cpu 2", test.cpu)
				c.setMetric(inventory.MetricCPU, 100)
				resign := c.Lead("lb-1", c.Store.Connect(), c.controller)
				defer func() { resign() }()
				time.Sleep(150 * time.Second)

				deployed := time.Now()
				c.serve(deployed, 3, 4)
				c.checkSizeStays(t, 2, time.Minute)
				c.remove(1, 2)
				if test.hasNewLeader {
					resign()
					resign = c.Lead("lb-2", c.Store.Connect(), c.controller)
				}
				for time.Since(deployed) < 10*time.Minute && !t.Failed() {
					c.setMetric(inventory.MetricCPU, reportedCPU(time.Since(deployed), test.cpu))
					c.checkSizeStays(t, 2, time.Second)
				}
			})
		})
	}
}

func TestOverloadedNewDropletsScaleOut(t *testing.T) {
	runSized(t, 2, inventory.Autoscaling{Metrics: byCPU}, func(c *cluster) {
		c.serve(time.Now(), 1, 2)
		c.setMetric(inventory.MetricCPU, 97)
		time.Sleep(time.Second)
		defer c.Lead("lb-1", c.Store.Connect(), c.controller)()
		c.checkSizeStays(t, 2, 170*time.Second)
		c.Until(80*time.Second, "more droplets", func() bool { return c.pool().Desired > 2 })
	})
}

func TestRequestsScaleOutDuringWarmUp(t *testing.T) {
	runSized(t, 2, inventory.Autoscaling{RequestsPerSecond: 100, Metrics: byCPU}, func(c *cluster) {
		c.serve(time.Now(), 1, 2)
		c.setLoad(600)
		defer c.Lead("lb-1", c.Store.Connect(), c.controller)()
		c.Until(15*time.Second, "more droplets", func() bool { return c.pool().Desired > 2 })
	})
}

func TestConstantReplacementsDoNotStopScaleIn(t *testing.T) {
	runSized(t, 8, inventory.Autoscaling{Metrics: byCPU}, func(c *cluster) {
		c.setMetric(inventory.MetricCPU, 60)
		defer c.Lead("lb-1", c.Store.Connect(), c.controller)()
		time.Sleep(150 * time.Second)
		c.setMetric(inventory.MetricCPU, 5)
		for range 5 {
			c.serve(time.Now(), 8)
			time.Sleep(time.Minute)
		}
		if got := c.pool().Desired; got >= 8 {
			t.Errorf("the size is %d, want less than 8: %+v", got, c.last())
		}
	})
}

func TestRolloutWithoutSurgeKeepsTheSize(t *testing.T) {
	runSized(t, 4, inventory.Autoscaling{Metrics: byMemory}, func(c *cluster) {
		c.setMetric(inventory.MetricMemory, 55)
		defer c.Lead("lb-1", c.Store.Connect(), c.controller)()
		time.Sleep(150 * time.Second)

		c.Put(c.Keys.Rollout("web"), inventory.Rollout{Pool: "web", Generation: 2, Stable: 1, Phase: inventory.RolloutProgressing})
		c.remove(1, 2)
		c.checkSizeStays(t, 4, 3*time.Minute)
		c.serve(time.Now(), 5, 6)
		c.checkSizeStays(t, 4, 6*time.Minute)
	})
}
