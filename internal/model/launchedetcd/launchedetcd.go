// Package launchedetcd has the advice for a cluster whose etcd `doproxy launch` installed.
package launchedetcd

import "github.com/doproxy/doproxy/inventory"

// Name returns the name that the cluster was launched with, or "" if launch did not install etcd for it.
func Name(st *inventory.State) string {
	for m := range st.Members.Values() {
		if m.LaunchedAs != "" {
			return m.LaunchedAs
		}
	}
	return ""
}

// OutdatedNode returns a live node that would not learn of a new member without a restart, or "".
func OutdatedNode(st *inventory.State) string {
	for _, n := range st.SortedNodes() {
		if n.Features <= inventory.MinLevel {
			return n.Name
		}
	}
	return ""
}

// Command returns the quoted command that repairs the cluster with a name.
func Command(name string) string { return "`doproxy launch --name " + name + "`" }

// ReplaceFix says how to replace a load balancer of the cluster with a name.
func ReplaceFix(name string) string { return "delete its droplet, and run " + Command(name) }

// RepairFix says how to bring back a dead etcd member of the cluster with a name, whether or not its droplet still runs.
func RepairFix(name string) string {
	return "run " + Command(name) + ", after deleting the droplet of any load balancer that is permanently lost"
}

// QuorumFix says how to restore the quorum of the cluster with a name. down says which load balancers to start first.
func QuorumFix(name, down string) string {
	return "start " + down + "; if that does not help, " + RepairFix(name) + ": see `doproxy help docs/etcd.md#restore-the-quorum`"
}
