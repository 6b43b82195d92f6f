package control_test

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/goleak"

	"github.com/doproxy/doproxy/control"
	"github.com/doproxy/doproxy/control/controltest"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/inventorytest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// maker is a controller that has one thing made for each pool. The pool's reason says how
// far that is: "making" is on record before the call, and what the call brought after it.
type maker struct {
	cluster *controltest.Cluster
	make    func(context.Context, string) (string, error)
	calls   atomic.Int32

	made map[string]string // in this term, by pool
}

func (m *maker) controller() (control.Controller, error) {
	m.made = map[string]string{}
	return control.Controller{
		Name: "maker", Plan: m.plan, CallTimeout: 2 * time.Second,
		MinInterval: 10 * time.Millisecond, RetryMin: 20 * time.Millisecond, RetryMax: time.Second,
	}, nil
}

func (m *maker) plan(v control.View) (p control.Plan) {
	p.Report = &control.Report{}
	for _, pool := range v.State.SortedPools() {
		next, g := *pool, control.Group{}
		switch made := m.made[pool.Name]; {
		case pool.Reason == "":
			next.Reason = "making"
			call := control.NewCallFor("make", pool.Name, m.begin, m.make, m.end)
			call.Asked, call.OutlivesTerm = v.Now, true
			g.Calls = append(g.Calls, call)
		case made != "" && pool.Reason != made:
			next.Reason = made
			g.Events = append(g.Events, inventory.Event{Type: "made", Pool: pool.Name})
		default:
			continue
		}
		g.Writes.Add(inventory.Put(m.cluster.Keys, &next))
		p.Groups = append(p.Groups, g)
	}
	return p
}

func (m *maker) begin(string, time.Time) { m.calls.Add(1) }

func (m *maker) end(pool string, a control.Answer[string]) {
	if a.Err != nil {
		a.Value = a.Err.Error()
	}
	m.made[pool] = a.Value
}

// addPool gives the maker something to do.
func addPool(c *controltest.Cluster) {
	c.Put(c.Keys.Pool("web"), inventory.Pool{PoolSpec: inventory.PoolSpec{Name: "web", HostnamePrefix: "web", Max: 1}})
}

func reason(c *controltest.Cluster) string {
	if p := c.State().Pools.Get("web"); p != nil {
		return p.Reason
	}
	return ""
}

func slowly(ctx context.Context, _ string) (string, error) {
	select {
	case <-time.After(time.Second):
		return "made", nil
	case <-ctx.Done():
		return "", ctx.Err()
	}
}

// No call is sent before its intent is on record, and no event recorded before what it
// reports; a write that fails is tried again, later and later.
func TestIntentBeforeCall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := controltest.NewCluster(t)
		defer c.Stop()
		registry := prometheus.NewRegistry()
		c.Metrics = control.NewMetrics(registry)
		m := &maker{cluster: c}
		m.make = func(ctx context.Context, pool string) (string, error) {
			kv, err := inventory.Get(ctx, c.Store, c.Keys.Pool(pool))
			if p, decodeErr := inventory.Decode[inventory.Pool](c.Keys, kv); err != nil || decodeErr != nil || p.Reason != "making" {
				t.Errorf("a call whose intent is not on record: %+v", p)
			}
			return slowly(ctx, pool)
		}
		leader := c.Store.Connect()
		defer c.Lead("lb-1", leader, m.controller)()
		time.Sleep(time.Second)
		leader.FailCommits(5, inventorytest.Before)
		addPool(c)
		took := c.Until(5*time.Second, "made", func() bool { return reason(c) == "made" })
		if held := took - time.Second; held < 20*time.Millisecond*(1+2+4+8+16) || m.calls.Load() != 1 || len(c.Events("made")) != 1 {
			t.Errorf("after %s there are %d calls and %d events", took, m.calls.Load(), len(c.Events("made")))
		}
		if n := retries(t, registry); n != 5 {
			t.Errorf("%v retries are counted", n)
		}
	})
}

// retries are all that were counted.
func retries(t *testing.T, registry *prometheus.Registry) (n float64) {
	families, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range families {
		for _, m := range f.GetMetric() {
			n += m.GetCounter().GetValue()
		}
	}
	return n
}

// When the leader resigns, what its calls bring is on record before another leads. One
// that was cut off may have to stop at once.
func TestCallsOutliveTheTerm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := controltest.NewCluster(t)
		defer c.Stop()
		m := &maker{cluster: c, make: slowly}
		resign := c.Lead("lb-1", c.Store, m.controller)
		time.Sleep(time.Second)
		addPool(c)
		time.Sleep(500 * time.Millisecond)
		resign()
		synctest.Wait()
		if reason(c) != "made" {
			t.Errorf("after the leader resigned the pool is %q", reason(c))
		}
	})
	synctest.Test(t, func(t *testing.T) {
		c := controltest.NewCluster(t)
		defer c.Stop()
		var cut time.Duration
		m := &maker{cluster: c, make: func(ctx context.Context, _ string) (string, error) {
			began := time.Now()
			<-ctx.Done()
			cut = time.Since(began)
			return "", ctx.Err()
		}}
		defer c.Lead("lb-1", c.Store, m.controller)()
		time.Sleep(time.Second)
		addPool(c)
		time.Sleep(500 * time.Millisecond)
		c.Delete(c.Keys.Leader()) // somebody deposes it
		time.Sleep(time.Minute)
		synctest.Wait() // for the race detector: cut was written before
		if cut < 500*time.Millisecond || cut > time.Second {
			t.Errorf("a call of a leader that was deposed after 500ms ended after %s", cut)
		}
	})
}

