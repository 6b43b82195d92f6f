//test:schedule background
package autoscaler

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/control"
	"github.com/doproxy/doproxy/control/controltest"
	"github.com/doproxy/doproxy/fleet/autoscale"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// cluster has a pool whose droplets carry 100 requests a second, and two nodes that sample it.
type cluster struct {
	*controltest.Cluster

	mu      sync.Mutex
	nodes   map[string]*balancer
	metrics map[string]float64 // by their types
}

// balancer is what a node counts of the pool.
type balancer struct {
	perSecond float64
	failing   float64 // share of the requests
	sample    inventory.PoolSample
	isStuck   bool // it takes no samples
}

func run(t *testing.T, autoscaling inventory.Autoscaling, test func(c *cluster)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		c := &cluster{Cluster: controltest.NewCluster(t), nodes: map[string]*balancer{"lb-1": {}, "lb-2": {}}, metrics: map[string]float64{}}
		defer c.Stop()
		autoscaling.RequestsPerSecond = 100
		c.Put(c.Keys.Pool("web"), inventory.Pool{
			PoolSpec: inventory.PoolSpec{Name: "web", HostnamePrefix: "web", Min: 2, Max: 50, Autoscaling: &autoscaling}, Desired: 6,
		})
		for name := range c.nodes {
			c.Put(c.Keys.Node(name), inventory.Node{Name: name, HAProxy: "running", Applied: math.MaxInt64})
		}
		c.Until(time.Minute, "read", func() bool { return c.State().Nodes.Len() == len(c.nodes) })
		c.Go(c.takeSamples)
		test(c)
	})
}

func (c *cluster) controller() (control.Controller, error) {
	return New(Options{Keys: c.Keys, Droplets: c, Prometheus: c})
}

// DropletMetric implements cloud.Metrics: each droplet has the same value, unless one is set for its id.
func (c *cluster) DropletMetric(_ context.Context, id int64, metric string) (float64, error) {
	if value, err := c.metric(fmt.Sprintf("%s %d", metric, id)); err == nil {
		return value, nil
	}
	return c.metric(metric)
}

// Query implements Querier.
func (c *cluster) Query(context.Context, string, string) (float64, error) {
	return c.metric(inventory.MetricPrometheus)
}

func (c *cluster) metric(name string) (float64, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	value, isKnown := c.metrics[name]
	if !isKnown {
		return 0, cloud.ErrNoMetric
	}
	return value, nil
}

func (c *cluster) setMetric(name string, value float64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.metrics[name] = value
}

func (c *cluster) forgetMetrics() {
	c.mu.Lock()
	defer c.mu.Unlock()
	clear(c.metrics)
}

func (c *cluster) takeSamples(ctx context.Context) {
	const interval = 2 * time.Second
	for tick := time.Tick(interval); ; {
		select {
		case <-ctx.Done():
			return
		case <-tick:
		}
		c.mu.Lock()
		records := map[string]inventory.Samples{}
		for name, b := range c.nodes {
			s := &b.sample
			s.Requests += int64(b.perSecond * interval.Seconds())
			s.ServerErrors += int64(b.failing * b.perSecond * interval.Seconds())
			s.Rate60, s.Time, s.Epoch = b.perSecond, time.Now().UTC(), "1"
			if !b.isStuck {
				records[name] = inventory.Samples{Node: name, Pools: map[string]inventory.PoolSample{"web": *s}}
			}
		}
		c.mu.Unlock()
		for name, record := range records {
			c.Put(c.Keys.Samples(name), record)
		}
	}
}

func (c *cluster) update(change func(nodes map[string]*balancer)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	change(c.nodes)
}

func (c *cluster) setLoad(perSecond float64) {
	c.update(func(nodes map[string]*balancer) {
		for _, b := range nodes {
			b.perSecond = perSecond / float64(len(nodes))
		}
	})
}

func (c *cluster) setPool(change func(*inventory.Pool)) {
	c.Update(func(s *inventory.State) (inventory.Guard, inventory.Op) {
		next := *s.Pools.Get("web")
		change(&next)
		return inventory.Put(c.Keys, &next)
	})
}

