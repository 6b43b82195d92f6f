package fleet

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/control/controltest"
	"github.com/doproxy/doproxy/fleet/internal/observe"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/testutil/need"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/inventorytest"
)

// outageOfRegion is a pool that wants six droplets and has web-0, web-1 and web-2 in fra1, where none was reached for the last minute,
// and the others in ams3.
func outageOfRegion() Input {
	in := resting(6)
	pool := in.State.Pools.Get("web")
	pool.Template = inventory.Template{Image: "debian-12-x64", Size: "small", Variants: []inventory.Variant{
		{Name: "near", Region: "fra1"}, {Name: "far", Region: "ams3"},
	}}
	in.Facts.EndPrices(answer(in.Now, in.Now, mixedSizes, nil))
	for n := range in.State.Nodes.Values() {
		n.Servers = map[string]inventory.ServerState{}
	}
	for i := range 6 {
		inRegion(in, i, i/3)
		if i < 3 {
			loseDroplets(in, i)
		}
	}
	return in
}

// inRegion gives a droplet one of the pool's variants.
func inRegion(in Input, droplet, variant int) {
	pool, d := in.State.Pools.Get("web"), in.State.Droplets.Get(fmt.Sprintf("web-%d", droplet))
	v := pool.Template.Resolve()[variant]
	t := pool.Template.Of(&v)
	d.Variant, d.Region, d.Size, d.TemplateHash, d.Capacity, d.Weight = v.Name, v.Region, v.Size, t.Hash(), 1, 100
}

// loseDroplets has all nodes find droplets down, and that for a minute.
func loseDroplets(in Input, droplets ...int) {
	for _, i := range droplets {
		name := fmt.Sprintf("web-%d", i)
		in.State.Droplets.Get(name).UnhealthySince = in.Now.Add(-time.Minute)
		for n := range in.State.Nodes.Values() {
			n.Servers[name] = inventory.ServerState{Health: inventory.Down}
		}
	}
}

// findDroplets has all nodes find all droplets up.
func findDroplets(in Input) {
	for d := range in.State.Droplets.Values() {
		d.UnhealthySince = time.Time{}
	}
	for n := range in.State.Nodes.Values() {
		clear(n.Servers)
	}
}

// addDroplets gives the pool more droplets that serve in ams3.
func addDroplets(in Input, n int) {
	pool := in.State.Pools.Get("web")
	more := resting(6 + n)
	for i := 6; i < 6+n; i++ {
		d := more.State.Droplets.Get(fmt.Sprintf("web-%d", i))
		d.Created = in.Now.Add(-30 * time.Minute)
		in.State.Droplets.Set(d.Name, d)
		inRegion(in, i, 1)
	}
	pool.NextOrdinal = int64(6 + n)
	in.Facts.List = more.Facts.List
}

// outcome of a decision: of which variants droplets are created, which leave, and what is wrong.
func outageOutcome(d Decision) string {
	var leaving []string
	for _, g := range d.Groups {
		for _, w := range g.Writes {
			if w.Droplet != nil && w.Droplet.Phase.Leaving() {
				leaving = append(leaving, strings.TrimPrefix(w.Droplet.Name, "web-"))
			}
		}
	}
	slices.Sort(leaving)
	return fmt.Sprintf("+%s -%s %s", placed(d), strings.Join(leaving, ","), notes(d))
}

