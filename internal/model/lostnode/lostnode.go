// Package lostnode says how to remove a load balancer that is permanently gone, which depends on the cluster's store.
package lostnode

import (
	"github.com/doproxy/doproxy/internal/model/launchedetcd"
	"github.com/doproxy/doproxy/inventory"
)

// Fix returns the advice for an unresponsive node.
func Fix(st *inventory.State, node string) string {
	return "check its agent with `systemctl status doproxy`; if the node is permanently lost: " + Removal(st, node)
}

// Removal says how to remove a node. It has a command for each store only while no responsive node records its store.
func Removal(st *inventory.State, node string) string {
	if m := st.Members.Get(node); m != nil && m.LaunchedAs != "" {
		return launchedetcd.LostFix(st)
	}

	onRaft := "`doproxy cluster member delete " + node + "`"
	onEtcd := "`doproxy node delete " + node + "`"
	switch storeOf(st) {
	case "raft":
		return onRaft
	case "etcd":
		return onEtcd
	}
	return onRaft + ", or with etcd " + onEtcd
}

// storeOf returns the kind of the cluster's store, or "". An unresponsive node's record may be from before a migration.
func storeOf(st *inventory.State) string {
	for name, m := range st.Members.All() {
		if m.Store != "" && st.Nodes.Get(name) != nil {
			return m.Store
		}
	}
	return ""
}
