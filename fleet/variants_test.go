package fleet

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/control/controltest"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
)

// mixedTemplate has three variants in two regions.
func mixedTemplate() inventory.Template {
	return inventory.Template{Image: "debian-12-x64", Variants: []inventory.Variant{
		{Name: "large", Region: "fra1", Size: "big"},
		{Name: "small", Region: "fra1", Size: "small"},
		{Name: "far", Region: "ams3", Size: "small"},
	}}
}

var mixedSizes = inventory.Sizes{
	Prices: map[string]inventory.MicroDollars{"small": 10_000, "big": 50_000}, VCPUs: map[string]int{"small": 1, "big": 4},
}

// mixedScene is a pool of three that serve and are of variants, which wants six.
func mixedScene(variants ...string) *scene {
	s := newScene(inventory.Serving)
	s.pool.Desired, s.pool.Max, s.pool.Template = 6, 20, mixedTemplate()
	sizes := mixedSizes
	sizes.Prices, sizes.ListedAt = maps.Clone(sizes.Prices), noon
	s.Facts.EndPrices(answer(noon, noon, sizes, nil))
	for i, name := range variants {
		d := s.State.Droplets.Get(fmt.Sprintf("web-%d", i))
		all := s.pool.Template.Resolve()
		v := &all[slices.IndexFunc(all, func(v inventory.Variant) bool { return v.Name == name })]
		t := s.pool.Template.Of(v)
		d.Variant, d.Region, d.Size, d.TemplateHash = v.Name, v.Region, v.Size, t.Hash()
	}
	return s
}

// placed returns how many new droplets there are of each variant: "1 far, 2 small".
func placed(d Decision) string {
	counts := map[string]int{}
	for _, g := range d.Groups {
		for _, w := range g.Writes {
			if w.Droplet != nil && w.Droplet.Mod == 0 {
				counts[w.Droplet.Variant]++
			}
		}
	}
	var all []string
	for _, name := range slices.Sorted(maps.Keys(counts)) {
		all = append(all, fmt.Sprint(counts[name], " ", name))
	}
	return strings.Join(all, ", ")
}

func TestPlacement(t *testing.T) {
	refuse := func(s *scene, name string, until time.Time, field string) {
		for _, v := range s.pool.Template.Resolve() {
			if v.Name == name {
				one := s.pool.Template.Of(&v)
				s.pool.RefusedVariants = append(s.pool.RefusedVariants, inventory.RefusedVariant{
					Variant: name, TemplateHash: one.Hash(), Since: noon.Add(-time.Minute), RetryAt: until, Failures: 1, Reason: "sold out", Field: field,
				})
			}
		}
	}
	for _, test := range []struct {
		name      string
		placement string
		set       func(*scene)
		want      string
		condition string // its key
		says      string
	}{
		{"by priority", "", nil, "3 large", "", ""},
		{"given priorities", inventory.PlaceByPriority, func(s *scene) { s.pool.Template.Variants[0].Priority = 1 }, "3 small", "", ""},
		{"cheapest for its capacity", inventory.PlaceCheapest, nil, "3 small", "", ""},
		{"cheapest of given capacities", inventory.PlaceCheapest, func(s *scene) {
			s.pool.Template.Variants[0].Capacity, s.pool.Template.Variants[1].Capacity, s.pool.Template.Variants[2].Capacity = 10, 1, 1
		}, "3 large", "", ""},
		{"by shares, of which large ones have too many", inventory.PlaceByShares, nil, "1 far, 2 small", "", ""},
		{"as many in each region", inventory.PlaceSpread, nil, "3 far", "", ""},
		{"the first is sold out", "", func(s *scene) { refuse(s, "large", noon.Add(time.Minute), "") }, "3 small",
			"variant web large", "sold out; other variants are tried instead, and it will be retried after 12:01:00Z"},
		{"it was, and may be there again", "", func(s *scene) { refuse(s, "large", noon, "") }, "3 large", "", ""},
		{"the first can never be", "", func(s *scene) { refuse(s, "large", noon, "template.size") }, "3 small",
			"variant web large", "correct template.variants[0].size with `doproxy apply`"},
		{"no other can be had in its place", "", func(s *scene) {
			refuse(s, "large", noon.Add(time.Minute), "")
			refuse(s, "small", noon.Add(time.Minute), "")
			refuse(s, "far", noon.Add(time.Minute), "template.size")
		}, "", "variant web large", "variant large: sold out; it will be retried after 12:01:00Z"},
		{"none can be had", "", func(s *scene) {
			for _, name := range []string{"large", "small", "far"} {
				refuse(s, name, noon.Add(time.Minute), "")
			}
		}, "", "variant.none web", "3 of 6 desired droplets wait: no variant is available; large: rejected, next attempt at 12:01:00Z: sold out; small"},
		{"a price is not known, which a limit of cost needs", "", func(s *scene) {
			s.State.Settings = &inventory.Settings{Limits: inventory.Limits{CostHourly: 900_000}}
			delete(s.Facts.Prices, "big")
			for d := range s.State.Droplets.Values() {
				d.PriceHourly = 50_000
			}
		}, "3 small", "", ""},
		{"prices of yesterday", inventory.PlaceCheapest, func(s *scene) { s.Facts.ListedAt = noon.Add(-24 * time.Hour) }, "3 small",
			"prices web", "with stale prices from 20"},
		{"the limit of cost leaves room for small ones", "", func(s *scene) {
			s.State.Settings = &inventory.Settings{Limits: inventory.Limits{CostHourly: 210_000}}
		}, "1 large, 1 small", "limit.cost_hourly web", "small: it costs $0.01 an hour, but only $0.00 of limits.cost_hourly remains; far"},
	} {
		t.Run(test.name, func(t *testing.T) {
			s := mixedScene("large", "large", "large")
			s.pool.Policy.Placement = test.placement
			if test.set != nil {
				test.set(s)
			}
			d := Plan(s.Input)
			if got := placed(d); got != test.want {
				t.Errorf("new droplets are %q, want %q", got, test.want)
			}
			if got := noteOf(d, test.condition); !strings.Contains(got, test.says) || test.condition == "" && len(d.Conditions) > 0 {
				t.Errorf("the condition is %q in %s", got, story(d))
			}
		})
	}
}

