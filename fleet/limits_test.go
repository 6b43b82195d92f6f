package fleet

import (
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/control/controltest"
	"github.com/doproxy/doproxy/fleet/internal/draft"
	"github.com/doproxy/doproxy/fleet/internal/observe"
	"github.com/doproxy/doproxy/inventory"
)

// limit sets the operator's limits and what a size costs.
func (s *scene) limit(l inventory.Limits) {
	s.State.Settings = &inventory.Settings{Limits: l}
	s.Facts.EndPrices(answer(noon, noon, inventory.Sizes{Prices: map[string]inventory.MicroDollars{"small": 10_000, "big": 50_000}}, nil))
	s.pool.Template.Size = "small"
	for d := range s.State.Droplets.Values() {
		d.Size = "small"
	}
}

// asks are the names that a decision asks for, and the text of a note.
func asks(d Decision) (n int) {
	for _, g := range d.Groups {
		for _, c := range g.Creates {
			n += len(c.Names)
		}
	}
	return n
}

// noteOf returns the message and the fix of a condition.
func noteOf(d Decision, key string) string {
	for _, n := range d.Conditions {
		if n.Key == key {
			return strings.TrimSuffix(n.Message+"; "+n.Fix, "; ")
		}
	}
	return ""
}

func TestLimitsHoldCreates(t *testing.T) {
	for _, test := range []struct {
		name   string
		limits inventory.Limits
		set    func(*scene)
		asks   int
		key    string
		note   string
	}{
		{"none", inventory.Limits{}, nil, 5, "", ""},
		{"droplets", inventory.Limits{Droplets: new(5)}, nil, 2, "limit.droplets web",
			"pool web: 3 of 8 desired droplets wait: limits.droplets is 5 and 3 are in use across all pools; raise it with `doproxy apply`, or scale down"},
		{"droplets, leaving ones count", inventory.Limits{Droplets: new(5)}, func(s *scene) {
			s.d.Phase = inventory.Draining
			s.sees(3, inventory.ServerState{Sessions: 1})
		}, 2, "limit.droplets web", "4 of 8 desired"},
		{"droplets, a stranger counts", inventory.Limits{Droplets: new(5)}, func(s *scene) {
			s.also(cloud.Droplet{Droplet: inventory.Droplet{Name: "x", Pool: "other", ID: 7}})
		}, 1, "limit.droplets web", "4 of 8 desired"},
		{"cost", inventory.Limits{CostHourly: 50_000}, nil, 2, "limit.cost_hourly web",
			"pool web: 3 of 8 desired droplets wait: limits.cost_hourly is $0.05, the current cost is $0.03, and another droplet costs " +
				"$0.01; raise it with `doproxy apply`, or scale down"},
		{"cost, exactly", inventory.Limits{CostHourly: 80_000}, nil, 5, "", ""},
		{"cost of another size", inventory.Limits{CostHourly: 90_000}, func(s *scene) { s.pool.Template.Size = "big" }, 1,
			"limit.cost_hourly web", "4 of 8"},
		{"cost on record goes before that of the size", inventory.Limits{CostHourly: 90_000},
			func(s *scene) { s.d.PriceHourly, s.d.Since = 70_000, noon }, 0, "limit.cost_hourly web", "the current cost is $0.09"},
		{"price not known", inventory.Limits{CostHourly: 9_000_000}, func(s *scene) { s.pool.Template.Size = "odd" }, 0, "limit.cost_hourly web",
			"the price of size odd has not been fetched yet"},
		{"prices of the leader before", inventory.Limits{CostHourly: 50_000}, func(s *scene) {
			s.Facts.Prices = nil
			s.State.Report = &inventory.Report{Sizes: inventory.Sizes{Prices: map[string]inventory.MicroDollars{"small": 10_000}}}
		}, 2, "limit.cost_hourly web", "3 of 8"},
		{"creates", inventory.Limits{CreatesHourly: new(4)}, func(s *scene) {
			s.pool.Creates = []inventory.Count{{Time: noon.Add(-2 * time.Hour), N: 9}, {Time: noon.Add(-30 * time.Minute), N: 3}}
		}, 1, "limit.creates_hourly web",
			"pool web: 4 of 8 desired droplets wait: limits.creates_hourly is 4 and 3 were created in the last hour; the next is allowed " +
				"at 12:32Z; raise it with `doproxy apply`"},
		{"creates, long on record and made lately", inventory.Limits{CreatesHourly: new(4)}, func(s *scene) {
			s.d.Created, s.d.Active = noon.Add(-5*time.Hour), noon.Add(-time.Minute)
		}, 3, "limit.creates_hourly web", "1 was created"},
	} {
		t.Run(test.name, func(t *testing.T) {
			s := newScene(inventory.Serving)
			s.pool.Desired, s.pool.Max = 8, 20
			for d := range s.State.Droplets.Values() {
				d.Created, d.Active = noon.Add(-5*time.Hour), noon.Add(-5*time.Hour)
			}
			s.limit(test.limits)
			if test.set != nil {
				test.set(s)
			}
			d := Plan(s.Input)
			if asks(d) != test.asks {
				t.Errorf("asks for %d, want %d: %s", asks(d), test.asks, story(d))
			}
			if got := noteOf(d, test.key); !strings.Contains(got, test.note) || test.note == "" && strings.Contains(story(d), "limit.") {
				t.Errorf("note %q, want %q in %s", got, test.note, story(d))
			}
			if test.key == "limit.creates_hourly web" && d.Next.IsZero() {
				t.Error("no next plan though the limit ends")
			}
		})
	}
}

