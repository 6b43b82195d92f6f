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

// runMixed runs a test with a pool of two large and four small droplets, which have twelve vCPUs together.
func runMixed(t *testing.T, autoscaling inventory.Autoscaling, test func(c *cluster)) {
	t.Helper()
	run(t, autoscaling, func(c *cluster) {
		c.setPool(func(p *inventory.Pool) {
			p.Template.Variants = []inventory.Variant{{Name: "large", Size: "big"}, {Name: "small", Size: "small"}}
		})
		var hashes []string
		c.Until(time.Minute, "variants", func() bool { hashes = c.pool().Template.Hashes(); return len(hashes) == 2 })
		for i := range 6 {
			d := inventory.Droplet{
				Pool: "web", Name: fmt.Sprintf("web-%d", i), ID: int64(i + 1), Phase: inventory.Serving, Size: "big", TemplateHash: hashes[0], Capacity: 4,
			}
			if i >= 2 {
				d.Size, d.TemplateHash, d.Capacity = "small", hashes[1], 1
			}
			c.Put(c.Keys.Droplet("web", d.Name), d)
		}
		test(c)
	})
}

var sizes = inventory.Sizes{
	Prices: map[string]inventory.MicroDollars{"big": 40, "small": 10}, VCPUs: map[string]int{"big": 4, "small": 1},
}

// The size follows from what the next droplets have: few of the large ones, and more if these are sold out.
func TestPoolWithVariantsFollowsItsLoad(t *testing.T) {
	runMixed(t, on, func(c *cluster) {
		c.Put(c.Keys.Report(), inventory.Report{Sizes: sizes})
		c.setLoad(900) // takes 11.5 vCPUs
		defer c.Lead("lb-1", c.Store.Connect(), c.controller)()
		time.Sleep(10 * time.Minute)
		if last := c.last(); c.pool().Desired != 6 || last.Unit != inventory.UnitVCPU || last.Capacity != 12 || last.Next.Variant != "large" {
			t.Fatalf("%d droplets under a load that fits: %+v", c.pool().Desired, last)
		}
		c.setLoad(2000) // takes 25.6, or 32 at once
		c.Until(time.Minute, "more droplets", func() bool { return c.pool().Desired >= 10 })
		time.Sleep(2 * time.Minute)
		if n := c.pool().Desired; n > 13 {
			t.Errorf("%d droplets, of which the last have four vCPUs", n)
		}
		message := c.Events(condition.PoolAutoscaled)[0].Message
		for _, part := range []string{"requests/s ÷ (100 × 0.78)", "vCPUs, and the pool has 12", "the next droplet uses variant large, by priority"} {
			if !strings.Contains(message, part) {
				t.Errorf("%q lacks %q", message, part)
			}
		}
		c.setPool(func(p *inventory.Pool) {
			p.RefusedVariants = []inventory.RefusedVariant{{
				Variant: "large", TemplateHash: p.Template.Hashes()[0], Since: time.Now(), RetryAt: time.Now().Add(time.Hour), Failures: 1, Reason: "sold out",
			}}
		})
		c.Until(time.Minute, "small ones in place of the large", func() bool { return c.pool().Desired >= 6+14 })
	})
}

// What a size has is not guessed: until the cloud has listed its sizes, the pool stays as it is.
func TestCapacityIsNotKnown(t *testing.T) {
	runMixed(t, on, func(c *cluster) {
		c.setLoad(2000)
		defer c.Lead("lb-1", c.Store.Connect(), c.controller)()
		time.Sleep(10 * time.Minute)
		if last := c.last(); c.pool().Desired != 6 || last.Reason != autoscale.ReasonNoLoad || !strings.Contains(last.Loads[0].Error, "vCPU counts") {
			t.Errorf("%d droplets: %+v", c.pool().Desired, last)
		}
		c.Put(c.Keys.Report(), inventory.Report{Sizes: sizes})
		c.Until(time.Minute, "more droplets", func() bool { return c.pool().Desired >= 10 })
	})
}

// The limit of cost counts the variants that would be created.
func TestCostOfVariantsLimits(t *testing.T) {
	runMixed(t, on, func(c *cluster) {
		c.Put(c.Keys.Settings(), inventory.Settings{Limits: inventory.Limits{CostHourly: 95}})
		c.Put(c.Keys.Report(), inventory.Report{Sizes: sizes}) // nobody reports what is used
		c.setLoad(4000)
		defer c.Lead("lb-1", c.Store.Connect(), c.controller)()
		c.Until(time.Minute, "two large ones and a small one more", func() bool { return c.pool().Desired == 9 })
		c.Until(time.Minute, "the limit", func() bool {
			return strings.Contains(c.condition(condition.AutoscalerLimited), "limited to 9: cost_hourly")
		})
	})
}

