package serving

import (
	"maps"
	"slices"

	"github.com/doproxy/doproxy/inventory"
)

// Receivers returns the sorted names of the pools that get the requests for a pool's routes: those with a weight in its split, or else
// the pool itself. A split of only some routes does not count.
func Receivers(p *inventory.Pool) []string {
	if p.Backend.HasRouteSplit() {
		return []string{p.Name}
	}
	return slices.Sorted(maps.Keys(p.SplitWeights()))
}

// ServersOfRoutes returns the serving droplets of a pool's Receivers. p may be a version that is not stored yet.
func ServersOfRoutes(st *inventory.State, p *inventory.Pool) (all []*inventory.Droplet) {
	for _, pool := range Receivers(p) {
		for _, d := range st.PoolServers(pool) {
			if d.Phase == inventory.Serving {
				all = append(all, d)
			}
		}
	}
	return all
}

// AreRoutesAtZero reports whether all of a pool's Receivers are meant to have no droplet.
func AreRoutesAtZero(pools inventory.Pools, p *inventory.Pool) bool {
	return !slices.ContainsFunc(Receivers(p), func(name string) bool {
		receiver := pools.Get(name)
		return receiver != nil && (receiver.Desired > 0 || receiver.Members != nil)
	})
}
