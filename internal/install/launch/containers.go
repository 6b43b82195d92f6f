package launch

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/doproxy/doproxy/internal/config"
	"github.com/doproxy/doproxy/internal/container/registry"
	"github.com/doproxy/doproxy/internal/model/conflict"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
)

// placeContainerPools puts the container pools that name no region into the load balancers' region and VPC. If nothing has chosen that
// region either, both go to the default one.
func (w *spec) placeContainerPools() {
	for i := range w.shared.Pools {
		if t := &w.shared.Pools[i].Template; t.Container != nil && t.Region == "" && len(t.Variants) == 0 {
			w.template.Region = cmp.Or(w.template.Region, config.DefaultRegion)
			t.Region, t.VPC = w.template.Region, cmp.Or(t.VPC, w.template.VPC)
		}
	}
}

// checkContainer looks up a pool's image as the cluster will, and returns the pool with its defaults and volumes.
func (pl *planner) checkContainer(ctx context.Context, pool inventory.PoolSpec) (*inventory.Pool, error) {
	from := pool.Template.Source()
	isSource := func(p config.Pool) bool { return p.Name == from && release.CanShare(&p.Template) }
	if from != "" && !slices.ContainsFunc(pl.shared.Pools, isSource) {
		return nil, fmt.Errorf("template.container.from: %q must name another pool of the file that has its own image", from)
	}
	transport := registry.NewTransport(pl.ssh.dial)
	defer transport.CloseIdleConnections()
	pool, image, err := registry.Preview(ctx, transport, pool, pl.template.Region)
	return &inventory.Pool{PoolSpec: pool, Volumes: conflict.LastingVolumes(image.Digest, image.Volumes)}, err
}
