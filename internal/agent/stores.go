package agent

import (
	"context"
	"errors"
	"os"
	"path/filepath"

	"github.com/doproxy/doproxy/internal/config"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/etcd"
	"github.com/doproxy/doproxy/inventory/raft"
)

// RaftDir is where a node's part of the integrated store is.
func RaftDir(cfg *config.Config) string { return filepath.Join(cfg.StateDir, "raft") }

// formerDefaultStore is for a node that was in a cluster, and whose configuration is older than the integrated store.
const formerDefaultStore = "if the cluster's inventory is in etcd, the default in older versions, set `store: etcd`"

// hasSaved says whether this node has seen a cluster's inventory.
func hasSaved(cfg *config.Config) bool {
	_, err := os.Stat(cfg.SavedInventoryFile())
	return err == nil
}

// hasClusterTries is how often HasCluster asks etcd, which may be electing a leader. Each try waits for it.
const hasClusterTries = 5

// HasCluster reports whether a node's cluster already exists. It needs no agent, and changes nothing.
func HasCluster(ctx context.Context, cfg *config.Config) (bool, error) {
	if cfg.Store == config.StoreRaft {
		return raft.HasMember(RaftDir(cfg))
	}
	if hasSaved(cfg) { // even if etcd has lost it
		return true, nil
	}

	store, err := dialEtcd(cfg)
	if err != nil {
		return false, err
	}
	defer store.Close()
	for try := 1; ; try++ {
		meta, err := inventory.Get(ctx, store, inventory.KeysOf(cfg.Cluster).Meta())
		if try == hasClusterTries || !errors.Is(err, inventory.ErrUnavailable) {
			return meta.Mod != 0, err
		}
	}
}

// openStores opens the stores that are configured: the one that holds the inventory, and
// another while the inventory moves.
func (o *Options) openStores() error {
	cfg := o.Config
	if cfg.Etcd != nil {
		store, err := dialEtcd(cfg)
		if err != nil {
			return err
		}
		o.opened = append(o.opened, store)
		o.Store, o.Stores[config.StoreEtcd] = store, store
	}
	if cfg.Raft != nil {
		store, err := raft.Open(raft.Options{
			Dir: RaftDir(cfg), Name: cfg.Node, Inventory: cfg.Cluster,
			Address: cfg.Raft.Address, Listen: cfg.Raft.Listen, Plain: cfg.Raft.Plain,
			NeverLead: cfg.NeverLead || cfg.Store != config.StoreRaft, DeadAfter: cfg.Raft.DeadAfter,
			Version: o.Version, Logger: o.Logger, Configuration: func() (raft.Configuration, error) { return sharedConfiguration(cfg) },
		})
		if err != nil {
			return err
		}
		if cfg.Raft.Unnamed && store.IsVacant() && hasSaved(cfg) {
			o.Logger.Warn(formerDefaultStore, "file", cfg.File)
		}
		o.opened = append(o.opened, store)
		o.Raft, o.Stores[config.StoreRaft] = store, store
		if cfg.Store == config.StoreRaft {
			o.Store = store
		}
	}
	return nil
}

// sharedConfiguration returns what a node begins with that is about to join.
func sharedConfiguration(cfg *config.Config) (c raft.Configuration, err error) {
	shared, err := sharedSettings(cfg)
	if err != nil {
		return c, err
	}
	c.File, err = shared.YAML()
	c.DigitalOceanToken = savedToken(cfg)
	return c, err
}

// sharedSettings returns the part of this node's doproxy.yml that all nodes have.
func sharedSettings(cfg *config.Config) (*config.File, error) {
	data, err := os.ReadFile(cfg.File)
	if err != nil {
		return nil, err
	}
	file, err := config.Decode(cfg.File, data)
	if err != nil {
		return nil, err
	}
	return new(file.Shared()), nil
}

func dialEtcd(cfg *config.Config) (*etcd.Store, error) {
	c := cfg.Etcd
	return etcd.Dial(etcd.Config{
		Endpoints: etcdEndpoints(cfg), Username: c.Username, Password: string(c.Password),
		TLSFiles: etcd.TLSFiles{CA: c.CAFile, Cert: c.CertFile, Key: c.KeyFile},
	})
}