func TestOutage(t *testing.T) {
	const madeElsewhere = "+3 far - region.outage web fra1"
	outage := func(in Input, set func(*inventory.RegionOutage)) {
		o := inventory.RegionOutage{Region: "fra1", Since: in.Now.Add(-time.Hour), Count: 1}
		if set != nil {
			set(&o)
		}
		in.State.Pools.Get("web").Outages = []inventory.RegionOutage{o}
	}
	back := func(in Input, ago time.Duration) {
		outage(in, func(o *inventory.RegionOutage) { o.BackSince = in.Now.Add(-ago) })
		findDroplets(in)
	}
	pool := func(in Input) *inventory.Pool { return in.State.Pools.Get("web") }
	for _, test := range []struct {
		name string
		set  func(Input)
		want string
	}{
		{"all in the region are down", nil, madeElsewhere},
		{"for less than a minute", func(in Input) { in.State.Droplets.Get("web-1").UnhealthySince = in.Now.Add(-59 * time.Second) }, "+ - "},
		{"it is most of the pool", func(in Input) { inRegion(in, 3, 0); loseDroplets(in, 3) }, "+4 far - region.outage web fra1"},
		{"one is up", func(in Input) {
			for n := range in.State.Nodes.Values() {
				delete(n.Servers, "web-1")
			}
			in.State.Droplets.Get("web-1").UnhealthySince = time.Time{}
		}, "+1 near - replaced web"},
		{"that of another pool is up", func(in Input) {
			d := *in.State.Droplets.Get("web-0")
			d.Name, d.Pool, d.ID = "api-0", "api", 9
			in.State.Pools.Set("api", &inventory.Pool{PoolSpec: inventory.PoolSpec{Name: "api", HostnamePrefix: "api", Max: 1}, Desired: 1})
			in.State.Droplets.Set("api-0", &d)
		}, "+1 near - replaced web"},
		{"one node reaches them", func(in Input) { clear(in.State.Nodes.Get("lb-1").Servers) }, madeElsewhere},
		{"two of three nodes reach them", func(in Input) {
			clear(in.State.Nodes.Get("lb-1").Servers)
			clear(in.State.Nodes.Get("lb-2").Servers)
		}, "+ - "},
		{"most elsewhere are down, too", func(in Input) { loseDroplets(in, 3, 4) }, "+ - healing web"},
		{"no region can be reached", func(in Input) { loseDroplets(in, 3, 4, 5) }, "+ - healing web"},
		{"the pool has one region", func(in Input) { pool(in).Template.Variants[1].Region = "fra1" }, "+1 near - replaced web"},
		{"one droplet is there", func(in Input) { inRegion(in, 1, 1); inRegion(in, 2, 1); findDroplets(in); loseDroplets(in, 0) }, "+1 near - replaced web"},
		{"one droplet is there, and the one in its place does not come up", func(in Input) {
			inRegion(in, 1, 1)
			findDroplets(in)
			loseDroplets(in, 0, 2)
			d := in.State.Droplets.Get("web-2")
			d.Phase, d.Since, d.UnhealthySince, d.Replaces = inventory.Booting, in.Now.Add(-6*time.Minute), time.Time{}, "web-0"
		}, "+2 far - region.outage web fra1"},
		{"the pool has none elsewhere", func(in Input) { inRegion(in, 3, 0); inRegion(in, 4, 0); inRegion(in, 5, 0); loseDroplets(in, 3, 4, 5) },
			"+1 far - region.outage web fra1"},
		{"the one that was made elsewhere does not become healthy", func(in Input) {
			outage(in, nil)
			addDroplets(in, 1)
			inRegion(in, 3, 0)
			inRegion(in, 4, 0)
			inRegion(in, 5, 0)
			loseDroplets(in, 3, 4, 5, 6)
			d := in.State.Droplets.Get("web-6")
			d.Phase, d.Since, d.UnhealthySince = inventory.Booting, in.Now.Add(-time.Hour), time.Time{}
		}, "+ - region.outage web fra1"},
		{"the one that was made elsewhere serves", func(in Input) {
			outage(in, nil)
			addDroplets(in, 1)
			inRegion(in, 3, 0)
			inRegion(in, 4, 0)
			inRegion(in, 5, 0)
			loseDroplets(in, 3, 4, 5)
		}, "+5 far - region.outage web fra1"},
		{"healing is off", func(in Input) { pool(in).Healing = &inventory.Healing{IsOff: true} }, "+ - "},
		{"paused", func(in Input) { pool(in).Paused = &inventory.Pause{Since: in.Now} }, "+ - paused web, region.outage web fra1"},
		{"the pool's max leaves room for one", func(in Input) { pool(in).Max = 7 }, "+1 far - limit.max web, region.outage web fra1"},
		{"limits leave room for two", func(in Input) {
			in.State.Settings = &inventory.Settings{Limits: inventory.Limits{Droplets: new(8)}}
		}, "+2 far - limit.droplets web, region.outage web fra1"},
		{"the others are there", func(in Input) { outage(in, nil); addDroplets(in, 3) }, "+ - region.outage web fra1"},
		{"the others are down, too", func(in Input) { outage(in, nil); addDroplets(in, 1); loseDroplets(in, 3, 4, 5, 6) },
			"+ - healing web, region.outage web fra1"},
		{"a rebalance is requested meanwhile", func(in Input) {
			outage(in, nil)
			addDroplets(in, 3)
			pool(in).Rebalance = &inventory.Rebalance{}
		}, "+ - rebalance web, region.outage web fra1"},
		{"one boots there, and for too long", func(in Input) {
			outage(in, nil)
			addDroplets(in, 3)
			d := in.State.Droplets.Get("web-2")
			d.Phase, d.Since, d.UnhealthySince = inventory.Booting, in.Now.Add(-time.Hour), time.Time{}
		}, "+ - region.outage web fra1"},
		{"scaled in meanwhile", func(in Input) {
			outage(in, nil)
			addDroplets(in, 3)
			pool(in).Desired, pool(in).ScaleInAllowance = 5, 4
		}, "+ -8 region.outage web fra1"},
		{"nobody scaled it in", func(in Input) { outage(in, nil); addDroplets(in, 3); pool(in).Desired = 2 }, "+ - region.outage web fra1, surplus web"},
		{"scaled to zero meanwhile", func(in Input) {
			outage(in, nil)
			pool(in).Desired, pool(in).ScaleInAllowance = 0, 6
		}, "+ -0,1,2,3,4,5 region.outage web fra1"},
		{"the region is given up", func(in Input) {
			outage(in, nil)
			addDroplets(in, 3)
			pool(in).Template.Variants = pool(in).Template.Variants[1:]
		}, "+ -1,2 replaced web"},

		{"back", func(in Input) { outage(in, nil); addDroplets(in, 3); findDroplets(in) }, "+ - region.back web fra1"},
		{"back for nine minutes", func(in Input) { addDroplets(in, 3); back(in, 9*time.Minute) }, "+ - region.back web fra1"},
		{"back for nine minutes, and scaled out", func(in Input) { addDroplets(in, 3); back(in, 9*time.Minute); pool(in).Desired = 10 },
			"+1 far - region.back web fra1"},
		{"back, and that does not last", func(in Input) { addDroplets(in, 3); back(in, 9*time.Minute); loseDroplets(in, 0, 1, 2) }, "+ - region.back web fra1"},
		{"back, and that did not last", func(in Input) {
			addDroplets(in, 3)
			back(in, 9*time.Minute)
			loseDroplets(in, 0, 1, 2)
			pool(in).Outages[0].InterruptedAt = in.Now.Add(-time.Minute)
		}, "+ - region.outage web fra1"},
		{"back for ten minutes, and interrupted", func(in Input) {
			addDroplets(in, 3)
			back(in, 10*time.Minute)
			pool(in).Outages[0].InterruptedAt = in.Now.Add(-30 * time.Second)
		}, "+ - region.back web fra1"},
		{"back for ten minutes", func(in Input) { addDroplets(in, 3); back(in, 10*time.Minute) }, "+ -6,7,8 "},
		{"back for ten minutes, and one is not", func(in Input) { addDroplets(in, 3); back(in, 10*time.Minute); loseDroplets(in, 1) }, "+ -1,8 replaced web"},
		{"back for ten minutes, and the store is an older copy", func(in Input) {
			addDroplets(in, 3)
			back(in, 10*time.Minute)
			pool(in).RestoredAt = in.Now.Add(-time.Hour)
		}, "+ - surplus web"},
		{"back for ten minutes, and nobody wants as few", func(in Input) { addDroplets(in, 3); back(in, 10*time.Minute); pool(in).Desired = 2 },
			"+ -6,7,8 surplus web"},
		{"back for ten minutes, and most are surplus", func(in Input) {
			back(in, 10*time.Minute)
			pool(in).Desired = 1
			for _, name := range []string{"web-4", "web-5"} {
				d := in.State.Droplets.Get(name)
				d.Phase, d.Since = inventory.Deleting, in.Now
			}
		}, "+ -3 "},
		{"back for ten minutes for the second time", func(in Input) {
			addDroplets(in, 3)
			back(in, 10*time.Minute)
			pool(in).Outages[0].Count = 2
		}, "+ - region.back web fra1"},
		{"back, and no node reports", func(in Input) {
			addDroplets(in, 3)
			back(in, time.Hour)
			in.State.Nodes = inventory.Map[string, *inventory.Node]{}
		}, "+ - region.back web fra1"},
		{"the second time", func(in Input) {
			outage(in, func(o *inventory.RegionOutage) {
				o.BackSince, o.EndedAt = in.Now.Add(-50*time.Minute), in.Now.Add(-40*time.Minute)
			})
		}, madeElsewhere},
	} {
		t.Run(test.name, func(t *testing.T) {
			in := outageOfRegion()
			if test.set != nil {
				test.set(in)
			}
			d := Plan(in)
			for _, n := range d.Conditions {
				inventorytest.CheckMessage(t, n.Type, n.Message)
			}
			if got := outageOutcome(d); got != test.want {
				t.Errorf("got %q, want %q", got, test.want)
				for _, n := range d.Conditions {
					t.Log(n.Message, n.Fix)
				}
			}
		})
	}
}

