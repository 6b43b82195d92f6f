package ingress

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
)

// webPorts are the ports at which browsers connect.
var webPorts = []uint16{80, 443}

// isBound says whether a node's HAProxy accepts the clients of an address: at each of webPorts that the node serves at all, and at some
// port. A node that does not report its binds is taken to accept them.
func isBound(n *inventory.Node, accepts func(bind netip.Addr) bool) bool {
	if n == nil || n.Binds == nil {
		return true
	}
	isOpen := map[uint16]bool{}
	for _, bind := range n.Binds {
		isOpen[bind.Port()] = isOpen[bind.Port()] || accepts(bind.Addr())
	}
	isClosed := func(port uint16) bool { open, isServed := isOpen[port]; return isServed && !open }
	return !slices.ContainsFunc(webPorts, isClosed) && slices.ContainsFunc(n.Binds, func(b netip.AddrPort) bool { return isOpen[b.Port()] })
}

// covers says whether a bind accepts connections to an address.
func covers(bind, a netip.Addr) bool { return bind == a || bind.IsUnspecified() && sameFamily(bind, a) }

// bindsPublicAddress is isBound for one of the node's own addresses.
func bindsPublicAddress(n *inventory.Node, a netip.Addr) bool {
	return isBound(n, func(bind netip.Addr) bool { return covers(bind, a) })
}

// bindsReservedIP is isBound for a reserved IP. One of IPv4 arrives at the droplet's anchor address, which the node does not report: any
// other IPv4 address than its own two may be it.
func bindsReservedIP(n *inventory.Node, a netip.Addr) bool {
	return isBound(n, func(bind netip.Addr) bool {
		return covers(bind, a) || a.Is4() && bind.Is4() && bind != n.PublicIPv4 && bind != n.PrivateIPv4
	})
}

// boundAddresses returns the public addresses of a node at which its HAProxy accepts clients.
func boundAddresses(n *inventory.Node) []netip.Addr {
	return slices.DeleteFunc(publicAddresses(n), func(a netip.Addr) bool { return !bindsPublicAddress(n, a) })
}

func notBound(node string, a netip.Addr) string {
	return fmt.Sprintf("%s's HAProxy does not listen on %s", node, a)
}

// bindFix says how a node comes to listen on an address.
func bindFix(a netip.Addr) string {
	host := "*"
	if a.Is6() {
		host = "[::]"
	}
	return fmt.Sprintf("add %[1]s:80 to haproxy.bind and %[1]s:443 to haproxy.bind_tls in the node's doproxy.yml, and restart its agent", host)
}

// holderStatusFor is holderStatus for one address: a node that does not listen on it is not eligible, and loses it to one that does.
func (v *nodeView) holderStatusFor(q *plan, name string) nodeStatus {
	st := v.holderStatus(name)
	if !bindsReservedIP(st.node, q.address) {
		return st.failed(notBound(name, q.address))
	}
	return st
}

// fixForNoHolder says what to do when no node can take an address.
func (v *nodeView) fixForNoHolder(q *plan) string {
	if slices.ContainsFunc(v.order, func(name string) bool { return !bindsReservedIP(v.state.Nodes.Get(name), q.address) }) {
		return bindFix(q.address)
	}
	return addNode
}

// canRemove says whether the name still resolves to a node without a record. That takes another record of its family, unless it is an AAAA
// record of an address on which the node does not listen: its clients are better served by IPv4 than by a closed port.
func (d *namePlanner) canRemove(r inventory.DNSRecord) bool {
	if d.hasOther(r.Address) {
		return true
	}
	if !d.nodes.status(r.Node).Serves && d.hasLastResort(r) {
		return true
	}
	return r.Address.Is6() && len(d.sound) > 0 && !bindsPublicAddress(d.State.Nodes.Get(r.Node), r.Address)
}

// hasLastResort reports whether another record of a record's family resolves to a node that serves clients, although it is not eligible.
func (d *namePlanner) hasLastResort(beside inventory.DNSRecord) bool {
	return slices.ContainsFunc(d.next.Records, func(r inventory.DNSRecord) bool {
		st := d.nodes.status(r.Node)
		isAlternative := r.Address != beside.Address && sameFamily(r.Address, beside.Address)
		return isAlternative && d.isPublished(r) && st.Serves && slices.Contains(boundAddresses(st.node), r.Address)
	})
}

// isPublished reports whether the last list shows a record, and nothing is about to change that.
func (d *namePlanner) isPublished(r inventory.DNSRecord) bool {
	return shows(d.listed[r.ID], r.Address) && !r.Leaving && !d.f.changing[r.ID]
}

// reportUnbound reports a name that gets no record because no node listens on its public addresses.
func (d *namePlanner) reportUnbound() {
	var node string
	var address netip.Addr
	for _, name := range d.nodes.order {
		n := d.State.Nodes.Get(name)
		if len(boundAddresses(n)) > 0 {
			return
		}
		if all := publicAddresses(n); node == "" && len(all) > 0 {
			node, address = name, all[0]
		}
	}
	if node != "" {
		d.condition("dns "+d.FQDN+" unbound", condition.DNSUnbound, node,
			fmt.Sprintf("%s has no address to publish: %s", d.FQDN, notBound(node, address))).Fix = bindFix(address)
	}
}
