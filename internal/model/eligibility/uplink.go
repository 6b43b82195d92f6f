package eligibility

import (
	"slices"

	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
)

// checkPublicAddress passes if some peer connects to a node's public address, and fails if all that try do not. A peer that gets no
// response from DigitalOcean either may be the one that is cut off, so its failure does not count.
func checkPublicAddress(s *inventory.State, name string) outcome {
	result := unknown
	for _, peer := range s.SortedNodes() {
		connects, hasTried := peer.Uplink.Peers[name]
		if connects {
			return passes
		}
		if hasTried && peer.Uplink.API != inventory.APISilent {
			result = fails
		}
	}
	return result
}

// checkAPI fails if DigitalOcean's API does not respond to a node, and does to another.
func checkAPI(s *inventory.State, n *inventory.Node) outcome {
	switch {
	case getsResponses(n):
		return passes
	case n.Uplink.API == inventory.APISilent && slices.ContainsFunc(s.SortedNodes(), getsResponses):
		return fails
	}
	return unknown
}

func getsResponses(n *inventory.Node) bool { return n.Uplink.API == inventory.APIResponds }

// checkInternet fails if a node is cut off from the internet. That takes three signs together, because overload, a tightened firewall and
// an outage at DigitalOcean each give one. It passes if any of them is disproved.
func checkInternet(s *inventory.State, n *inventory.Node) outcome {
	address, api := checkPublicAddress(s, n.Name), checkAPI(s, n)
	hasClients := n.Uplink.API == inventory.APISilent && !n.Uplink.IsIdle
	switch {
	case address == passes, api == passes, hasClients:
		return passes
	case address == fails && api == fails:
		return fails
	}
	return unknown
}

// IsPublicAddressClosed reports whether no peer can connect to a node's public address. The node then tests the API.
func IsPublicAddressClosed(s *inventory.State, name string) bool {
	return checkPublicAddress(s, name) == fails
}

// IsPublicAddressOpen reports whether some peer connects to a node's public address.
func IsPublicAddressOpen(s *inventory.State, name string) bool {
	return checkPublicAddress(s, name) == passes
}

// IsStaleDiagnosis reports whether a condition of the leader's report is an earlier term's finding that a node lacks the internet or the
// API, which the nodes' reports no longer support. A new leader takes some seconds to replace that report, which may predate an outage or a
// restore of the store.
func IsStaleDiagnosis(s *inventory.State, c inventory.Condition) bool {
	if s.Report == nil || s.Report.Mod >= s.Leader.Created {
		return false
	}

	n := s.Nodes.Get(c.Node)
	switch c.Type {
	case condition.NodeNoInternet:
		return n == nil || checkInternet(s, n) != fails
	case condition.NodeNoAPI:
		return n == nil || checkAPI(s, n) != fails
	}
	return false
}

// Successors returns the nodes to which a leader hands over, best first. There are none unless DigitalOcean's API responds to them and not
// to the leader. So that the leadership does not go round, a node that has just handed over is one only if clients are waiting.
func Successors(s *inventory.State, leader string) []string {
	own := s.Nodes.Get(leader)
	if own == nil || checkAPI(s, own) != fails {
		return nil
	}

	fresh, former := ableLeaders(s)
	if checkInternet(s, own) == fails || isMovePending(s) {
		return append(fresh, former...)
	}
	return fresh
}

// isMovePending reports whether the leader has decided to move traffic, and DigitalOcean has not confirmed that.
func isMovePending(s *inventory.State) bool {
	for a := range s.Assignments.Values() {
		if a.Node != "" && a.Verified.IsZero() {
			return true
		}
	}
	for name := range s.DNS.Values() {
		if slices.ContainsFunc(name.Records, func(r inventory.DNSRecord) bool { return r.Leaving }) {
			return true
		}
	}
	return false
}

// HasBetterCandidate reports whether a node should let another one win an election.
func HasBetterCandidate(s *inventory.State, name string) bool {
	own := s.Nodes.Get(name)
	fresh, former := ableLeaders(s)
	switch {
	case own == nil:
		return false
	case own.Uplink.API == inventory.APISilent:
		return len(fresh)+len(former) > 0
	}
	return own.Uplink.HasHandedOver && len(fresh) > 0
}

// ableLeaders returns the nodes that may lead and are known to reach the API. The former ones have handed over lately.
func ableLeaders(s *inventory.State) (fresh, former []string) {
	for _, n := range s.SortedNodes() {
		m := s.Members.Get(n.Name)
		switch {
		case m == nil, m.NeverLead, !getsResponses(n):
		case n.Uplink.HasHandedOver:
			former = append(former, n.Name)
		default:
			fresh = append(fresh, n.Name)
		}
	}
	return fresh, former
}