// A call that could not have half of its time is not sent.
func TestLateCallIsNotSent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := controltest.NewCluster(t)
		defer c.Stop()
		m := &maker{cluster: c, make: slowly}
		leader := c.Store.Connect()
		defer c.Lead("lb-1", leader, m.controller)()
		time.Sleep(time.Second)
		leader.SetLatency(func() time.Duration { return 1100 * time.Millisecond })
		addPool(c)
		c.Until(time.Minute, "given up", func() bool { return reason(c) == control.ErrNotSent.Error() })
	})
}

// A controller whose feature is off makes no passes for what others write, and makes them again once it is on.
func TestUnusedControllerRests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := controltest.NewCluster(t)
		defer c.Stop()
		plans, stop := leadCounting(c, func(s *inventory.State) bool { return s.Pools.Len() == 0 })
		defer stop()
		plansFor := func(change func()) int32 {
			time.Sleep(time.Minute)
			before := plans.Load()
			change()
			time.Sleep(time.Minute)
			return plans.Load() - before
		}
		pause := func() { c.Put(c.Keys.Pause(), inventory.Pause{Since: time.Now()}) }
		if n := plansFor(pause); n != 0 {
			t.Errorf("%d plans without a pool", n)
		}
		if plansFor(func() { addPool(c) }); reason(c) != "made" {
			t.Errorf("the first pool is %q", reason(c))
		}
		if n := plansFor(func() { c.Delete(c.Keys.Pool("web")) }); n != 1 {
			t.Errorf("%d plans for the end of the last pool", n)
		}
		if n := plansFor(pause); n != 0 {
			t.Errorf("%d plans after the last pool", n)
		}
	})
}

// Revisions of a store that was restored from an older copy are not those that a leader
// waits for: its term ends.
func TestTermEndsWhenTheStoreIsRestored(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := controltest.NewCluster(t)
		defer c.Stop()
		m := &maker{cluster: c, make: slowly}
		controller, err := m.controller()
		if err != nil {
			t.Fatal(err)
		}
		copied := c.Store.Snapshot()
		addPool(c)
		ended := make(chan error)
		c.Go(func(ctx context.Context) { ended <- control.Run(ctx, c.Store, 1, c.Options, controller) })
		c.Until(time.Minute, "made", func() bool { return reason(c) == "made" })
		c.Store.Restore(copied)
		if err := <-ended; !errors.Is(err, control.ErrRestored) {
			t.Errorf("the term ended because of %v", err)
		}
	})
}

// What a controller knows is void once the store was restored: it gets no such state, though its term ends only a moment later.
func TestNoPlanOnRestoredStore(t *testing.T) {
	for range 20 { // the pass and the end of the term are due at once
		synctest.Test(t, func(t *testing.T) {
			c := controltest.NewCluster(t)
			defer c.Stop()
			controller, err := (&maker{cluster: c, make: slowly}).controller()
			if err != nil {
				t.Fatal(err)
			}
			plan := controller.Plan
			controller.Plan = func(v control.View) control.Plan {
				if v.State.Restored > 0 {
					t.Error("a plan is made on the restored store")
				}
				return plan(v)
			}
			addPool(c)
			c.Go(func(ctx context.Context) { _ = control.Run(ctx, c.Store, 1, c.Options, controller) })
			c.Until(time.Minute, "made", func() bool { return reason(c) == "made" })
			c.Put(c.Keys.Node("lb-1"), inventory.Node{Name: "lb-1"})
			copied := c.Store.Snapshot()
			copied.BumpRevision(1000)
			c.Put(c.Keys.Node("lb-1"), inventory.Node{Name: "lb-1", Reloads: 1}) // by which the mirror knows the copy
			time.Sleep(time.Minute)
			c.Store.Restore(copied)
			time.Sleep(time.Minute)
		})
	}
}

// One pass takes in the reports that come together, and a controller's own write brings one pass.
func TestPassesAreFew(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := controltest.NewCluster(t)
		defer c.Stop()
		plans, stop := leadCounting(c, nil)
		defer stop()
		time.Sleep(time.Minute + inventory.UntilTick(inventory.WriteTick))
		plans.Store(0)
		for _, name := range []string{"lb-1", "lb-2", "lb-3"} {
			c.Put(c.Keys.Node(name), inventory.Node{Name: name})
			time.Sleep(time.Millisecond)
		}
		if time.Sleep(time.Minute); plans.Swap(0) != 1 {
			t.Error("three reports of one tick do not bring one plan")
		}
		addPool(c)
		time.Sleep(time.Second / 2)
		if n := plans.Load(); n != 2 {
			t.Errorf("%d plans for a pool and the write that it brings", n)
		}
	})
}

// leadCounting has a maker lead, and counts its plans.
func leadCounting(c *controltest.Cluster, isUnused func(*inventory.State) bool) (plans *atomic.Int32, stop func()) {
	m, plans := &maker{cluster: c, make: slowly}, new(atomic.Int32)
	return plans, c.Lead("lb-1", c.Store, func() (control.Controller, error) {
		controller, err := m.controller()
		controller.IsUnused = isUnused
		controller.Plan = func(v control.View) control.Plan { plans.Add(1); return m.plan(v) }
		return controller, err
	})
}

func TestTermEndsWhenItsClockStaysFarOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := controltest.NewCluster(t)
		defer c.Stop()
		corrected := time.Now().Add(time.Minute)
		c.Wall = func() time.Time {
			if time.Now().Before(corrected) {
				return time.Now().AddDate(0, 0, 400)
			}
			return time.Now()
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		if err := control.Run(ctx, c.Store, 1, c.Options); !strings.Contains(err.Error(), "wall clock") {
			t.Errorf("the term ended because of %v, want the wall clock", err)
		}
	})
}
