package agent

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"path/filepath"

	"github.com/doproxy/doproxy/internal/config"
	"github.com/doproxy/doproxy/inventory/etcd"
	"github.com/doproxy/doproxy/inventory/raft"
)

// RaftDir is where a node's part of the integrated store is.
func RaftDir(cfg *config.Config) string { return filepath.Join(cfg.StateDir, "raft") }

// formerDefaultStore is for a node that was in a cluster, and whose configuration is older than the integrated store.
const formerDefaultStore = "if the cluster's inventory is in etcd, the default in older versions, set `store: etcd`"

// hasSaved says whether this node has seen a cluster's inventory.
func hasSaved(cfg *config.Config) bool {
	_, err := os.Stat(savedPath(cfg))
	return err == nil
}

// openStores opens the stores that are configured: the one that holds the inventory, and
// another while the inventory moves.
func (o *Options) openStores() error {
	cfg := o.Config
	if cfg.Etcd != nil {
		store, err := dialEtcd(cfg.Etcd)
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
	data, err := os.ReadFile(cfg.File)
	if err != nil {
		return c, err
	}
	file, err := config.Decode(cfg.File, data)
	if err != nil {
		return c, err
	}
	shared := file.Shared()
	c.File, err = shared.YAML()
	c.DigitalOceanToken = savedToken(cfg)
	return c, err
}

func dialEtcd(c *config.Etcd) (*etcd.Store, error) {
	var security *tls.Config
	if c.CAFile != "" || c.CertFile != "" {
		security = &tls.Config{MinVersion: tls.VersionTLS12}
	}
	if c.CAFile != "" {
		pem, err := os.ReadFile(c.CAFile)
		if err != nil {
			return nil, fmt.Errorf("etcd.ca_file: %w", err)
		}
		security.RootCAs = x509.NewCertPool()
		if !security.RootCAs.AppendCertsFromPEM(pem) {
			return nil, fmt.Errorf("etcd.ca_file: %s contains no PEM certificate", c.CAFile)
		}
	}
	if c.CertFile != "" {
		pair, err := tls.LoadX509KeyPair(c.CertFile, c.KeyFile)
		if err != nil {
			return nil, fmt.Errorf("etcd.cert_file and key_file: %w", err)
		}
		security.Certificates = []tls.Certificate{pair}
	}
	return etcd.Dial(etcd.Config{Endpoints: c.Endpoints, TLS: security, Username: c.Username, Password: string(c.Password)})
}
