package agent

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/cloud/digitalocean"
	"github.com/doproxy/doproxy/internal/config"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/mirror"
	"github.com/doproxy/doproxy/node"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

const (
	minRetry = 100 * time.Millisecond
	maxRetry = 5 * time.Second
)

// bootstrap writes what only the first agent of a cluster writes: its meta record, and
// the pools and settings that the configuration defines.
type bootstrap struct {
	cfg     *config.Config
	store   inventory.Store
	keys    inventory.Keys
	mirror  *mirror.Mirror
	journal *inventory.Journal
	cloud   func(uid string) (*digitalocean.Client, error)
	pools   pb.PoolServiceServer
	logger  *slog.Logger
	now     func() time.Time

	known *inventory.State // from disk, before the store was read
	done  atomic.Bool
	retry chan struct{} // has room for one: there is a reason to try again at once
}

// isDone says whether the cluster has its first records.
func (b *bootstrap) isDone() bool { return b.done.Load() }

// run tries until the cluster has its first records, or ctx ends.
func (b *bootstrap) run(ctx context.Context) error {
	backoff := inventory.Backoff{Min: minRetry, Max: maxRetry}
	for {
		err := b.writeFirstRecords(ctx)
		if err == nil {
			b.done.Store(true)
			b.createContainerPools(ctx)
			return nil
		}
		if ctx.Err() != nil {
			return nil
		}
		b.logger.Warn("cannot initialize the cluster's records yet", "error", err)
		if backoff.WaitOr(ctx, b.retry) != nil {
			return nil
		}
	}
}

// hurry has the first records written at once to a store that has just begun, and waits
// for them and for this node's membership, so that who began it can go on. A node that knew a cluster writes none.
func (b *bootstrap) hurry(ctx context.Context) {
	if b.known.Meta != nil {
		return
	}
	b.mirror.Retry()
	select {
	case b.retry <- struct{}{}:
	default:
	}
	ctx, cancel := context.WithTimeout(ctx, 2*maxRetry)
	defer cancel()
	for tick := time.Tick(minRetry / 4); !b.isDone() || b.mirror.State().Members.Get(b.cfg.Node) == nil; {
		select {
		case <-tick:
		case <-ctx.Done():
			return
		}
	}
}

// writeFirstRecords writes what the cluster lacks. A node that knew the cluster before
// writes nothing into a store that has lost it: that would give a wiped store a new
// identity, or pools that want no droplets.
func (b *bootstrap) writeFirstRecords(ctx context.Context) error {
	if b.known.Meta == nil {
		if _, err := inventory.EnsureMeta(ctx, b.store, b.keys); err != nil {
			return err
		}
	}
	meta, err := inventory.Get(ctx, b.store, b.keys.Meta())
	if err != nil {
		return err
	}
	waitCtx, cancel := context.WithTimeout(ctx, maxRetry)
	defer cancel()
	state, err := b.mirror.WaitRevision(waitCtx, meta.Mod)
	if err != nil || state.Err != nil || state.Meta == nil {
		return errors.Join(node.ErrNoCluster, state.Err)
	}
	if meta.Mod, err = inventory.EnsureHashKey(ctx, b.store, b.keys, state.Meta); err != nil {
		return fmt.Errorf("create the hash key: %w", err)
	}
	if err := b.writeSettings(ctx, state, meta.Mod); err != nil {
		return fmt.Errorf("store the initial limits and ingress: %w", err)
	}
	for _, p := range b.cfg.Pools {
		if p.Template.Container != nil || !b.isNewPool(state, p.Name) {
			continue
		}
		if err := b.createPool(ctx, state, p, meta.Mod); err != nil {
			return fmt.Errorf("pool %s of %s: %w", p.Name, b.cfg.File, err)
		}
	}
	return nil
}

// isNewPool is false for a pool that existed or has droplets, even if its record was deleted by a request or by accident.
func (b *bootstrap) isNewPool(state *inventory.State, name string) bool {
	return b.known.Pools.Get(name) == nil && state.Pools.Get(name) == nil && len(state.PoolDroplets(name)) == 0
}

