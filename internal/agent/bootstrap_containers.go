package agent

import (
	"context"
	"slices"
	"time"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/config"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/auth"
)

// maxRegistryRetry keeps a misspelled image from exhausting the registry's rate limit.
const maxRegistryRetry = 10 * time.Minute

// createContainerPools creates the container pools of doproxy.yml, and retries until ctx ends. It runs after the node is ready, so that
// a registry's outage does not keep the node from serving other pools.
func (b *bootstrap) createContainerPools(ctx context.Context) {
	pending := slices.DeleteFunc(slices.Clone(b.cfg.Pools), func(p config.Pool) bool { return p.Template.Container == nil })
	backoff := inventory.Backoff{Min: time.Second, Max: maxRegistryRetry}
	for {
		pending = slices.DeleteFunc(pending, func(p config.Pool) bool {
			err := b.createContainerPool(ctx, p)
			if err != nil && ctx.Err() == nil {
				b.logger.Warn("cannot create a pool of the configuration yet", "pool", p.Name, "error", err)
			}
			return err == nil
		})
		if len(pending) == 0 || backoff.WaitOr(ctx, nil) != nil {
			return
		}
	}
}

// createContainerPool goes through the API, which pins the image and encrypts the secrets. It skips a pool that exists or was deleted.
func (b *bootstrap) createContainerPool(ctx context.Context, p config.Pool) error {
	if !b.isNewPool(b.mirror.State(), p.Name) {
		return nil
	}
	if ordinal, err := inventory.Get(ctx, b.store, b.keys.Ordinal(p.HostnamePrefix)); err != nil || ordinal.Mod != 0 {
		return err
	}
	m := api.SpecToProto(p.PoolSpec)
	m.Desired, m.Etag = new(int32(p.Desired)), api.NoPool
	ctx = auth.NewContext(ctx, auth.Identity{Name: "node:" + b.cfg.Node, Role: inventory.RoleAdmin})
	_, err := b.pools.UpdatePool(ctx, &pb.UpdatePoolRequest{Pool: m, AllowMissing: true})
	return err
}
