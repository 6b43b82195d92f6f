package agent

import (
	"context"
	"fmt"

	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/migrate"
	"github.com/doproxy/doproxy/server"
)

// migrator moves the inventory between this node's stores.
type migrator struct {
	keys   inventory.Keys
	stores map[string]migrate.Store // by name, such as config.StoreRaft
}

// Migrate implements server.Migrator.
func (m *migrator) Migrate(ctx context.Context, do server.Migration, progress func(string)) (server.MigrateResult, error) {
	o := migrate.Options{
		From: m.stores[do.From], To: m.stores[do.To], FromName: do.From, ToName: do.To,
		Keys: m.keys, Progress: progress, Lost: do.Force,
	}
	if do.Abort {
		return server.MigrateResult{}, migrate.Abort(ctx, o)
	}
	r, err := migrate.Run(ctx, o)
	if err != nil {
		return server.MigrateResult{}, err
	}
	return server.MigrateResult{
		Records: r.Records, Digest: r.Digest, Held: r.Held,
		Next: []string{
			fmt.Sprintf("On every node, set `store: %s` in doproxy.yml and restart the agent; until then the node keeps serving but "+
				"applies no changes.", do.To),
			fmt.Sprintf("Once the cluster is healthy, remove the %s block from doproxy.yml.", do.From),
		},
	}, nil
}