// Of six droplets that all serve, the pool gives up three.
func TestScaleInOrders(t *testing.T) {
	for _, test := range []struct{ order, placement, want string }{
		{"", "", "web-3 web-4 web-5"}, // the large ones are preferred
		{"", inventory.PlaceCheapest, "web-0 web-1 web-2"},
		{"", inventory.PlaceByShares, "web-1 web-2 web-5"},
		{inventory.OldestFirst, "", "web-3 web-4 web-5"},
		{inventory.DearestFirst, "", "web-0 web-1 web-2"},
		{inventory.LeastLoadedFirst, "", "web-1 web-4 web-5"},
		{inventory.KeepSpread, "", "web-2 web-3 web-5"},
	} {
		t.Run(strings.TrimSpace(test.order+" "+test.placement), func(t *testing.T) {
			s := mixedScene("large", "large", "large")
			variants, ids := s.pool.Template.Resolve(), []int64{1000, 1001, 1002}
			for i, variant := range []int{1, 2, 2} { // one small one, and two far ones
				d := *s.State.Droplets.Get("web-0")
				v := variants[variant]
				one := s.pool.Template.Of(&v)
				d.Name, d.ID, d.TemplateHash, d.Variant = fmt.Sprintf("web-%d", i+3), int64(1003+i), one.Hash(), v.Name
				d.Region, d.Size, d.PrivateIPv4 = v.Region, v.Size, netip.AddrFrom4([4]byte{10, 0, 0, byte(i + 3)})
				s.State.Droplets.Set(d.Name, &d)
				ids = append(ids, d.ID)
			}
			for name, d := range s.State.Droplets.All() {
				d := *d
				d.Created = noon.Add(-time.Hour) // all at once: names decide
				d.Capacity, d.Weight = 1, 25
				if d.Variant == "large" {
					d.Capacity, d.Weight = 4, 100
				}
				s.State.Droplets.Set(name, &d)
			}
			for node := range s.State.Nodes.Keys() {
				sessions := map[string]float64{"web-0": 4, "web-1": 1, "web-2": 8, "web-3": 3}
				s.State.Samples.Set(node, &inventory.Samples{Node: node, Pools: map[string]inventory.PoolSample{"web": {Sessions: sessions}}})
			}
			s.list(noon.Add(-time.Second), ids...)
			s.pool.Desired, s.pool.ScaleInAllowance = 3, 3
			s.pool.Policy.ScaleInOrder, s.pool.Policy.Placement = test.order, test.placement
			var leaving []string
			for _, g := range Plan(s.Input).Groups {
				for _, w := range g.Writes {
					if w.Droplet != nil && w.Droplet.Phase == inventory.Draining {
						leaving = append(leaving, w.Droplet.Name)
					}
				}
			}
			slices.Sort(leaving)
			if got := strings.Join(leaving, " "); got != test.want {
				t.Errorf("%s leave, want %s", got, test.want)
			}
		})
	}
}

