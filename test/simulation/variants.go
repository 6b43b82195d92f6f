package simulation

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/internal/config"
	"github.com/doproxy/doproxy/inventory"
)

// remoteRegion has no load balancer.
const remoteRegion = "fra1"

var (
	allVariants = []inventory.Variant{
		{Name: "small", Region: "nyc3", Size: "s-1vcpu-1gb"},
		{Name: "large", Region: "nyc3", Size: "s-2vcpu-4gb"},
		{Name: "remote", Region: remoteRegion, Size: "s-1vcpu-1gb"},
	}
	placements = []string{inventory.PlaceByPriority, inventory.PlaceCheapest, inventory.PlaceByShares, inventory.PlaceSpread}
)

// variantFaults are the active faults of sizes and regions.
type variantFaults struct {
	isSoldOut bool
	// unreachable has the droplets that the outage of the remote region has hit; nil without an outage. The world's mu guards it.
	unreachable map[int]bool
}

// startVariants spreads the first pool over sizes and regions, which sell out and fail. Other pools may get variants later.
func startVariants(w *world, random *rand.Rand) hooks {
	faults := &variantFaults{}
	_, first := drawVariants(random)
	return hooks{
		configure: func(_ string, f *config.File) {
			for i := range f.Pools {
				f.Pools[i].Backend.RemoteAddress = inventory.RemotePrivate
			}
			first(&f.Pools[0].PoolSpec)
		},
		prepare: func() { w.PeerRegion(remoteRegion) },
		events:  4,
		kinds: []kind{
			{3, func(w *world) (string, func()) {
				what, change := drawVariants(w.random)
				return "apply " + what + " to " + w.target.name, func() { w.applyPool(w.target.name, change) }
			}},
			{2, func(w *world) (string, func()) { return w.ask("rebalance", w.target.name, "--no-wait") }},
			{3, faults.sellOut},
			{2, faults.failRegion},
		},
		check: func(*inventory.State) {
			for _, d := range w.existing {
				if faults.unreachable != nil && d.Region == remoteRegion && !d.Behaviour.NoApp {
					faults.unreachable[d.ID] = true
					w.killApp(d.ID)
				}
			}
		},
		converge: w.awaitRegions,
		verify:   w.checkVariants,
	}
}

func drawVariants(random *rand.Rand) (string, func(*inventory.PoolSpec)) {
	var variants []inventory.Variant
	var names []string
	for _, i := range random.Perm(len(allVariants))[:2+random.IntN(2)] {
		variants, names = append(variants, allVariants[i]), append(names, allVariants[i].Name)
	}
	placement := placements[random.IntN(len(placements))]
	return fmt.Sprintf("variants %v by %s", names, placement), func(spec *inventory.PoolSpec) {
		spec.Template.Variants, spec.Policy.Placement = variants, placement
	}
}

func (f *variantFaults) sellOut(w *world) (string, func()) {
	v, d, isListed := allVariants[w.random.IntN(len(allVariants))], time.Minute+w.span(), w.random.IntN(2) == 0
	if f.isSoldOut {
		return "", nil
	}
	set := func(soldOut ...dosim.SoldOut) {
		f.isSoldOut = len(soldOut) > 0
		w.must(w.Cloud.SetSoldOut(w.Context(), soldOut...))
	}
	return fmt.Sprintf("%s is sold out in %s for %s", v.Size, v.Region, d), func() {
		set(dosim.SoldOut{Size: v.Size, Region: v.Region, Listed: isListed})
		w.endAfter(d, v.Size+" is available", func() { set() })
	}
}

func (f *variantFaults) failRegion(w *world) (string, func()) {
	d := time.Minute + w.span()
	if f.unreachable != nil {
		return "", nil
	}
	set := func(unreachable map[int]bool) {
		w.mu.Lock()
		defer w.mu.Unlock()
		for id := range f.unreachable {
			_, _ = w.Cloud.SetDroplet(w.Context(), id, dosim.DropletChange{NoApp: new(false)}) // it may be gone
		}
		f.unreachable = unreachable
	}
	return fmt.Sprintf("%s is unreachable for %s", remoteRegion, d), func() {
		set(map[int]bool{})
		w.endAfter(d, remoteRegion+" is reachable", func() { set(nil) })
	}
}

// awaitRegions waits for the end of each outage, which takes 10 minutes after its region is reachable, or up to 80 if it is a repeated one.
func (w *world) awaitRegions() {
	repeats := 0
	for p := range w.State().Pools.Values() {
		for _, o := range p.Outages {
			repeats = max(repeats, o.Count-1)
		}
	}
	extension := 10*time.Minute<<min(repeats, 3) - 10*time.Minute

	w.awaitWithin(awaitLimit+extension, "all regions are stable", func() error {
		for p := range w.State().Pools.Values() {
			for _, o := range p.Outages {
				if o.EndedAt.IsZero() {
					return fmt.Errorf("%s of pool %s is not", o.Region, p.Name)
				}
			}
		}
		return nil
	})
}

// checkVariants: every droplet that doproxy created is one of its pool's variants.
func (w *world) checkVariants() {
	state := w.State()
	for _, d := range w.ExistingDroplets() {
		record := state.Droplets.Get(d.Name)
		if record == nil || record.Adopted {
			continue
		}
		variants := state.Pools.Get(record.Pool).Template.Variants
		matches := func(v inventory.Variant) bool { return v.Region == d.Region && v.Size == d.Size }
		if len(variants) > 0 && !slices.ContainsFunc(variants, matches) {
			w.failf("%s is %s in %s, which is not a variant of its pool", d.Name, d.Size, d.Region)
		}
	}
}