func (c *cluster) pool() *inventory.Pool { return c.State().Pools.Get("web") }

func (c *cluster) last() inventory.ScalingDecision {
	if a := c.State().Autoscalers.Get("web"); a != nil {
		return a.Last
	}
	return inventory.ScalingDecision{}
}

// condition returns the message of a condition that stands.
func (c *cluster) condition(kind inventory.EventType) string {
	for _, condition := range c.Report().Conditions {
		if condition.Type == kind {
			return condition.Message
		}
	}
	return ""
}

var on = inventory.Autoscaling{Mode: inventory.AutoscalingOn}

//test:race
func TestPoolFollowsItsLoad(t *testing.T) {
	run(t, on, func(c *cluster) {
		c.setLoad(420)
		defer c.Lead("lb-1", c.Store.Connect(), c.controller)()
		time.Sleep(10 * time.Minute)
		if n := c.pool().Desired; n != 6 {
			t.Fatalf("%d droplets under a load that fits", n)
		}
		c.setLoad(1260)
		took := c.Until(10*time.Second, "more droplets", func() bool { return c.pool().Desired > 6 })
		t.Logf("a load of three times as much was acted upon after %s", took)
		time.Sleep(2 * time.Minute)
		if p := c.pool(); p.Desired < 17 || p.Desired > 24 || p.DesiredBy != inventory.DesiredByAutoscaler || p.DesiredAt.IsZero() {
			t.Errorf("after the step: desired %d by %s at %s", p.Desired, p.DesiredBy, p.DesiredAt)
		}
		first := c.Events(condition.PoolAutoscaled)[0]
		if !strings.Contains(first.Message, "requests/s ÷ (100 × 0.78)") || first.Parameters["from"] != "6" {
			t.Errorf("%+v", first)
		}

		time.Sleep(8 * time.Minute)
		high := c.pool().Desired
		c.setLoad(420)
		time.Sleep(4 * time.Minute)
		if n := c.pool().Desired; n != high {
			t.Errorf("%d droplets within the window, %d before", n, high)
		}
		c.Until(10*time.Minute, "as many as before", func() bool { return c.pool().Desired == 6 })
		record := c.State().Autoscalers.Get("web")
		if n := len(record.Changes); n < 2 || n > maxChanges || record.Changes[n-1].Reason != "low_load" {
			t.Errorf("%d changes on record: %+v", n, record.Changes)
		}
		if all := c.Report().Conditions; len(all) > 0 {
			t.Errorf("%+v", all)
		}
	})
}

func TestAdviseChangesNothing(t *testing.T) {
	run(t, inventory.Autoscaling{}, func(c *cluster) {
		c.setLoad(1260)
		defer c.Lead("lb-1", c.Store.Connect(), c.controller)()
		time.Sleep(3 * time.Minute)
		if last := c.last(); c.pool().Desired != 6 || last.Desired < 16 || last.Size != 6 {
			t.Errorf("%d droplets: %+v", c.pool().Desired, last)
		}
	})
}

// What commands and forecasts show of a pool is on record soon, also if its size stays.
func TestAdviceIsRecordedSoon(t *testing.T) {
	run(t, inventory.Autoscaling{}, func(c *cluster) {
		c.setLoad(420)
		defer c.Lead("lb-1", c.Store.Connect(), c.controller)()
		for _, load := range []float64{1260, 2500, 3900} {
			c.setLoad(load)
			c.Until(20*time.Second, "the load on record", func() bool { return c.last().Wanted >= int(load/100) })
		}
	})
}