// A pool that is scaled in while its preferred variant is sold out gives up the names that wait for one, and then makeshifts.
func TestScaleInWhileSoldOut(t *testing.T) {
	s := mixedScene("large", "large", "small")
	large := s.State.Droplets.Get("web-0").TemplateHash
	for i := 3; i < 5; i++ {
		d := inventory.Droplet{Name: fmt.Sprintf("web-%d", i), Pool: "web", Phase: inventory.Requested, Created: noon, Variant: "large", TemplateHash: large, Mod: 1}
		s.State.Droplets.Set(d.Name, &d)
	}
	s.pool.RefusedVariants = []inventory.RefusedVariant{{Variant: "large", TemplateHash: large, Since: noon, RetryAt: noon.Add(time.Hour)}}
	s.pool.Desired, s.pool.ScaleInAllowance, s.pool.NextOrdinal = 2, 3, 5
	if got := story(Plan(s.Input)); !strings.Contains(got, "web-2 draining") || strings.Contains(got, "web-1 draining") {
		t.Error(got)
	}
}

// A droplet that waits while its pool's variants are taken away is made of the template, and no reason of a variant stays with it.
func TestWaitingDropletLosesItsVariant(t *testing.T) {
	s := mixedScene("large", "large", "large")
	d := inventory.Droplet{
		Name: "web-3", Pool: "web", Phase: inventory.Requested, Created: noon, Variant: "large", Placed: "by priority",
		TemplateHash: s.State.Droplets.Get("web-0").TemplateHash, Mod: 1,
	}
	s.State.Droplets.Set(d.Name, &d)
	s.pool.Desired, s.pool.NextOrdinal, s.pool.Template = 4, 4, inventory.Template{Region: "fra1", Size: "small", Image: "debian-12-x64"}
	for _, g := range Plan(s.Input).Groups {
		for _, w := range g.Writes {
			if w.Droplet != nil && w.Droplet.Name == "web-3" && (w.Droplet.Size != "small" || w.Droplet.Variant != "" || w.Droplet.Placed != "") {
				t.Errorf("%+v", w.Droplet)
			}
		}
		for _, e := range g.Events {
			if e.Droplet == "web-3" && e.Message != "" {
				t.Errorf("an event says %q", e.Message)
			}
		}
	}
}

// However many droplets are replaced at once, those in their places are spread as if the others were gone.
func TestPlacementOfManyReplacements(t *testing.T) {
	in := resting(40)
	pool := in.State.Pools.Get("web")
	pool.Template, pool.Policy.Placement = mixedTemplate(), inventory.PlaceSpread
	pool.Rollout = &inventory.RolloutPolicy{MaxSurge: new(inventory.Percent(100))}
	in.Facts.EndPrices(answer(in.Now, in.Now, mixedSizes, nil))
	in.State.Rollouts.Set("web", &inventory.Rollout{Pool: "web", Generation: 2, ReplaceBefore: 2, Phase: inventory.RolloutProgressing, Since: in.Now})
	for d := range in.State.Droplets.Values() {
		d.TemplateHash, d.Region, d.Size = pool.Template.Hashes()[0], "fra1", "big"
	}
	if got := placed(Plan(in)); got != "20 far, 20 large" {
		t.Errorf("new droplets are %s", got)
	}
}

