package simulation

import (
	"fmt"

	"github.com/doproxy/doproxy/internal/config"
	"github.com/doproxy/doproxy/inventory"
)

// dropletLoad is how many requests a second one droplet carries in a pool that follows its load.
const dropletLoad = 100

// loads are changes of what clients ask for.
var loads = []kind{
	{12, func(w *world) (string, func()) {
		if !w.followsLoad {
			return "", nil
		}
		n := w.random.IntN(8 * dropletLoad)
		return fmt.Sprintf("clients send %d requests a second", n), func() { w.SetLoad(pool, float64(n), 0) }
	}},
}

// configure gives a cluster its first limit, and a pool that follows its load if this history has one.
func (w *world) configure(node string, f *config.File) {
	f.Limits = inventory.Limits{Droplets: new(firstLimit)}
	if w.followsLoad {
		f.Pools[0].Min = 1
		f.Pools[0].Autoscaling = &inventory.Autoscaling{Mode: inventory.AutoscalingOn, RequestsPerSecond: dropletLoad}
	}
	for _, active := range w.features {
		if active.configure != nil {
			active.configure(node, f)
		}
	}
}

// sizeByHand has the pool no longer follow its load.
func (w *world) sizeByHand() {
	if w.followsLoad {
		image := w.State().Pools.Get(pool).Template.Image
		w.Doproxy("apply", "--no-wait", "-f", w.file(poolWith(image)+"  autoscaling: {mode: \"off\"}\n"))
	}
}
