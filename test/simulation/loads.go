package simulation

import (
	"fmt"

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
		return fmt.Sprintf("clients send %s %d requests a second", w.target.name, n), func() { w.SetLoad(w.target.name, float64(n), 0) }
	}},
}

func stopAutoscaling(spec *inventory.PoolSpec) {
	spec.Min, spec.Autoscaling = 0, &inventory.Autoscaling{Mode: inventory.AutoscalingOff}
}
