package condition

import (
	"slices"
	"strings"
	"time"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/lostnode"
	"github.com/doproxy/doproxy/internal/model/prose"
	"github.com/doproxy/doproxy/internal/model/running"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory"
)

// failoverLead is how long a failover may precede the leader's record that the node is unresponsive.
const failoverLead = time.Minute

// Active returns a state's conditions. If the store is unreachable it returns only that, because the others may be stale.
func Active(st *inventory.State) []inventory.Condition {
	derived := Blockers(st, nil)
	if st.Err != nil {
		return derived[:1]
	}
	for _, p := range st.SortedPools() {
		derived = append(derived, poolBlockers(st, p)...)
		derived = append(derived, openDroplets(st, p)...)
		derived = append(derived, running.Compare(st, p).Conditions()...)
	}
	derived = slices.Concat(derived, cloudFailure(st), missingTokens(st), VersionSkew(st, st),
		unresponsiveNodes(st), drainingNodes(st), FailingHAProxies(st.SortedNodes()))
	reported := Reported(st)
	for _, n := range st.SortedNodes() {
		reported = append(reported, n.Conditions...)
	}
	isReported := func(c inventory.Condition) bool {
		return slices.ContainsFunc(reported, func(r inventory.Condition) bool {
			return r.Type == c.Type && r.Pool == c.Pool && r.Node == c.Node
		})
	}
	return append(slices.DeleteFunc(derived, isReported), reported...)
}

// unresponsiveNodes returns a condition for each member that does not report.
func unresponsiveNodes(st *inventory.State) (out []inventory.Condition) {
	for _, name := range slices.Sorted(st.Members.Keys()) {
		if st.Nodes.Get(name) == nil && !isRetiring(st, name) {
			m := st.Members.Get(name)
			out = append(out, inventory.Condition{Key: string(condition.NodeSilent) + " " + name, Type: condition.NodeSilent, Node: name,
				Since: m.Silent, Message: prose.Sentences("this load balancer is unresponsive", describeFailover(st, m)), Fix: lostnode.Fix(st, name)})
		}
	}
	return out
}

// describeFailover says where the reserved IPs of an unresponsive node have gone, or returns "".
func describeFailover(st *inventory.State, m *inventory.Member) string {
	var moves []string
	for a := range st.Assignments.Values() {
		hasMoved := a.From == m.Name && a.Node != m.Name && !a.Verified.IsZero()
		isOfThisOutage := !m.Silent.IsZero() && m.Silent.Sub(a.Since) < failoverLead
		if hasMoved && isOfThisOutage {
			moves = append(moves, "the reserved IP "+a.Address.String()+" has moved to "+a.Node)
		}
	}
	slices.Sort(moves)
	return prose.Sentences(moves...)
}

// isRetiring reports whether the leader is removing a node that was still responsive when its drain began.
func isRetiring(st *inventory.State, name string) bool {
	m := st.Members.Get(name)
	if st.Machines == nil || m == nil || !m.Silent.IsZero() && m.Drained.After(m.Silent) {
		return false
	}
	phase := st.Machines.ByName[name].Phase
	return phase == inventory.MachineDeleting || phase == inventory.MachineDraining && st.Nodes.Get(name) != nil
}

// drainingNodes returns a condition for each drained node that still gets traffic.
func drainingNodes(st *inventory.State) (out []inventory.Condition) {
	for _, n := range st.SortedNodes() {
		member := st.Members.Get(n.Name)
		if member == nil || member.Drained.IsZero() {
			continue
		}
		isInUse := !n.Drained || n.Sessions > 0
		for a := range st.Assignments.Values() {
			isInUse = isInUse || a.Node == n.Name
		}
		isInUse = isInUse || len(api.DNSRecordsToProto(st, func(r inventory.DNSRecord) bool { return r.Node == n.Name })) > 0
		if isInUse {
			out = append(out, inventory.Condition{Key: string(condition.NodeDraining) + " " + n.Name, Type: condition.NodeDraining, Node: n.Name,
				Since: member.Drained, Message: n.Name + " is drained and still has clients, addresses or DNS records"})
		}
	}
	return out
}

// StoreError returns why the state may be stale, or "".
func StoreError(st *inventory.State) string {
	if st.Err == nil {
		return ""
	}
	return st.Err.Error()
}

// OfCertificate returns the leader's conditions for a host's certificate, or the general HTTPS conditions if host is empty.
func OfCertificate(st *inventory.State, host string) (all []inventory.Condition) {
	if st.Report == nil {
		return nil
	}
	for _, c := range st.Report.Conditions {
		if c.Type == condition.HTTPSOriginExposed {
			continue // it hinders no order, and must not fail the operation that replaces the certificate
		}
		if c.Parameters[condition.ParameterHost] == host && strings.HasPrefix(string(c.Type), "https.") {
			all = append(all, c)
		}
	}
	return all
}

// VersionSkew returns a condition if older nodes ignore part of own, the caller's view of the inventory.
func VersionSkew(st, own *inventory.State) []inventory.Condition {
	skew := own.Skew()
	if skew == nil {
		return nil
	}
	c := inventory.Condition{Type: inventory.EventVersionSkew, Message: skew.Text(st.Leader.Name), Fix: skew.Fix()}
	c.Key = string(c.Type)
	for _, n := range skew.Nodes {
		c.Since = timing.Later(n.Started, c.Since)
	}
	return []inventory.Condition{c}
}