// TestOutageIsNoFailure: what an outage does to droplets counts neither against their pool nor against a canary.
func TestOutageIsNoFailure(t *testing.T) {
	for name, set := range map[string]func(in Input, pool *inventory.Pool, d *inventory.Droplet){
		"one is gone soon after it first served": func(in Input, _ *inventory.Pool, d *inventory.Droplet) {
			d.Served = in.Now.Add(-2 * time.Minute)
			lookedUp(in.Facts, d.ID, observe.Lookup{SentAt: in.Now, Result: observe.NotFound})
			in.Facts.List = observe.NewList(in.Now, slices.DeleteFunc(in.Facts.List.All, func(c cloud.Droplet) bool { return c.ID == d.ID }))
		},
		"one never became healthy": func(in Input, pool *inventory.Pool, d *inventory.Droplet) {
			pool.Outages[0].BackSince, pool.Outages[0].EndedAt = in.Now.Add(-10*time.Minute), in.Now
			findDroplets(in)
			loseDroplets(in, 1)
			d.Phase, d.Since, d.UnhealthySince = inventory.Booting, in.Now.Add(-time.Hour), time.Time{}
		},
		"one is a canary": func(in Input, pool *inventory.Pool, d *inventory.Droplet) {
			pool.Rollout, d.Generation = &inventory.RolloutPolicy{Canary: new(inventory.Canary)}, 2
			in.State.Rollouts.Set("web", &inventory.Rollout{Pool: "web", Generation: 2, Stable: 1, Phase: inventory.RolloutCanary, Since: in.Now})
			in.State.Generations.Set(inventory.GenerationName("web", 1), &inventory.Generation{Pool: "web", Number: 1, Template: pool.Template})
		},
	} {
		t.Run(name, func(t *testing.T) {
			in := outageOfRegion()
			addDroplets(in, 3)
			pool, d := in.State.Pools.Get("web"), in.State.Droplets.Get("web-1")
			pool.Outages = []inventory.RegionOutage{{Region: "fra1", Since: in.Now.Add(-time.Hour), Count: 1}}
			set(in, pool, d)
			for _, g := range Plan(in).Groups {
				for _, w := range g.Writes {
					if w.Pool != nil && w.Pool.Failures > 0 || w.Rollout != nil && w.Rollout.Phase != inventory.RolloutCanary {
						t.Errorf("it counts: %s", dump(w))
					}
				}
			}
		})
	}
}

