package server

import (
	"slices"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/fleet"
	"github.com/doproxy/doproxy/inventory"
)

// StandingConditions returns every condition that stands, as far as this node knows: what the leader and all nodes report, and what
// follows from the inventory.
func (s *Server) StandingConditions() []inventory.Condition {
	return slices.Concat(s.conditions(), standingConditions(s.mirror.State()))
}

// standingConditions returns the conditions that a state has. Of one that is out of touch with the store it returns only that: nobody
// knows whether the others still stand.
func standingConditions(st *inventory.State) []inventory.Condition {
	derived := blockers(st, nil)
	if st.Err != nil {
		return derived[:1]
	}
	for _, p := range st.SortedPools() {
		derived = append(derived, poolBlockers(p)...)
	}
	derived = slices.Concat(derived, cloudFailure(st), versionSkew(st, st), silentNodes(st), drainingNodes(st), laggards(st.SortedNodes()))
	reported := reportedConditions(st)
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

// silentNodes are the members that do not report.
func silentNodes(st *inventory.State) (out []inventory.Condition) {
	for _, name := range slices.Sorted(st.Members.Keys()) {
		if st.Nodes.Get(name) == nil {
			out = append(out, inventory.Condition{Key: string(fleet.EventNodeSilent) + " " + name, Type: fleet.EventNodeSilent, Node: name,
				Since: st.Members.Get(name).Silent, Message: name + " is unresponsive; its HAProxy may still be serving"})
		}
	}
	return out
}

// drainingNodes are the drained nodes to which clients still come.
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
			out = append(out, inventory.Condition{Key: string(EventDrainWaiting) + " " + n.Name, Type: EventDrainWaiting, Node: n.Name,
				Since: member.Drained, Message: n.Name + " is drained and still has clients, addresses or DNS records"})
		}
	}
	return out
}
