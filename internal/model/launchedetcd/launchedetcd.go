// Package launchedetcd has the rules and the advice for a cluster whose etcd `doproxy launch` installed.
package launchedetcd

import (
	"strings"

	"github.com/doproxy/doproxy/internal/model/etcdrepair"
	"github.com/doproxy/doproxy/inventory"
)

// fixedEndpointsLevel is the level of aa59ee90, the last release whose agents do not follow etcd's members. Unlike inventory.MinLevel,
// it does not rise with the next release.
const fixedEndpointsLevel = 244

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
		if n.Features <= fixedEndpointsLevel {
			return n.Name
		}
	}
	return ""
}

// FeaturesBeyond names what the cluster uses and a version that knows this many features lacks.
func FeaturesBeyond(st *inventory.State, known int) []string {
	if known > fixedEndpointsLevel || Name(st) == "" || !st.Settings.LoadBalancers.IsEnabled() {
		return nil
	}
	return []string{"automatic replacement on etcd (`load_balancers: {disabled: true}` turns it off)"}
}

// HasOneMember reports whether the cluster runs on a launched etcd with a single load balancer, which the leader cannot replace.
func HasOneMember(st *inventory.State) bool {
	return Name(st) != "" && st.Members.Len() < etcdrepair.MinMembers
}

// CanRunOn reports whether an image may have the etcd of Debian 13. A custom image is checked once it has booted.
func CanRunOn(image string) bool {
	return !strings.HasPrefix(image, "ubuntu-") && !strings.HasPrefix(image, "debian-12-")
}

// Command returns the quoted command that repairs the cluster with a name.
func Command(name string) string { return "`doproxy launch --name " + name + "`" }

// GrowFix says how to add load balancers to the cluster with a name while its etcd has one member.
func GrowFix(name string) string { return "run `doproxy launch --name " + name + " --nodes 3`" }

// TurnOnFix says how to turn on automatic replacement. The run of launch lets the agents read the key of etcd's CA.
func TurnOnFix(st *inventory.State) string {
	steps := "run " + Command(Name(st)) + " once, and apply a file with `load_balancers: {disabled: false}`"
	if OutdatedNode(st) != "" {
		return "run `doproxy upgrade`, then " + steps
	}
	return steps
}

// LostFix says how to replace an unresponsive load balancer that is permanently lost.
func LostFix(st *inventory.State) string {
	isOn := st.Settings != nil && st.Settings.LoadBalancers.IsEnabled() && OutdatedNode(st) == ""
	areOthersUp := st.Nodes.Len() >= max(st.Members.Len()-1, etcdrepair.MinMembers)
	if isOn && areOthersUp {
		return "delete its droplet, and the leader replaces it"
	}
	return ReplaceFix(Name(st))
}

// ReplaceFix says how to replace a load balancer of the cluster with a name. It holds whether or not the leader can do the work.
func ReplaceFix(name string) string { return "delete its droplet, and run " + Command(name) }

// RepairFix says how to bring back a dead etcd member of the cluster with a name, whether or not its droplet still runs.
func RepairFix(name string) string {
	return "run " + Command(name) + ", after deleting the droplet of any load balancer that is permanently lost"
}

// QuorumFix says how to restore the quorum of the cluster with a name. down says which load balancers to start first.
func QuorumFix(name, down string) string {
	return "start " + down + "; if that does not help, " + RepairFix(name) + ": see `doproxy help docs/etcd.md#restore-the-quorum`"
}