// TestOutageEndsAllowance: what a request allowed to leave, and what then awaits its region, does not let others leave.
func TestOutageEndsAllowance(t *testing.T) {
	in := outageOfRegion()
	addDroplets(in, 3)
	pool := in.State.Pools.Get("web")
	pool.Outages, pool.ScaleInAllowance = []inventory.RegionOutage{{Region: "fra1", Since: in.Now.Add(-time.Hour), Count: 1}}, 3
	for _, g := range Plan(in).Groups {
		for _, w := range g.Writes {
			if w.Pool != nil && w.Pool.ScaleInAllowance == 0 {
				return
			}
		}
	}
	t.Error("three may leave")
}

// TestOutageOfStableGeneration: no droplet is made in the region either from a template that has no other.
func TestOutageOfStableGeneration(t *testing.T) {
	in := outageOfRegion()
	pool := in.State.Pools.Get("web")
	stable := inventory.Template{Image: "debian-12-x64", Size: "small", Region: "fra1"}
	pool.Rollout = &inventory.RolloutPolicy{Canary: new(inventory.Canary)}
	in.State.Rollouts.Set("web", &inventory.Rollout{Pool: "web", Generation: 2, Stable: 1, Phase: inventory.RolloutCanary, Since: in.Now})
	in.State.Generations.Set(inventory.GenerationName("web", 1), &inventory.Generation{Pool: "web", Number: 1, Template: stable})
	in.State.Droplets.Get("web-5").Generation = 2 // the canary
	if got := outageOutcome(Plan(in)); got != "+ - region.outage web fra1, variant.none web" {
		t.Errorf("got %q", got)
	}
}