// While a node does not sample, its part of the load stays what it was.
func TestNodeStopsSampling(t *testing.T) {
	run(t, on, func(c *cluster) {
		c.setLoad(420)
		defer c.Lead("lb-1", c.Store.Connect(), c.controller)()
		time.Sleep(10 * time.Minute)
		c.update(func(nodes map[string]*balancer) {
			nodes["lb-1"].perSecond = 10
			nodes["lb-2"].isStuck = true
		})
		time.Sleep(20 * time.Minute)
		last := c.last()
		if c.pool().Desired != 6 || last.Blocked != autoscale.BlockedMissingSample || last.Load < 2.1 || last.Loads[0].Error == "" {
			t.Errorf("%d droplets: %+v", c.pool().Desired, last)
		}
		if got := c.condition(condition.AutoscalerMissingSample); !strings.Contains(got, "lb-2") {
			t.Errorf("the condition is %q", got)
		}
		c.update(func(nodes map[string]*balancer) { nodes["lb-2"].isStuck, nodes["lb-2"].perSecond = false, 10 })
		c.Until(10*time.Minute, "fewer droplets", func() bool { return c.pool().Desired == 2 })
		c.Until(time.Minute, "the condition gone", func() bool { return c.condition(condition.AutoscalerMissingSample) == "" })
	})
}

// The HAProxy of a node that went silent may serve on, with a part of the load that nobody sees.
func TestNodeGoesSilent(t *testing.T) {
	run(t, on, func(c *cluster) {
		c.setLoad(420)
		defer c.Lead("lb-1", c.Store.Connect(), c.controller)()
		time.Sleep(10 * time.Minute)
		c.Put(c.Keys.Member("lb-2"), inventory.Member{Name: "lb-2"})
		c.update(func(nodes map[string]*balancer) { delete(nodes, "lb-2") })
		c.Delete(c.Keys.Node("lb-2"))
		c.Delete(c.Keys.Samples("lb-2"))
		time.Sleep(20 * time.Minute)
		if changes := c.State().Autoscalers.Get("web").Changes; len(changes) > 0 {
			t.Errorf("%+v", changes)
		}
		if got := c.condition(condition.AutoscalerMissingSample); !strings.Contains(got, "lb-2 is unresponsive") {
			t.Errorf("the condition is %q", got)
		}
		c.Delete(c.Keys.Member("lb-2")) // an operator says that it is gone for good
		c.Until(time.Minute, "fewer droplets", func() bool { return c.pool().Desired < 6 })
	})
}

// What a droplet carries is learnt, and a new leader goes on from it.
func TestCapacityIsLearnt(t *testing.T) {
	run(t, inventory.Autoscaling{}, func(c *cluster) {
		for i := range 4 {
			name := fmt.Sprintf("web-%d", i)
			c.Put(c.Keys.Droplet("web", name), inventory.Droplet{Pool: "web", Name: name, ID: int64(i + 1), Phase: inventory.Serving})
		}
		c.update(func(nodes map[string]*balancer) {
			for _, b := range nodes {
				b.sample.ResponseTime = inventory.Duration(40 * time.Millisecond)
			}
		})
		c.setLoad(520)
		resign := c.Lead("lb-1", c.Store.Connect(), c.controller)
		time.Sleep(50 * time.Minute)
		resign()
		defer c.Lead("lb-2", c.Store.Connect(), c.controller)()
		time.Sleep(20 * time.Minute)
		learnt := c.State().Autoscalers.Get("web").Learnt
		if got, _ := autoscale.HighestCarried(&learnt, time.Now()); got < 129 || got > 131 {
			t.Errorf("learnt %+v, want 130 requests a second", learnt)
		}
	})
}

// TestNewLeader goes on with the windows of the one before, and removes nothing at first.
//
//test:race
func TestNewLeader(t *testing.T) {
	run(t, on, func(c *cluster) {
		c.setLoad(1260)
		resign := c.Lead("lb-1", c.Store.Connect(), c.controller)
		c.Until(time.Minute, "more droplets", func() bool { return c.pool().Desired > 6 })
		resign()
		high := c.pool().Desired
		c.setLoad(1600)
		began := time.Now()
		defer c.Lead("lb-2", c.Store.Connect(), c.controller)()
		c.Until(10*time.Second, "a decision", func() bool { return c.last().Time.After(began) })
		if last := c.last(); last.Blocked != autoscale.BlockedNewLeader || last.Desired < high {
			t.Errorf("%d droplets before, and then %+v", high, last)
		}
		c.setLoad(100)
		time.Sleep(4*time.Minute + 50*time.Second - time.Since(began))
		if n := c.pool().Desired; n < high {
			t.Errorf("%d droplets within the new leader's first window, %d before", n, high)
		}
		c.Until(15*time.Minute, "fewer droplets", func() bool { return c.pool().Desired == 2 })
	})
}

