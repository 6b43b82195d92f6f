package ingress

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/lostnode"
	"github.com/doproxy/doproxy/inventory"
)

// duplicates of a node; see inventory.State.Duplicates.
func (v *nodeView) duplicates(name string) []inventory.Duplicate {
	all, known := v.doubles[name]
	if !known {
		all = v.state.Duplicates(name)
		v.doubles[name] = all
	}
	return all
}

// reportDuplicates reports each node whose identity another one has.
func (p *pass) reportDuplicates() {
	for _, name := range p.nodes.order {
		for _, d := range p.nodes.duplicates(name) {
			var same []string
			if d.Droplet != 0 {
				same = append(same, fmt.Sprintf("droplet id %d", d.Droplet))
			}
			for _, a := range d.Public {
				same = append(same, "public address "+a.String())
			}
			message := fmt.Sprintf("%s and %s both report %s, possibly because a disk was cloned: failover between them is disabled",
				name, d.Node, strings.Join(same, " and "))
			fix := "on the clone, run `doproxy-node-setup && systemctl restart doproxy`"
			if p.State.Nodes.Get(d.Node) == nil {
				fix += fmt.Sprintf(", or, if %s is permanently gone, %s", d.Node, lostnode.Removal(p.State, d.Node))
			}
			p.condition("node "+name+" duplicate of "+d.Node, condition.NodeDuplicate, name, message).Fix = fix
		}
	}
}

// holderStatus is a node's status as a holder of reserved IPs. These are given to a
// droplet: if another node has the same one and is lost, nobody can tell whether it
// is the other's machine that the address leads to.
func (v *nodeView) holderStatus(name string) nodeStatus {
	st := v.status(name)
	for _, d := range v.duplicates(name) {
		if other := v.status(d.Node); d.Droplet != 0 && other.MustLeave() && !st.MustLeave() {
			return st.failed(fmt.Sprintf("%s has the same droplet id as %s, and %s", name, d.Node, other.Reason))
		}
	}
	return st
}

// sameDroplet says that two nodes have one droplet id.
func (v *nodeView) sameDroplet(name, other string) bool {
	return slices.ContainsFunc(v.duplicates(name), func(d inventory.Duplicate) bool { return d.Node == other && d.Droplet != 0 })
}

// addressConflict says why a node's public address is not to be in DNS: another node has it
// too, and is lost. Empty is that nothing speaks against it.
func (v *nodeView) addressConflict(name string, a netip.Addr) string {
	for _, d := range v.duplicates(name) {
		if other := v.status(d.Node); other.MustLeave() && slices.Contains(d.Public, a) {
			return fmt.Sprintf("%s has the same address as %s, and %s", name, d.Node, other.Reason)
		}
	}
	return ""
}