// TestReturnIsOneEvent: while a region comes back, nodes find its droplets up one after the other, and a node that restarts says
// nothing of them. That is no second outage, which would have a second return.
func TestReturnIsOneEvent(t *testing.T) {
	interrupted := func(ago time.Duration) func(Input) {
		return func(in Input) { in.State.Pools.Get("web").Outages[0].InterruptedAt = in.Now.Add(-ago) }
	}
	for _, test := range []struct {
		name string
		set  func(in Input)
		want inventory.EventType
	}{
		{"one was up on two of three nodes, of which one is silent now", func(in Input) {
			delete(in.State.Nodes.Get("lb-1").Servers, "web-0")
			in.State.Nodes.Delete("lb-2")
		}, ""},
		{"it is, for a minute", func(in Input) {
			interrupted(time.Minute)(in)
			delete(in.State.Nodes.Get("lb-1").Servers, "web-0")
			in.State.Nodes.Delete("lb-2")
		}, ""},
		{"all are down", nil, ""},
		{"they are up again", func(in Input) { interrupted(time.Minute)(in); findDroplets(in) }, ""},
		{"they are down for a minute", interrupted(time.Minute), condition.RegionOutage},
	} {
		t.Run(test.name, func(t *testing.T) {
			in := outageOfRegion()
			addDroplets(in, 3)
			o := inventory.RegionOutage{Region: "fra1", Since: in.Now.Add(-time.Hour), BackSince: in.Now.Add(-2 * time.Minute), Count: 1}
			in.State.Pools.Get("web").Outages = []inventory.RegionOutage{o}
			if test.set != nil {
				test.set(in)
			}
			var got inventory.EventType
			for _, g := range Plan(in).Groups {
				for _, e := range g.Events {
					if strings.HasPrefix(string(e.Type), "region.") {
						got += e.Type
					}
				}
			}
			if got != test.want {
				t.Errorf("got event %q, want %q", got, test.want)
			}
		})
	}
}

// TestOutageForecast: a dry run knows of an outage.
func TestOutageForecast(t *testing.T) {
	in := outageOfRegion()
	addDroplets(in, 3)
	in.State.Pools.Get("web").Outages = []inventory.RegionOutage{{Region: "fra1", Since: in.Now.Add(-time.Hour), Count: 1}}
	after := *in.State
	pool := *in.State.Pools.Get("web")
	pool.Desired = 8
	after.Pools.Set("web", &pool)
	var regions []string
	p := Predict(in.Now, in.State, &after)
	for _, d := range p.Creates {
		regions = append(regions, d.Region)
	}
	if !slices.Equal(regions, []string{"ams3", "ams3"}) || len(p.Deletes) > 0 {
		t.Errorf("droplets are created in %v, and %d deleted", regions, len(p.Deletes))
	}
}

// newRegionalWorld is a world whose pool may have droplets in two regions. Whatever happens, none is created in a region of
// which an outage is on record, and none there leaves, unless a request says so or the cloud does not have it.
// A pool in which no droplet works may give up one at a time, to make room under a limit. If both regions have an outage, one may end.
func newRegionalWorld(t *rapid.T, size int) *world {
	w := newWorld(t)
	w.prices, w.vcpus = mixedSizes.Prices, mixedSizes.VCPUs
	p := *w.State().Pools.Get("web")
	p.Template, p.Policy.Placement = mixedTemplate(), controltest.Pick(w.World, "placement", inventory.PlaceSpread, inventory.PlaceByPriority)
	w.Put(w.Keys.Pool("web"), p)
	w.scale("web", size)
	w.watch = func(in Input, d Decision) {
		pool := in.State.Pools.Get("web")
		outages := pool.Outages
		isOut := func(region string) bool {
			return slices.ContainsFunc(outages, func(o inventory.RegionOutage) bool {
				return o.Region == region && o.BackSince.IsZero() && o.EndedAt.IsZero()
			})
		}
		if isOut("fra1") && isOut("ams3") {
			outages = outagesAfter(d, pool)
		}
		mayMakeRoom := !slices.ContainsFunc(in.State.PoolDroplets("web"), func(d *inventory.Droplet) bool {
			return d.Phase == inventory.Serving && 2*in.State.CountDown(d) <= in.State.Nodes.Len()
		})
		for _, g := range d.Groups {
			for _, c := range g.Creates {
				if isOut(c.Template.Region) {
					t.Fatalf("%v are created in %s", c.Names, c.Template.Region)
				}
			}
			for _, write := range g.Writes {
				if write.Droplet == nil {
					continue
				}
				was := in.State.Droplets.Get(write.Droplet.Name)
				if was == nil || was.ID == 0 || was.Phase.Leaving() || !write.Droplet.Phase.Leaving() || !isOut(was.Region) || pool.Desired == 0 {
					continue
				}
				why := write.Droplet.ReasonType
				makesRoom := why == inventory.ReasonDown && mayMakeRoom
				mayMakeRoom = mayMakeRoom && !makesRoom
				if why != inventory.ReasonRemoved && why != inventory.ReasonLost && !makesRoom {
					t.Fatalf("%s leaves, which is %s in %s", was.Name, why, was.Region)
				}
			}
		}
	}
	return w
}