// An idle pool goes to zero if its policy says so, and the first request starts it.
func TestStartsFromZero(t *testing.T) {
	run(t, inventory.Autoscaling{Mode: inventory.AutoscalingOn, IdleTimeout: inventory.Duration(10 * time.Minute)}, func(c *cluster) {
		c.setPool(func(p *inventory.Pool) { p.Min = 0 })
		c.setLoad(20)
		defer c.Lead("lb-1", c.Store.Connect(), c.controller)()
		c.Until(20*time.Minute, "one droplet", func() bool { return c.pool().Desired == 1 })
		c.setLoad(0)
		time.Sleep(9 * time.Minute)
		if n := c.pool().Desired; n != 1 {
			t.Errorf("%d droplets before the idle timeout", n)
		}
		c.Until(2*time.Minute, "no droplet", func() bool { return c.pool().Desired == 0 })
		time.Sleep(time.Hour)
		c.setLoad(2)
		if took := c.Until(time.Minute, "one droplet", func() bool { return c.pool().Desired == 1 }); took > 4*time.Second {
			t.Errorf("the first request was acted upon after %s", took)
		}
	})
}

// Clients that are connected are a sign that requests get lost, unless they ask for another pool.
func TestIdleBesideABusyPool(t *testing.T) {
	idle := inventory.Autoscaling{Mode: inventory.AutoscalingOn, IdleTimeout: inventory.Duration(20 * time.Minute)}
	run(t, idle, func(c *cluster) {
		c.setPool(func(p *inventory.Pool) { p.Min = 0 })
		c.setLoad(420)
		defer c.Lead("lb-1", c.Store.Connect(), c.controller)()
		time.Sleep(10 * time.Minute)
		setClients := func(haveOthers bool) {
			c.update(func(nodes map[string]*balancer) {
				for _, b := range nodes {
					b.sample.Clients, b.sample.HaveOthers = 40, haveOthers
				}
			})
		}
		setClients(false)
		c.setLoad(0)
		time.Sleep(time.Hour)
		if n := c.pool().Desired; n != 6 || c.condition(condition.AutoscalerNoRequests) == "" {
			t.Errorf("%d droplets while no pool gets a request", n)
		}
		setClients(true)
		c.Until(5*time.Minute, "no droplet", func() bool { return c.pool().Desired == 0 })
		c.Until(time.Minute, "the condition gone", func() bool { return c.condition(condition.AutoscalerNoRequests) == "" })
	})
}

func TestOverrideEnds(t *testing.T) {
	run(t, on, func(c *cluster) {
		c.setLoad(420)
		defer c.Lead("lb-1", c.Store.Connect(), c.controller)()
		c.setPool(func(p *inventory.Pool) {
			p.Overrides = []inventory.SizeOverride{{Source: "alert/7", Size: 12, Until: time.Now().Add(20 * time.Minute)}}
		})
		c.Until(10*time.Second, "as many as the override asks for", func() bool { return c.pool().Desired == 12 })
		if got := c.Events(condition.PoolAutoscaled)[0].Message; !strings.Contains(got, "alert/7 requires 12 until") {
			t.Error(got)
		}
		time.Sleep(19 * time.Minute)
		if p := c.pool(); p.Desired != 12 || len(p.Overrides) != 1 {
			t.Errorf("%d droplets, overrides %v", p.Desired, p.Overrides)
		}
		c.Until(5*time.Minute, "as many as the load needs", func() bool { return c.pool().Desired == 6 && len(c.pool().Overrides) == 0 })
	})
}

