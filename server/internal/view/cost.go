package view

import (
	"slices"
	"time"

	"github.com/doproxy/doproxy/fleet"
	"github.com/doproxy/doproxy/internal/model/launchedetcd"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
)

// SteadyCost returns what a pool costs an hour once it has its desired size and its rollout has ended.
func SteadyCost(st *inventory.State, p *inventory.Pool) (cost inventory.MicroDollars) {
	if p.Members != nil {
		return 0
	}
	staying := stayingDroplets(st, p)
	for _, d := range staying {
		cost += d.PriceHourly
	}
	if missing := p.Desired - len(staying); missing > 0 {
		for _, v := range fleet.PredictPlacement(time.Now(), st, p, staying, missing) {
			cost += v.Price * inventory.MicroDollars(v.Droplets)
		}
	}
	return cost
}

// stayingDroplets returns the droplets with a price that are neither leaving, about to be replaced, nor surplus.
func stayingDroplets(st *inventory.State, p *inventory.Pool) []*inventory.Droplet {
	rollout := st.Rollouts.Get(p.Name)
	hasPrices := st.Report != nil && len(st.Report.Prices) > 0 // without them, a droplet stands for its replacement
	isRolling := hasPrices && release.IsRunning(rollout)

	var protected, others []*inventory.Droplet
	for _, d := range st.PoolDroplets(p.Name) {
		switch {
		case d.Phase.Leaving(), d.PriceHourly == 0:
		case d.Protected:
			protected = append(protected, d)
		case isRolling && d.Generation < rollout.Generation:
		default:
			others = append(others, d)
		}
	}
	room := max(0, p.Desired-len(protected))
	return slices.Concat(protected, others[:min(len(others), room)])
}

// TotalSteadyCost returns the sum of all pools' SteadyCost.
func TotalSteadyCost(st *inventory.State) (cost inventory.MicroDollars) {
	for p := range st.Pools.Values() {
		cost += SteadyCost(st, p)
	}
	return cost
}

// LoadBalancersCost returns what the load balancers cost an hour, in millionths of a US dollar, or nil if that is unknown.
func LoadBalancersCost(st *inventory.State) *int64 {
	sizes := loadBalancerSizes(st)
	if len(sizes) == 0 || st.Report == nil {
		return nil
	}
	var cost int64
	for _, size := range sizes {
		price, isKnown := st.Report.Prices[size]
		if !isKnown {
			return nil
		}
		cost += int64(price)
	}
	return &cost
}

// loadBalancerSizes returns the size of each load balancer that runs once replacements have ended. Only a launched cluster knows.
func loadBalancerSizes(st *inventory.State) (sizes []string) {
	isManaged := st.Machines != nil && st.Settings.LoadBalancers.IsEnabled()
	if launchedetcd.Name(st) != "" && !isManaged {
		for m := range st.Members.Values() {
			sizes = append(sizes, m.Size) // an older agent records none, which has no price
		}
		return sizes
	}
	if st.Machines == nil {
		return nil
	}
	for _, m := range st.Machines.ByName {
		if m.Phase == inventory.MachineActive {
			sizes = append(sizes, m.Size)
		}
	}
	slices.Sort(sizes)

	switch desired := st.Settings.LoadBalancers; {
	case desired == nil, desired.Disabled, desired.Count == 0:
		return sizes
	case desired.Size != "":
		return slices.Repeat([]string{desired.Size}, desired.Count)
	case len(sizes) == 0, len(sizes) == desired.Count:
		return sizes
	default:
		return slices.Repeat(sizes[:1], desired.Count)
	}
}
