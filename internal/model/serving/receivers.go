package serving

import (
	"maps"
	"slices"

	"github.com/doproxy/doproxy/inventory"
)

// Receivers returns the sorted names of the pools that get the requests for a pool's routes: those with a weight in its split, or else
// the pool itself. A split of only some routes does not count.
func Receivers(p *inventory.Pool) []string {
	hasNoSplit := len(p.Backend.Split) == 0 && p.Shift == nil
	if hasNoSplit || p.Backend.HasRouteSplit() {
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

// AreRoutesStarting reports whether a pool's Receivers need more droplets to serve before they get its routes.
func AreRoutesStarting(st *inventory.State, p *inventory.Pool) bool {
	isStarting := func(pool string) bool { return isMostlyStarting(st, pool) }
	return len(ServersOfRoutes(st, p)) == 0 || slices.ContainsFunc(Receivers(p), isStarting)
}

// isMostlyStarting reports whether fewer of a pool's droplets serve than are starting, so that the first would get too much load.
func isMostlyStarting(st *inventory.State, pool string) bool {
	var ready, starting int
	for _, d := range st.PoolServers(pool) {
		switch {
		case d.Phase == inventory.Serving:
			ready++
		case !d.Phase.Leaving() && d.ReasonType == "":
			starting++
		}
	}
	return ready < starting
}