// A pool whose load nobody measures goes back by itself when a schedule ends, whoever leads then, and while a node is silent.
func TestScheduleAlone(t *testing.T) {
	schedule := inventory.ScalingSchedule{Name: "one", Cron: "0 1 * * *", Duration: inventory.Duration(10 * time.Minute), Min: 9}
	run(t, inventory.Autoscaling{Mode: inventory.AutoscalingOn, Schedules: []inventory.ScalingSchedule{schedule}}, func(c *cluster) {
		c.setPool(func(p *inventory.Pool) {
			policy := *p.Autoscaling
			policy.RequestsPerSecond = 0
			p.Autoscaling = &policy
		})
		resign := c.Lead("lb-1", c.Store.Connect(), c.controller)
		c.Until(2*time.Hour, "as many as the schedule asks for", func() bool { return c.pool().Desired == 9 })
		resign()
		c.Delete(c.Keys.Autoscaler("web"))
		c.Put(c.Keys.Member("lb-3"), inventory.Member{Name: "lb-3"})
		defer c.Lead("lb-2", c.Store.Connect(), c.controller)()
		time.Sleep(9 * time.Minute)
		if n := c.pool().Desired; n != 9 {
			t.Errorf("%d droplets before the schedule ends", n)
		}
		c.Until(2*time.Minute, "as many as before", func() bool { return c.pool().Desired == 6 })
		if p := c.pool(); p.UnboundedSize != nil || c.condition(condition.AutoscalerMissingSample) != "" {
			t.Errorf("%+v, %q", p, c.condition(condition.AutoscalerMissingSample))
		}
	})
}

// Overrides are removed of pools that nobody scales, too.
func TestOverrideOfAnotherPoolEnds(t *testing.T) {
	run(t, inventory.Autoscaling{Mode: inventory.AutoscalingOff}, func(c *cluster) {
		defer c.Lead("lb-1", c.Store.Connect(), c.controller)()
		c.setPool(func(p *inventory.Pool) {
			p.Overrides = []inventory.SizeOverride{{Source: "request", Size: 12, Until: time.Now().Add(time.Minute)}}
		})
		c.Until(62*time.Second, "removed", func() bool { return len(c.pool().Overrides) == 0 })
		if c.State().Autoscalers.Len() > 0 || c.pool().Desired != 6 {
			t.Errorf("%+v", c.pool())
		}
	})
}

// Requests that fail are reported, and buy no droplet.
func TestFailingRequests(t *testing.T) {
	run(t, on, func(c *cluster) {
		for i := range 6 {
			name := fmt.Sprintf("web-%d", i)
			c.Put(c.Keys.Droplet("web", name), inventory.Droplet{Name: name, Pool: "web", Phase: inventory.Serving, ID: int64(i + 1)})
		}
		c.setLoad(420)
		defer c.Lead("lb-1", c.Store.Connect(), c.controller)()
		time.Sleep(10 * time.Minute)
		c.update(func(nodes map[string]*balancer) { nodes["lb-1"].failing = 0.5 })
		c.Until(3*time.Minute, "reported", func() bool { return strings.Contains(c.condition(condition.AutoscalerFailing), "25 %") })
		c.update(func(nodes map[string]*balancer) { nodes["lb-1"].failing = 0 })
		c.Until(3*time.Minute, "over", func() bool { return c.condition(condition.AutoscalerFailing) == "" })
		if n := c.pool().Desired; n != 6 {
			t.Errorf("%d droplets", n)
		}
	})
}