// A rebalance replaces what the pool's placement would not choose today, and nothing else.
func TestRebalance(t *testing.T) {
	for _, test := range []struct {
		name, placement string
		have            []string
		set             func(*scene)
		want            string // variants of new droplets; empty ends the rebalance
	}{
		{"none is misplaced", "", []string{"large", "large", "large"}, nil, ""},
		{"small ones were a makeshift", "", []string{"small", "large", "small"}, nil, "1 large"},
		{"the large ones are still sold out", "", []string{"small", "large", "small"}, func(s *scene) {
			v := s.pool.Template.Resolve()[0]
			one := s.pool.Template.Of(&v)
			s.pool.RefusedVariants = []inventory.RefusedVariant{{Variant: "large", TemplateHash: one.Hash(), RetryAt: noon.Add(time.Hour), Since: noon}}
		}, ""},
		{"dear ones", inventory.PlaceCheapest, []string{"large", "small", "far"}, nil, "1 small"},
		{"a region has all", inventory.PlaceSpread, []string{"small", "large", "small"}, nil, "1 far"},
		{"regions are even", inventory.PlaceSpread, []string{"small", "large", "far"}, nil, ""},
		{"shares are kept", inventory.PlaceByShares, []string{"small", "large", "far"}, nil, ""},
		{"shares are not kept", inventory.PlaceByShares, []string{"large", "large", "far"}, nil, "1 small"},
	} {
		t.Run(test.name, func(t *testing.T) {
			s := mixedScene(test.have...)
			s.pool.Desired, s.pool.Policy.Placement = 3, test.placement
			s.pool.Rebalance = &inventory.Rebalance{Since: noon.Add(-time.Minute)}
			if test.set != nil {
				test.set(s)
			}
			d := Plan(s.Input)
			isOver := strings.Contains(dump(d.Groups), string(condition.PoolRebalanced))
			if got := placed(d); got != test.want || isOver != (test.want == "") {
				t.Errorf("new droplets are %q, want %q; over: %v", got, test.want, isOver)
			}
		})
	}
}

// What a server gets is in proportion to its capacity.
func TestServerWeights(t *testing.T) {
	for _, test := range []struct {
		name               string
		large, small       int // capacities given
		wantLarge, wantFar int
	}{
		{"vCPUs", 0, 0, 100, 25},
		{"given", 3, 2, 100, 67},
		{"the smallest keeps weight 10", 20, 1, 200, 10},
		{"as far as HAProxy's range goes", 100, 1, 256, 10},
	} {
		t.Run(test.name, func(t *testing.T) {
			s := mixedScene("large", "small", "far")
			s.pool.Desired = 3
			v := s.pool.Template.Variants
			v[0].Capacity, v[1].Capacity, v[2].Capacity = test.large, test.small, test.small
			weights := map[string]int{}
			for _, g := range Plan(s.Input).Groups {
				for _, w := range g.Writes {
					weights[w.Droplet.Variant] = w.Droplet.Weight
				}
			}
			if weights["large"] != test.wantLarge || weights["far"] != test.wantFar {
				t.Errorf("%v", weights)
			}
		})
	}
}

// TestUnknownSize: a variant that cannot exist does not keep the others from their weights.
func TestUnknownSize(t *testing.T) {
	s := mixedScene("large", "small", "far")
	s.pool.Desired = 3
	s.pool.Template.Variants = append(s.pool.Template.Variants, inventory.Variant{Name: "wrong", Region: "fra1", Size: "none"})
	s.pool.Template.Variants[0].Name = "renamed"
	weights := map[string]int{}
	for _, g := range Plan(s.Input).Groups {
		for _, w := range g.Writes {
			weights[w.Droplet.Variant] = w.Droplet.Weight
		}
	}
	if weights["renamed"] != 100 || weights["small"] != 25 {
		t.Errorf("%v", weights)
	}
}