// Two large droplets at 20 % and four small ones at 80 % are used by 40 %, not by 60 %.
func TestDropletMetricWeighsByCapacity(t *testing.T) {
	policy := inventory.Autoscaling{Metrics: []inventory.ScalingMetric{
		{Type: inventory.MetricCPU, Target: 80}, {Type: inventory.MetricLoad, Target: 1},
	}}
	runMixed(t, policy, func(c *cluster) {
		c.Put(c.Keys.Report(), inventory.Report{Sizes: sizes})
		c.Delete(c.Keys.Droplet("web", "web-5")) // no more than five are read at once
		for id, cpu := range map[int]float64{1: 20, 2: 20, 3: 80, 4: 80, 5: 80} {
			c.setMetric(fmt.Sprintf("cpu %d", id), cpu)
			c.setMetric(fmt.Sprintf("load %d", id), cpu/100*map[bool]float64{true: 4, false: 1}[id <= 2])
		}
		defer c.Lead("lb-1", c.Store.Connect(), c.controller)()
		time.Sleep(3 * time.Minute)
		last := c.last()
		used := 0.2*8 + 0.8*3 // vCPUs
		if len(last.Loads) != 3 || math.Abs(last.Loads[1].Load-used/0.8) > 1e-9 || math.Abs(last.Loads[2].Load-used) > 1e-9 {
			t.Errorf("%+v, want %v vCPUs used", last.Loads, used)
		}
	})
}

// TestCapacityInOutage: what a unit of capacity carries is learnt from the droplets that get requests. While a region cannot be reached
// those there get none, and once it is back they do again, before the pool relies on them.
func TestCapacityInOutage(t *testing.T) {
	began := time.Date(1999, 12, 31, 0, 0, 0, 0, time.UTC)
	for _, test := range []struct {
		name    string
		outage  *inventory.RegionOutage
		reach   int // how many of the two nodes find the small droplets up
		load    float64
		serving int     // droplets that count for the pool's size
		want    float64 // requests a second
	}{
		{"all serve", nil, 2, 1200, 6, 100},
		{"small ones are down", nil, 0, 800, 6, 100},
		{"their region is out of reach", &inventory.RegionOutage{Region: "ams3", Since: began}, 0, 800, 2, 100},
		{"it is back", &inventory.RegionOutage{Region: "ams3", Since: began, BackSince: began}, 2, 1200, 2, 100},
		{"the outage is over", &inventory.RegionOutage{Region: "ams3", Since: began, BackSince: began, EndedAt: began}, 2, 1200, 6, 100},
		{"a node in the region reaches them", &inventory.RegionOutage{Region: "ams3", Since: began}, 1, 1200, 2, 0},
	} {
		t.Run(test.name, func(t *testing.T) {
			runMixed(t, inventory.Autoscaling{}, func(c *cluster) {
				c.Put(c.Keys.Report(), inventory.Report{Sizes: sizes})
				c.setPool(func(p *inventory.Pool) {
					if test.outage != nil {
						p.Outages = []inventory.RegionOutage{*test.outage}
					}
				})
				c.Until(time.Minute, "droplets", func() bool { return len(c.State().PoolDroplets("web")) == 6 })
				down := map[string]inventory.ServerState{}
				for _, d := range c.State().PoolDroplets("web") {
					if d.Capacity == 1 {
						next := *d
						next.Region = "ams3"
						c.Put(c.Keys.Droplet("web", d.Name), next)
						down[d.Name] = inventory.ServerState{Health: inventory.Down}
					}
				}
				for i, name := range []string{"lb-1", "lb-2"} {
					n := inventory.Node{Name: name, HAProxy: "running", Applied: math.MaxInt64}
					if i >= test.reach {
						n.Servers = down
					}
					c.Put(c.Keys.Node(name), n)
				}
				c.update(func(nodes map[string]*balancer) {
					for _, b := range nodes {
						b.sample.ResponseTime = inventory.Duration(40 * time.Millisecond)
					}
				})
				c.setLoad(test.load)
				defer c.Lead("lb-1", c.Store.Connect(), c.controller)()
				time.Sleep(70 * time.Minute)
				learnt := c.State().Autoscalers.Get("web").Learnt
				if got, _ := autoscale.HighestCarried(&learnt, time.Now()); math.Abs(got-test.want) > 1 {
					t.Errorf("learnt %.1f requests a second, want %.0f", got, test.want)
				}
				if got := c.last().Serving; got != test.serving {
					t.Errorf("%d droplets serve, want %d", got, test.serving)
				}
			})
		})
	}
}
