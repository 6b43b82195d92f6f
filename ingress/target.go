package ingress

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/doproxy/doproxy/internal/model/eligibility"
	"github.com/doproxy/doproxy/inventory"
)

// Target returns the node that a manual failover would move a reserved IP to, as far
// as the records show: to, or with inventory.AnyNode or nothing the best of the
// others. What only the leader knows, such as for how long a node has been fit,
// may make it choose another one. The error says why there is none.
func Target(state *inventory.State, address netip.Addr, to string) (node string, err error) {
	if !slices.Contains(state.Settings.Ingress.ReservedIPs, address) {
		return "", fmt.Errorf("address %s is not in ingress.reserved_ips: use a listed address, or add it with `doproxy apply`", address)
	}
	nodes := newNodeView(state, eligibility.At(state))
	p := &addressPlanner{&pass{Input: Input{State: state, Facts: &Facts{}}, nodes: nodes}, map[netip.Addr]*plan{}}
	for _, a := range state.Settings.Ingress.ReservedIPs {
		p.plans[a] = &plan{address: a, was: state.Assignments.Get(a)}
	}
	q := p.plans[address]
	if to == "" || to == inventory.AnyNode {
		node, why := p.chooseNode(q, q.node())
		if why != "" {
			return "", fmt.Errorf("address %s cannot move: %s; %s", address, why, nodes.fixForNoHolder(q))
		}
		return node, nil
	}
	if state.Nodes.Get(to) == nil {
		if state.Members.Get(to) == nil {
			return "", fmt.Errorf("node %s not found: list nodes with `doproxy status`", to)
		}
		return "", fmt.Errorf("node %s is unresponsive: choose another one", to)
	}
	if to == q.node() {
		return "", fmt.Errorf("address %s is already assigned or moving to node %s", address, to)
	}
	if why := p.obstacle(q, to); why != "" {
		return "", fmt.Errorf("address %s cannot move to node %s: %s", address, to, why)
	}
	return to, nil
}