// TestFailedCreateCountsOnce plans for a droplet whose create call had no known outcome, and which a list has since shown not to exist.
func TestFailedCreateCountsOnce(t *testing.T) {
	for name, age := range map[string]time.Duration{"requested lately": 5 * time.Minute, "requested long ago": 3 * time.Hour} {
		t.Run(name, func(t *testing.T) {
			s := newFailedCreateScene(age)
			d := Plan(s.Input)
			if got := asks(d); got != 1 {
				t.Errorf("got %d creates, want 1: %s", got, story(d))
			}
			if got := d.Usage.Creates; got != 1 {
				t.Errorf("got %d creates in use, want 1", got)
			}
		})
	}
}

// newFailedCreateScene allows one create an hour, which a droplet of some age has failed to use.
func newFailedCreateScene(age time.Duration) *scene {
	s := newScene(inventory.Requested)
	s.limit(inventory.Limits{CreatesHourly: new(1)})
	for d := range s.State.Droplets.Values() {
		d.Created = noon.Add(-5 * time.Hour)
		d.Active = d.Created
	}
	s.unmade(noon.Add(-5 * time.Minute))
	s.d.Created = noon.Add(-age)
	s.pool.Creates = []inventory.Count{{Time: s.d.Created, N: 1}}
	return s
}

func TestScalingInAFailedCreateReturnsItsCount(t *testing.T) {
	s := newFailedCreateScene(5 * time.Minute)
	s.pool.Desired = 2
	s.pool.ScaleInAllowance = 1
	d := Plan(s.Input)
	if len(d.Groups) != 1 || !strings.Contains(story(d), "forget web-1") {
		t.Fatalf("got %s, want the record deleted in one transaction", story(d))
	}
	if got := d.Groups[0].Writes[0].Pool; got == nil || len(got.Creates) > 0 {
		t.Errorf("got the pool %+v, want one without creates", got)
	}
}

func TestLimitsAreSharedInOrderOfNames(t *testing.T) {
	s := newScene(inventory.Serving)
	s.pool.Desired, s.pool.Max = 8, 20
	api := &inventory.Pool{PoolSpec: inventory.PoolSpec{Name: "api", HostnamePrefix: "api", Max: 20}, Desired: 4, Mod: 5}
	api.Template.Size = "small"
	s.State.Pools.Set("api", api)
	s.limit(inventory.Limits{Droplets: new(9)})
	d := Plan(s.Input)
	got := map[string]int{}
	for _, g := range d.Groups {
		for _, c := range g.Creates {
			got[c.Pool] += len(c.Names)
		}
		for _, w := range g.Writes {
			if w.Pool != nil && (len(w.Pool.Creates) != 1 || w.Pool.Creates[0] != inventory.Count{Time: noon, N: got[w.Pool.Name]}) {
				t.Errorf("creates of %s on record: %v", w.Pool.Name, w.Pool.Creates)
			}
		}
	}
	if got["api"] != 4 || got["web"] != 2 {
		t.Errorf("asks for %v", got)
	}
	if u := d.Usage; u.Droplets != 9 || u.CostHourly != 90_000 || u.Creates != 6 {
		t.Errorf("usage %+v", u)
	}
}