// createPool creates a pool that never was: not one whose deletion left its
// ordinal behind, nor one in a store that has lost its meta record.
func (b *bootstrap) createPool(ctx context.Context, state *inventory.State, p config.Pool, meta inventory.Revision) error {
	pool := &inventory.Pool{PoolSpec: p.PoolSpec, Desired: p.Desired, Created: timing.Stamp(b.now())}
	if p.Name == config.OldPool && len(b.cfg.Inventory) > 0 {
		if err := b.importDroplets(ctx, pool); err != nil {
			return err
		}
	}
	txn := b.firstWrite(meta)
	txn.Add(inventory.Put(b.keys, pool))
	txn.Guards = append(txn.Guards, inventory.Guard{Key: b.keys.Ordinal(p.HostnamePrefix)})
	if err := state.Room(b.keys, txn.Ops); err != nil {
		return err
	}
	return b.commit(ctx, txn, inventory.Event{
		Type: inventory.EventPoolCreated, Pool: p.Name, Message: "pool " + p.Name + " created from " + b.cfg.File,
	})
}

// importDroplets has a pool take over the droplets of DOProxy's inventory.
func (b *bootstrap) importDroplets(ctx context.Context, pool *inventory.Pool) error {
	api, err := b.cloud(noCluster)
	if err != nil {
		return err
	}
	if err := api.RenameDuplicates(ctx, b.cfg.Inventory, pool.HostnamePrefix); err != nil {
		return err
	}
	pool.Import = slices.Sorted(slices.Values(b.cfg.Inventory))
	pool.ImportUntagged = pool.Import // the file is the operator's word for them
	pool.Desired = len(pool.Import)
	pool.Max = max(pool.Max, pool.Desired)
	return nil
}

// writeSettings writes the settings of the configuration if the cluster has none, and the limits
// that neither has set. So a cluster from before these limits had a default gets them once.
func (b *bootstrap) writeSettings(ctx context.Context, state *inventory.State, meta inventory.Revision) error {
	next := *state.Settings
	event := inventory.Event{Type: inventory.EventSettingsChanged}
	if next.Mod == 0 {
		if b.known.Settings.Mod != 0 || state.SiteCertificates.Len()+state.Assignments.Len()+state.DNS.Len() > 0 {
			return nil // the record was deleted; other settings would turn off HTTPS and failover
		}
		if s := b.cfg.Settings; s != nil {
			next.Limits, next.Ingress, next.Notifications, next.Defaults = s.Limits, s.Ingress.WithPinnedIPs(), s.Notifications, s.Defaults
			next.Firewalls, next.Backups = s.Firewalls, s.Backups
			next.LoadBalancers = s.LoadBalancers
			event.Message = "settings loaded from " + b.cfg.File
		}
	}
	if before := next; next.Limits.Droplets == nil || next.Limits.CreatesHourly == nil {
		next.Limits = next.Limits.WithDefaults(b.countDroplets(state))
		defaults := "default limits applied: " + api.DescribeChanges(api.SettingsChanges(state.Meta, &before, &next))
		event.Message = strings.TrimPrefix(event.Message+"; "+defaults, "; ")
		event.Fix = "to change them, set limits: in a file and run `doproxy apply`; 0 means unlimited"
	}
	if event.Message == "" {
		return nil
	}
	txn := b.firstWrite(meta)
	txn.Add(inventory.Put(b.keys, &next))
	return b.commit(ctx, txn, event)
}

// countDroplets returns how many droplets the cluster has, or is to have without a further request:
// a pool that follows its load may grow to its max.
func (b *bootstrap) countDroplets(state *inventory.State) int {
	wanted := 0
	for _, pool := range state.Pools.All() {
		if pool.Autoscaling.ChangesSize() {
			wanted += max(pool.Desired, pool.Max)
		} else {
			wanted += pool.Desired
		}
	}
	return max(wanted, state.Droplets.Len(), len(b.cfg.Inventory))
}

// firstWrite returns a transaction that is refused once the meta record is another.
func (b *bootstrap) firstWrite(meta inventory.Revision) inventory.Txn {
	return inventory.Txn{Guards: []inventory.Guard{{Key: b.keys.Meta(), Mod: meta}}}
}

// commit writes a first record and its event. Another node may have written it first.
func (b *bootstrap) commit(ctx context.Context, txn inventory.Txn, event inventory.Event) error {
	_, err := b.store.Commit(ctx, txn)
	if errors.Is(err, inventory.ErrConflict) {
		return nil
	}
	if err == nil {
		b.journal.Record(event)
	}
	return err
}