func TestLimitIsReported(t *testing.T) {
	run(t, on, func(c *cluster) {
		c.Put(c.Keys.Settings(), inventory.Settings{Limits: inventory.Limits{CostHourly: 100}})
		c.setPool(func(p *inventory.Pool) { p.Template.Size = "small" })
		for i := range 6 {
			name := fmt.Sprintf("web-%d", i)
			c.Put(c.Keys.Droplet("web", name), inventory.Droplet{Pool: "web", Name: name, ID: int64(i + 1), Phase: inventory.Serving})
		}
		c.Put(c.Keys.Report(), inventory.Report{Sizes: inventory.Sizes{Prices: map[string]inventory.MicroDollars{"small": 10}}}) // nobody reports what is used
		c.setLoad(3000)
		defer c.Lead("lb-1", c.Store.Connect(), c.controller)()
		c.Until(10*time.Second, "as many as the limit allows", func() bool { return c.pool().Desired == 16 })
		c.Until(time.Minute, "the limit in the report", func() bool {
			return strings.Contains(c.condition(condition.AutoscalerLimited), "limited to 16: cost_hourly")
		})
	})
}

// A size that a schedule asks for is not explained by the load.
func TestScheduleBeyondMaxIsExplained(t *testing.T) {
	schedule := inventory.ScalingSchedule{Name: "all", Cron: "* * * * *", Duration: inventory.Duration(time.Hour), Min: 80}
	run(t, inventory.Autoscaling{Mode: inventory.AutoscalingOn, Schedules: []inventory.ScalingSchedule{schedule}}, func(c *cluster) {
		c.setLoad(420)
		defer c.Lead("lb-1", c.Store.Connect(), c.controller)()
		c.Until(time.Minute, "as many as may be", func() bool { return c.pool().Desired == 50 })
		if got := c.Events(condition.PoolAutoscaled)[0].Message; got != "6 → 50: a schedule requires 80, limited by max" {
			t.Error(got)
		}
	})
}

// A record of the autoscaler that nobody can read does not keep a pool from following its load.
func TestUnreadableRecord(t *testing.T) {
	run(t, on, func(c *cluster) {
		c.setLoad(420)
		c.Put(c.Keys.Autoscaler("web"), "{")
		defer c.Lead("lb-1", c.Store.Connect(), c.controller)()
		time.Sleep(time.Minute)
		c.setLoad(1260)
		c.Until(time.Minute, "more droplets", func() bool { return c.pool().Desired > 6 })
	})
}

// The record of a pool that is deleted between a decision and its write does not come back.
func TestDeletedPoolStaysDeleted(t *testing.T) {
	run(t, on, func(c *cluster) {
		c.setLoad(420)
		defer c.Lead("lb-1", c.Store.Connect(), c.controller)()
		c.Until(time.Minute, "a record", func() bool { return !c.last().Time.IsZero() })
		c.Delete(c.Keys.Pool("web"))
		c.Delete(c.Keys.Autoscaler("web"))
		time.Sleep(5 * time.Minute)
		if c.State().Autoscalers.Len() > 0 {
			t.Error("it is back")
		}
	})
}

func TestBoots(t *testing.T) {
	began := time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)
	served := func(n int, took time.Duration, isAdopted bool) *inventory.Droplet {
		created := began.Add(time.Duration(n) * time.Minute)
		return &inventory.Droplet{Created: created, Served: created.Add(took), Adopted: isAdopted}
	}
	var b boots
	b.observe([]*inventory.Droplet{served(1, time.Second, true), served(4, 40*time.Second, false), served(2, 70*time.Second, false),
		served(3, 50*time.Second, false), served(5, 30*time.Second, false), {}})
	if got := b.expected(); got != usualBoot {
		t.Errorf("%s with four boots measured", got)
	}
	all := []*inventory.Droplet{served(5, 30*time.Second, false), served(6, 20*time.Second, false)}
	for range 2 {
		if b.observe(all); b.expected() != 70*time.Second || !slices.Equal(b.seconds, []float64{70, 50, 40, 30, 20}) {
			t.Errorf("%s with %v", b.expected(), b.seconds)
		}
	}
	for n := range 40 {
		b.observe([]*inventory.Droplet{served(10+n, time.Duration(n)*time.Second, false)})
	}
	if got := b.expected(); len(b.seconds) != maxBoots || got != 37*time.Second {
		t.Errorf("%s with the last of %v", got, b.seconds)
	}
}
