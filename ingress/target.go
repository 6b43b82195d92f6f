package ingress

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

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
	for a, was := range state.Assignments.All() {
		p.plans[a] = &plan{address: a, was: was}
	}
	if p.plans[address] == nil {
		p.plans[address] = &plan{address: address}
	}

	q := p.plans[address]
	if to == "" || to == inventory.AnyNode {
		return p.anyTarget(q)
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
		return "", fmt.Errorf("address %s cannot move to node %s: %s%s", address, to, why, p.fixForTarget(q, to))
	}
	return to, nil
}

func (p *addressPlanner) anyTarget(q *plan) (string, error) {
	node, why := p.chooseNode(q, q.node())
	if why == "" {
		return node, nil
	}

	reasons := p.nodes.standings.ReasonsBesides(q.node())
	if p.nodes.standings.CanReplace(q.node()) || len(reasons) == 0 { // their standings do not explain it
		reasons = append(reasons, why)
	}
	fix := p.nodes.fixForNoHolder(q)
	if last := p.lastResort(q, q.node()); last != "" {
		fix = fmt.Sprintf("to move it anyway, run `doproxy failover %s --to %s --force`", q.address, last)
	}
	return "", fmt.Errorf("no other node can take %s: %s; %s", q.address, strings.Join(reasons, "; "), fix)
}

// fixForTarget returns the end of the sentence that rejects a node, or "".
func (p *addressPlanner) fixForTarget(q *plan, name string) string {
	switch st := p.nodes.holderStatusFor(q, name); {
	case st.isDrained():
		return fmt.Sprintf("; undrain it first with `doproxy node undrain %s`", name)
	case st.IsLastResort():
		return "; to move it anyway, add --force"
	case !st.MayTake():
		return "; it would serve no client: see `doproxy status`"
	}
	return ""
}