func TestLeavePercent(t *testing.T) {
	leaving := func(in Input) (n int, d Decision) {
		d = Plan(in)
		for _, g := range d.Groups {
			for _, w := range g.Writes {
				if w.Droplet != nil && w.Droplet.Phase.Leaving() {
					n++
				}
			}
		}
		return n, d
	}
	for _, test := range []struct {
		name    string
		percent int
		set     func(in Input, pool *inventory.Pool)
		want    int
	}{
		{"no limit", 0, func(_ Input, p *inventory.Pool) { p.Desired, p.ScaleInAllowance = 2, 8 }, 8},
		{"scaled in", 25, func(_ Input, p *inventory.Pool) { p.Desired, p.ScaleInAllowance = 2, 8 }, 2},
		{"at least one", 5, func(_ Input, p *inventory.Pool) { p.Desired, p.ScaleInAllowance = 2, 8 }, 1},
		{"asked away", 25, func(_ Input, p *inventory.Pool) {
			p.Desired, p.Remove = 6, []string{"web-1", "web-2", "web-3", "web-4"}
		}, 2},
		{"both", 35, func(_ Input, p *inventory.Pool) { p.Desired, p.ScaleInAllowance, p.Remove = 6, 3, []string{"web-1"} }, 3},
		{"one leaves already", 25, func(in Input, p *inventory.Pool) {
			p.Desired, p.ScaleInAllowance = 2, 7
			in.State.Droplets.Get("web-3").Phase, in.State.Droplets.Get("web-3").Since = inventory.Draining, in.Now
		}, 1},
		{"those not made count for nothing", 10, func(in Input, p *inventory.Pool) {
			p.Desired, p.ScaleInAllowance = 2, 8
			d := in.State.Droplets.Get("web-3")
			d.Phase, d.ID = inventory.Requested, 0
			in.Facts.List = observe.NewList(in.Facts.List.Sent, append(in.Facts.List.All[:3:3], in.Facts.List.All[4:]...))
		}, 1},
		{"gone by id while an empty list is doubted", 50, func(in Input, p *inventory.Pool) {
			p.Desired, p.Remove = 5, []string{"web-1", "web-2", "web-3", "web-4", "web-5"}
			in.Facts.List = observe.NewList(in.Facts.List.Sent, nil)
			for _, id := range []int64{1008, 1009} {
				lookedUp(in.Facts, id, observe.Lookup{SentAt: in.Now, Result: observe.NotFound})
			}
		}, 4},
	} {
		t.Run(test.name, func(t *testing.T) {
			in := resting(10)
			in.State.Settings = &inventory.Settings{Limits: inventory.Limits{LeavePercent: test.percent}}
			test.set(in, in.State.Pools.Get("web"))
			n, d := leaving(in)
			if n != test.want {
				t.Errorf("%d leave, want %d: %s", n, test.want, story(d))
			}
			if (noteOf(d, "limit.leave_percent web") != "") != (test.percent > 0) {
				t.Errorf("notes: %s", story(d))
			}
		})
	}
	in := resting(10)
	in.State.Settings = &inventory.Settings{Limits: inventory.Limits{LeavePercent: 20}}
	in.State.Pools.Get("web").Desired, in.State.Pools.Get("web").Remove = 7, []string{"web-1", "web-2", "web-3"}
	_, d := leaving(in)
	const want = "pool web: 1 droplet is waiting for removal: limits.leave_percent is 20% and 2 of 10 are being removed; the next starts " +
		"when one is deleted; raise it with `doproxy apply`"
	if got := noteOf(d, "limit.leave_percent web"); got != want {
		t.Errorf("\n got %s\nwant %s", got, want)
	}
	if strings.Contains(story(d), "web-3 draining") || strings.Contains(story(d), "web-9") {
		t.Errorf("others than the first of those asked away leave: %s", story(d))
	}
}