// TestMixedPool lets sizes sell out and come back, prices matter, and everything else go wrong.
//
//test:tier full (slow)
func TestMixedPool(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := newWorld(t)
		w.prices, w.vcpus, w.surge = mixedSizes.Prices, mixedSizes.VCPUs, 8
		const limit = 600_000
		w.Put(w.Keys.Settings(), inventory.Settings{Limits: inventory.Limits{CostHourly: limit}})
		p := *w.State().Pools.Get("web")
		p.Template = mixedTemplate()
		p.Policy.Placement = controltest.Pick(w.World, "placement", inventory.Placements...)
		w.Put(w.Keys.Pool("web"), p)
		w.scale("web", w.Number("at first", 0, 12))
		actions := w.actions()
		for _, v := range p.Template.Resolve() {
			actions[v.Name+" is sold out, or there again"] = func() {
				if !w.soldOut[v.Size+v.Region] {
					w.soldOut[v.Size+v.Region] = true
				} else {
					delete(w.soldOut, v.Size+v.Region)
				}
			}
		}
		rebalance := func() {
			p := *w.State().Pools.Get("web")
			p.Rebalance = &inventory.Rebalance{Since: w.Now}
			w.Put(w.Keys.Pool("web"), p)
		}
		actions["a rebalance is asked for"] = rebalance
		step := func() {
			w.step()
			var cost inventory.MicroDollars
			for _, d := range w.droplets {
				if d.lives(w.Now) {
					cost += w.prices[d.Size]
				}
			}
			if cost > limit {
				w.T.Fatalf("the droplets cost %s", cost)
			}
		}
		w.Repeat(step, actions)
		clear(w.soldOut)
		if p := w.State().Pools.Get("web"); p.Desired > 12 { // a larger one may have no room below the limit
			w.scale("web", 12)
		}
		w.converge()
		rebalance()
		w.converge()
		for _, d := range w.State().Droplets.All() {
			if sim := w.droplets[d.ID]; sim.Size != d.Size || sim.Region != d.Region || d.Weight == 0 {
				w.T.Fatalf("%s is a %s in %s, and on record a %s in %s of weight %d", d.Name, sim.Size, sim.Region, d.Size, d.Region, d.Weight)
			}
		}
	})
}

// sell refuses droplets of sizes that are sold out.
func (w *world) sell(t inventory.Template) error {
	if len(t.Variants) > 0 || w.vcpus != nil && !slices.Contains(slices.Collect(maps.Keys(w.prices)), t.Size) {
		w.T.Fatalf("a droplet is asked for of %s", dump(t))
	}
	if w.soldOut[t.Size+t.Region] {
		return &cloud.RefusedError{Status: 422, ID: "unprocessable_entity", Message: "Size is not available in this region.", Capacity: true}
	}
	return nil
}

// A dry run of a rebalance knows what leaves.
func TestPredictRebalance(t *testing.T) {
	s := mixedScene("large", "small", "far")
	s.pool.Desired = 3
	s.pool.Rollout = &inventory.RolloutPolicy{MaxSurge: new(inventory.Percent(100))}
	s.State.Report = &inventory.Report{Sizes: mixedSizes}
	s.State.Rollouts.Set("web", &inventory.Rollout{Pool: "web", Generation: 2, Stable: 2, Phase: inventory.RolloutComplete})
	for d := range s.State.Droplets.Values() {
		d.Generation, d.Served = 2, noon.Add(-time.Second) // too young to count yet
	}
	after := *s.State
	next := *s.pool
	next.Rebalance = &inventory.Rebalance{Since: noon}
	after.Pools.Set("web", &next)
	p := Predict(noon, s.State, &after)
	if len(p.Creates) != 2 || len(p.Drains) != 2 || p.CostAfter != 150_000 {
		t.Errorf("%d creates, %d drains, cost %s: %+v", len(p.Creates), len(p.Drains), p.CostAfter, p.Conditions)
	}

	waiting := next
	waiting.Outages = []inventory.RegionOutage{{Region: "ams3", Since: noon.Add(-time.Hour)}}
	after.Pools.Set("web", &waiting)
	p = Predict(noon, s.State, &after)
	if len(p.Creates) != 0 || !slices.ContainsFunc(p.Conditions, func(c inventory.Condition) bool { return c.Type == condition.RebalanceWaiting }) {
		t.Errorf("during an outage: %d creates: %+v", len(p.Creates), p.Conditions)
	}
}

// TestPredictRebalanceWithRefusedDroplet: a droplet that waits because it was refused is not named as created and as deleted.
func TestPredictRebalanceWithRefusedDroplet(t *testing.T) {
	for _, variant := range []string{"large", "small", "far"} {
		s := mixedScene("large", "small", "far")
		s.pool.Desired, s.pool.NextOrdinal = 4, 4
		waiting := *mixedScene(variant, "small", "far").State.Droplets.Get("web-0")
		waiting.Name = "web-3"
		waiting.Phase, waiting.ID, waiting.Reason, waiting.ReasonType = inventory.Requested, 0, "sold out", inventory.ReasonRefused
		s.State.Droplets.Set("web-3", &waiting)
		after := *s.State
		next := *s.pool
		next.Rebalance = &inventory.Rebalance{Since: noon}
		after.Pools.Set("web", &next)
		p := Predict(noon, s.State, &after)
		for _, name := range hostnames(p.Creates) {
			if slices.Contains(hostnames(p.Deletes), name) {
				t.Errorf("%s waits, and %s is created and deleted", variant, name)
			}
		}
		if len(p.Creates) != len(p.Deletes)+1 {
			t.Errorf("%s waits: created %v, deleted %v", variant, hostnames(p.Creates), hostnames(p.Deletes))
		}
	}
}

