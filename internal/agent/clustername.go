package agent

import (
	"fmt"
	"os"
	"strings"

	"github.com/doproxy/doproxy/internal/config"
	"github.com/doproxy/doproxy/inventory"
)

// checkClusterName rejects a `cluster` that has changed since the node saved its inventory. The name is the prefix of the store's keys, so
// under another one the store would look wiped.
func checkClusterName(cfg *config.Config, hasSavedInventory bool) error {
	path := cfg.SavedInventoryFile() + ".cluster"
	data, _ := os.ReadFile(path) // earlier versions wrote none
	before := strings.TrimSpace(string(data))
	if hasSavedInventory && before != "" && before != cfg.Cluster {
		return fmt.Errorf("cluster is %q, but this node belongs to cluster %q, and a cluster cannot be renamed: set `cluster: %[2]s` "+
			"again; to join another cluster, move %[3]s away", cfg.Cluster, before, cfg.SavedInventoryFile())
	}
	if before != cfg.Cluster {
		_ = inventory.WritePrivate(path, []byte(cfg.Cluster+"\n")) // a full disk must not keep the agent from starting
	}
	return nil
}
