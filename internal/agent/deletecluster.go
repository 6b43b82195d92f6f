package agent

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/internal/config"
	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/inventory"
)

// DeleteClusterKeys deletes a cluster from etcd, unless that has a record of another node that has not left. It returns the names of
// such nodes. This node's agent must have stopped.
func DeleteClusterKeys(ctx context.Context, cfg *config.Config) (others []string, err error) {
	store, err := dialEtcd(cfg)
	if err != nil {
		return nil, err
	}
	defer store.Close()
	return deleteClusterKeys(ctx, store, inventory.KeysOf(cfg.Cluster), cfg.Node)
}

func deleteClusterKeys(ctx context.Context, store inventory.Store, keys inventory.Keys, self string) (others []string, err error) {
	listing, err := store.List(ctx, keys.Prefix())
	if err != nil {
		return nil, err
	}
	if others = remainingNodes(listing.KVs, keys, self); len(others) > 0 {
		return others, nil
	}

	// The meta record goes last. While it exists, no setup mistakes what an interruption has left for a new cluster.
	var ops []inventory.Op
	for _, kv := range listing.KVs {
		if kv.Key != keys.Meta() {
			ops = append(ops, inventory.Op{Key: kv.Key, Delete: true})
		}
	}
	ops = append(ops, inventory.Op{Key: keys.Meta(), Delete: true})
	for batch := range slices.Chunk(ops, inventory.MaxOps) {
		if _, err := store.Commit(ctx, inventory.Txn{Ops: batch}); err != nil {
			return nil, fmt.Errorf("deleting %s: %w", keys.Prefix(), err)
		}
	}
	return nil, nil
}

// remainingNodes returns the other nodes that are running, or that are down and may come back.
func remainingNodes(records []inventory.KV, keys inventory.Keys, self string) (names []string) {
	for _, kv := range records {
		if name, isReport := strings.CutPrefix(kv.Key, keys.Node("")); isReport {
			names = append(names, name)
		}
		if name, isMember := strings.CutPrefix(kv.Key, keys.Member("")); isMember && !hasLeft(keys, kv) {
			names = append(names, name)
		}
	}
	return slices.DeleteFunc(lists.Set(names), func(name string) bool { return name == self })
}

// hasLeft reports whether a member's record says that it will not come back. An unreadable one does not.
func hasLeft(keys inventory.Keys, record inventory.KV) bool {
	m, err := inventory.Decode[inventory.Member](keys, record)
	return err == nil && !m.Leaving.IsZero()
}
