package simulation

import (
	"fmt"
	"slices"

	"github.com/doproxy/doproxy/inventory"
)

// dropletLoad is how many requests a second one droplet carries in a pool that follows its load.
const dropletLoad = 100

// loads are changes of what clients ask for.
var loads = []kind{
	{12, func(w *world) (string, func()) {
		if !w.target.isAutoscaled {
			return "", nil
		}
		n := w.random.IntN(8 * dropletLoad)
		return fmt.Sprintf("clients send %s %d requests a second", w.target.name, n), func() { w.setLoad(w.target, float64(n)) }
	}},
}

// setLoad sets the requests per second of a pool.
func (w *world) setLoad(p *poolModel, load float64) {
	w.locked(func() { p.load = load })
	w.SetLoad(p.name, load, 0)
}

// spreadLoads moves the load to the current load balancers, if they have changed. w.mu is held.
func (w *world) spreadLoads() {
	if nodes := w.CurrentNodes(); !slices.Equal(nodes, w.loaded) {
		w.loaded = nodes
		for _, p := range w.pools {
			w.SetLoad(p.name, p.load, 0)
		}
	}
}

func stopAutoscaling(spec *inventory.PoolSpec) {
	spec.Min, spec.Autoscaling = 0, &inventory.Autoscaling{Mode: inventory.AutoscalingOff}
}