// TestLimitsHold lets everything go wrong while an operator scales two pools: at
// no moment may the cloud have more than the limits let it.
func TestLimitsHold(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := newWorld(t)
		w.settings.StopAfter = -1
		droplets, creates := w.Number("droplets", 0, 20), w.Number("creates hourly", 0, 30)
		limits := inventory.Limits{
			Droplets:      &droplets,
			CreatesHourly: &creates,
			CostHourly:    inventory.MicroDollars(w.Number("cents", 0, 40)) * 10_000,
			LeavePercent:  w.Number("leave percent", 0, 100),
		}
		w.Put(w.Keys.Settings(), inventory.Settings{Limits: limits})
		price := map[string]inventory.MicroDollars{"web": 10_000, "api": 30_000}
		w.prices = map[string]inventory.MicroDollars{"size-web": 10_000, "size-api": 30_000}
		w.addPool("api")
		wasRecorded := map[int64]bool{}
		w.watch = func(in Input, d Decision) {
			for record := range in.State.Droplets.Values() {
				wasRecorded[record.ID] = true
			}
			for name := range price {
				leavePercentHolds(t, in, d, name, limits.LeavePercent)
			}
		}
		actions := w.actions()
		actions["a pool is scaled"] = func() { w.scale(controltest.Pick(w.World, "pool", "api", "web"), w.Number("to", 0, 20)) }
		actions["time passes"] = func() { w.Pass(time.Duration(w.Number("minutes", 1, 20)) * time.Minute) }
		w.Repeat(func() {
			w.step()
			live, lately, cost := 0, 0, inventory.MicroDollars(0)
			for _, d := range w.droplets {
				if d.lives(w.Now) {
					live++
					cost += price[d.Pool]
				}
				// One that someone deleted before any response showed it cannot be told from a create that failed.
				isKnown := d.goneAt.IsZero() || wasRecorded[d.ID]
				if isKnown && w.Now.Sub(d.born) < time.Hour {
					lately++
				}
			}
			if droplets > 0 && live > droplets || limits.CostHourly > 0 && cost > limits.CostHourly ||
				creates > 0 && lately > creates {
				t.Fatalf("%d droplets at %s, %d created in the last hour; the limits are %d, %s and %d", live, cost, lately, droplets, limits.CostHourly, creates)
			}
		}, actions)
	})
}

func leavePercentHolds(t *rapid.T, in Input, d Decision, pool string, percent int) {
	after := map[string]*inventory.Droplet{}
	for name, d := range in.State.Droplets.All() {
		if d.Pool == pool && (d.ID != 0 || !d.Asked.IsZero()) && in.view().Lookup(d.ID).Result != observe.NotFound {
			after[name] = d
		}
	}
	all, started := len(after), 0
	for _, g := range d.Groups {
		for _, wr := range g.Writes {
			d := wr.Droplet
			if d == nil || after[d.Name] == nil {
				continue
			}
			if wr.Delete {
				delete(after, d.Name)
				continue
			}
			if (d.ReasonType == inventory.ReasonRemoved || d.ReasonType == inventory.ReasonSurplus || draft.IsReplacement(d.ReasonType)) && !after[d.Name].Phase.Leaving() {
				started++
			}
			after[d.Name] = d
		}
	}
	leaving := 0
	for _, d := range after {
		if d.Phase.Leaving() && d.ReasonType != inventory.ReasonUnhealthy && d.ReasonType != inventory.ReasonLost {
			leaving++
		}
	}
	if most := max(1, all*percent/100); percent > 0 && started > 0 && leaving > most {
		t.Fatalf("%d of %d leave at once, at most %d%% may: %s", leaving, all, percent, story(d))
	}
}

// TestNeedGoesBeforeSurge: the last room below a limit is for the pool that lacks a droplet, not for another one's rollout.
func TestNeedGoesBeforeSurge(t *testing.T) {
	s := newScene(inventory.Serving)
	s.limit(inventory.Limits{Droplets: new(7)})
	s.pool.Desired = 4
	api := *s.pool
	api.Name, api.HostnamePrefix, api.Desired, api.Template.Image = "api", "api", 3, "newer"
	s.State.Pools.Set("api", &api)
	s.State.Rollouts.Set("api", &inventory.Rollout{Pool: "api", Generation: 2, Phase: inventory.RolloutProgressing, Since: noon})
	for i, name := range []string{"api-0", "api-1", "api-2"} {
		d := *s.State.Droplets.Get("web-0")
		d.Name, d.Pool, d.ID, d.TemplateHash = name, "api", int64(2000+i), "older"
		s.State.Droplets.Set(name, &d)
		s.also(cloud.Droplet{Droplet: inventory.Droplet{Name: name, Pool: "api", ID: d.ID, Status: "active", PrivateIPv4: d.PrivateIPv4}})
	}
	var asked []string
	for _, g := range Plan(s.Input).Groups {
		for _, c := range g.Creates {
			asked = append(asked, c.Names...)
		}
	}
	if !slices.Equal(asked, []string{"web-3"}) {
		t.Errorf("created are %v", asked)
	}
}

// TestUnidentifiedCountsOnce: a create got no answer, and the list has a droplet of its name without tags.
func TestUnidentifiedCountsOnce(t *testing.T) {
	s := newScene(inventory.Requested)
	s.unmade(noon.Add(-time.Hour))
	s.also(cloud.Droplet{Droplet: inventory.Droplet{Name: "web-1", ID: 77}, Problem: "no tags"})
	if n := Plan(s.Input).Usage.Droplets; n != 3 {
		t.Errorf("%d droplets are counted, and there are 3", n)
	}
}