func outagesAfter(d Decision, pool *inventory.Pool) []inventory.RegionOutage {
	for _, g := range d.Groups {
		for _, write := range g.Writes {
			if write.Pool != nil && write.Pool.Name == pool.Name {
				pool = write.Pool
			}
		}
	}
	return pool.Outages
}

// waitForRegions lets so much time pass without faults that each region is used again.
func (w *world) waitForRegions() {
	w.Calm()
	w.cure() // a region whose droplets are all sick has an outage
	clear(w.unreachable)
	clear(w.lags)
	for range 120 {
		w.Pass(50 * time.Second)
		w.step()
	}
}

// TestRegionOutages lets regions have outages, and everything else go wrong.
//
//test:tier full (slow)
func TestRegionOutages(t *testing.T) {
	need.Time(t)
	rapid.Check(t, func(t *rapid.T) {
		w := newRegionalWorld(t, 12)
		const limit = 900_000
		w.Put(w.Keys.Settings(), inventory.Settings{Limits: inventory.Limits{CostHourly: limit, Droplets: new(24)}})
		actions := w.actions()
		for _, region := range []string{"fra1", "ams3"} {
			actions[region+" has an outage, or none any more"] = func() { w.unreachable[region] = !w.unreachable[region] }
		}
		actions["time passes without changes"] = func() {
			for range w.Number("minutes", 1, 30) {
				w.Pass(50 * time.Second)
				w.step()
			}
		}
		w.Repeat(func() {
			w.step()
			live, cost := 0, inventory.MicroDollars(0)
			for _, d := range w.droplets {
				if d.lives(w.Now) {
					live++
					cost += w.prices[d.Size]
				}
			}
			if live > 24 || cost > limit {
				t.Fatalf("%d droplets at %s", live, cost)
			}
		}, actions)
		if p := w.State().Pools.Get("web"); p.Desired > 12 { // a larger one may have no room below the limit
			w.scale("web", 12)
		}
		w.waitForRegions()
		w.converge()
	})
}

// TestOutageBuysOnce has a region come and go, with leaders that die. No more droplets are created than it has, and
// none there leaves. In the end the pool has as many droplets as it wants.
//
//test:tier full (slow)
func TestOutageBuysOnce(t *testing.T) {
	need.Time(t)
	rapid.Check(t, func(t *rapid.T) {
		w := newRegionalWorld(t, rapid.IntRange(4, 12).Draw(t, "droplets"))
		w.converge()
		before := w.nextID
		region := "fra1" // where all are by priority
		var there []*simDroplet
		for _, d := range w.droplets {
			if d.lives(w.Now) && d.Region == region {
				there = append(there, d)
			}
		}
		check := func() {
			for _, d := range there {
				if !d.lives(w.Now) {
					t.Fatalf("%s was deleted", d.Name)
				}
			}
			if created := int(w.nextID - before); created > len(there) {
				t.Fatalf("%d droplets were created for %d", created, len(there))
			}
		}
		w.unreachable[region] = true
		for i := 0; int(w.nextID-before) < len(there); i++ {
			if i == 40 {
				t.Fatalf("%d droplets were created for %d", w.nextID-before, len(there))
			}
			w.Pass(25 * time.Second)
			w.step()
		}
		for range w.Number("times", 1, 5) {
			for _, isOut := range []bool{true, false} {
				w.unreachable[region] = isOut
				for range w.Number("half minutes", 1, 18) { // less than the region must be back for
					if w.Number("the leader dies", 0, 5) == 0 {
						w.EndTerm()
					}
					w.Pass(25 * time.Second)
					w.step()
				}
				check()
			}
		}
		w.waitForRegions()
		w.converge()
		check()
	})
}