// A droplet whose variant was refused becomes one of another, with the same pass and an event that says why.
func TestRefusedVariantIsPassedOver(t *testing.T) {
	s := mixedScene("large", "large", "large")
	s.pool.Desired = 4
	var create Create
	for _, g := range Plan(s.Input).Groups {
		for _, w := range g.Writes {
			if w.Pool != nil {
				s.State.Pools.Set("web", w.Pool)
			} else {
				d := *w.Droplet
				d.Mod++
				s.State.Droplets.Set(d.Name, &d)
			}
		}
		for _, create = range g.Creates {
			s.Facts.StartCreate(create, noon)
		}
	}
	s.Facts.EndCreate(create, answer[[]cloud.Droplet](noon, noon, nil, &cloud.RefusedError{Message: "Size is not available in this region.", Capacity: true}))
	d := Plan(s.Input)
	if len(d.Groups) != 1 || len(d.Groups[0].Creates) != 1 || d.Groups[0].Creates[0].Template.Size != "small" || d.Groups[0].Writes[0].Pool.Failures != 0 {
		t.Fatalf("%s", story(d))
	}
	if e := d.Groups[0].Events; len(e) != 1 || !strings.HasPrefix(e[0].Message, "variant small, by priority; large: rejected, next attempt at ") {
		t.Errorf("the events are %+v", e)
	}
}

// A rebalance whose variant cannot be had after all makes none of another in its place, and ends.
func TestRebalanceWhileSoldOut(t *testing.T) {
	s := mixedScene("small", "small", "small")
	s.pool.Desired, s.pool.Rebalance = 3, &inventory.Rebalance{Since: noon}
	write := func(d Decision) (created []string) {
		for _, g := range d.Groups {
			for _, w := range g.Writes {
				switch {
				case w.Pool != nil:
					p := *w.Pool
					s.State.Pools.Set("web", &p)
				case w.Delete:
					s.State.Droplets.Delete(w.Droplet.Name)
				case w.Droplet != nil:
					d := *w.Droplet
					d.Mod++
					s.State.Droplets.Set(d.Name, &d)
				}
			}
			for _, c := range g.Creates {
				s.Facts.StartCreate(c, noon)
				created = append(created, c.Template.Size)
				s.Facts.EndCreate(c, answer[[]cloud.Droplet](noon, noon, nil, &cloud.RefusedError{Message: "sold out", Capacity: true}))
			}
		}
		return created
	}
	var created []string
	for range 5 {
		d := Plan(s.Input)
		t.Log(story(d))
		created = append(created, write(d)...)
	}
	if got := strings.Join(created, " "); got != "big" || s.State.Pools.Get("web").Rebalance != nil || s.State.Droplets.Len() != 3 {
		t.Errorf("created are %s of %d, and the rebalance is %v", got, s.State.Droplets.Len(), s.State.Pools.Get("web").Rebalance)
	}
}

// TestRebalanceBesideAdoptedDroplet: its place is not free, so the surge must not raise the variants' shares.
func TestRebalanceBesideAdoptedDroplet(t *testing.T) {
	s := mixedScene("small", "large")
	s.State.Droplets.Get("web-2").Adopted = true
	s.pool.Desired, s.pool.Policy.Placement = 2, inventory.PlaceByShares
	s.pool.Rebalance = &inventory.Rebalance{Since: noon.Add(-time.Minute)}
	s.d.Replaces, s.d.Since = "web-0", noon.Add(-time.Hour)
	if d := Plan(s.Input); !strings.Contains(story(d), "web-0 draining") || !strings.Contains(dump(d.Groups), "to rebalance the pool") {
		t.Error(story(d), dump(d.Groups))
	}
}
