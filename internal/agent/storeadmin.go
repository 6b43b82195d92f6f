package agent

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"slices"
	"time"

	"github.com/doproxy/doproxy/internal/config"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/mirror"
	"github.com/doproxy/doproxy/inventory/raft"
)

// storeAdmin is this node's part of the integrated store, as an operator has it begin or
// join one.
type storeAdmin struct {
	store     *raft.Node
	cfg       *config.Config
	mirror    *mirror.Mirror
	bootstrap *bootstrap
	account   account
	logger    *slog.Logger
}

// errAlone is for a node that other nodes cannot reach.
var errAlone = inventory.Refuse("raft.address is not set in this node's doproxy.yml: set it to an address that other nodes can " +
	"reach, such as 10.132.0.2:7477, and restart the agent")

// Token implements server.StoreAdmin.
func (s *storeAdmin) Token(ctx context.Context, ttl time.Duration) (string, time.Time, error) {
	if s.cfg.Raft.Alone {
		return "", time.Time{}, errAlone
	}
	return s.store.Token(ctx, ttl)
}

// Tokens implements server.StoreAdmin.
func (s *storeAdmin) Tokens(ctx context.Context) ([]inventory.JoinToken, error) {
	return s.store.Tokens(ctx)
}

// RevokeTokens implements server.StoreAdmin.
func (s *storeAdmin) RevokeTokens(ctx context.Context, ids ...string) ([]inventory.JoinToken, error) {
	return s.store.RevokeTokens(ctx, ids...)
}

// Init implements server.StoreAdmin. A node that lost its disk knows no cluster; it
// is asked to join, rather than begin another that competes with its own.
func (s *storeAdmin) Init(ctx context.Context, force bool) (string, error) {
	if !force && len(s.cfg.Token) > 0 {
		if err := s.refuseSecondCluster(ctx); err != nil {
			return "", err
		}
	}
	cluster, err := s.store.Init(ctx)
	if err == nil && s.cfg.Store == config.StoreRaft {
		s.bootstrap.hurry(ctx)
	}
	return cluster, err
}

// refuseSecondCluster fails if DigitalOcean has droplets of a cluster that this node
// does not know.
func (s *storeAdmin) refuseSecondCluster(ctx context.Context) error {
	uid := noCluster
	if meta := s.mirror.State().Meta; meta != nil {
		uid = meta.UID
	}
	others, err := s.account.others(ctx, uid)
	if err != nil {
		return inventory.Refuse("cannot check DigitalOcean for an existing cluster (%v): try again, or use --force", err)
	}
	if len(others) == 0 {
		return nil
	}
	other := slices.Sorted(maps.Keys(others))[0]
	return inventory.Refuse("DigitalOcean has %d droplets of cluster %s: to add this node to it, run `doproxy cluster join`; for a "+
		"separate cluster, use --force; if its store is permanently lost, use --force and then `doproxy rebuild`",
		others[other], other)
}

// Join implements server.StoreAdmin. The cluster of the store that it joins is the
// node's from then on, whatever it knew and whether or not the join comes to its end.
func (s *storeAdmin) Join(ctx context.Context, token string, abandon bool) error {
	if s.cfg.Raft.Alone {
		return errAlone
	}
	return s.store.Join(ctx, token, abandon, func() {
		if s.cfg.Store != config.StoreRaft {
			return // the inventory is not in it yet
		}
		s.mirror.Expect()
		// For an agent that ends before it has read the new one.
		if err := os.Rename(s.cfg.SavedInventoryFile(), s.cfg.SavedInventoryFile()+".former"); err != nil && !errors.Is(err, fs.ErrNotExist) {
			s.logger.Error("cannot archive the previous inventory", "error", err)
		}
	})
}

// Members implements server.StoreAdmin.
func (s *storeAdmin) Members(ctx context.Context) (inventory.Membership, error) {
	return s.store.Members(ctx)
}

// Remove implements server.StoreAdmin.
func (s *storeAdmin) Remove(ctx context.Context, node string, force bool) error {
	return s.store.Remove(ctx, node, force)
}

// StepDown implements server.StoreAdmin.
func (s *storeAdmin) StepDown(ctx context.Context) error { return s.store.StepDown(ctx) }

// RotateKeys implements server.StoreAdmin.
func (s *storeAdmin) RotateKeys(ctx context.Context) error { return s.store.RotateKeys(ctx) }

// beginInterval is the longest time between two tries to begin a store.
const beginInterval = time.Minute

// beginOwn begins the integrated store of a node that is to have one of its own: its
// configuration is of 2015, when there was one load balancer. Any other node waits
// for an operator, since beginning a second store beside the cluster's would make two
// leaders. So does this one if it knew a cluster before.
func (s *storeAdmin) beginOwn(ctx context.Context) error {
	if s.cfg.Store != config.StoreRaft || !s.cfg.Raft.Founds || !s.store.IsVacant() {
		return nil
	}
	if known := s.bootstrap.known; known.Meta != nil {
		s.logger.Error("this node's store is missing: create a new one with `doproxy cluster init --force`, then fill it from DigitalOcean "+
			"with `doproxy rebuild`", "cluster", known.Meta.UID)
		return nil
	}
	backoff := inventory.Backoff{Min: minRetry, Max: beginInterval}
	for before := ""; s.store.IsVacant(); {
		store, err := s.Init(ctx, false)
		switch {
		case err == nil:
			s.logger.Info("initialized a single-node store: set raft.address before other nodes join", "store", store)
			return nil
		case ctx.Err() != nil:
			return nil
		case err.Error() != before:
			before = err.Error()
			s.logger.Warn("cannot initialize this node's store", "error", err)
		}
		if backoff.Wait(ctx) != nil {
			return nil
		}
	}
	return nil
}
