package ingress

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
)

// foreignRecords returns the records of a name that are not ours and lead elsewhere than to a node or to a reserved IP of the cluster.
// They are left alone: somebody may want them.
func (d *namePlanner) foreignRecords() (all []cloud.DNSRecord) {
	known := slices.Clone(d.State.Settings.Ingress.ReservedIPs)
	for m := range d.State.Members.Values() {
		known = append(known, m.PublicIPv4.Unmap(), m.PublicIPv6)
	}
	for n := range d.State.Nodes.Values() {
		known = append(known, publicAddresses(n)...)
	}
	for _, x := range d.f.list.all {
		address, _ := netip.ParseAddr(x.Data)
		if !d.ours[x.ID] && !d.f.deletes[x.ID].gone && !slices.Contains(known, address.Unmap()) {
			all = append(all, x)
		}
	}
	return all
}

// reportForeignRecords reports each address that part of the visitors are sent to and that is no node's.
func (d *namePlanner) reportForeignRecords() {
	for _, x := range d.foreignRecords() {
		c := d.condition(fmt.Sprintf("dns %s %s", d.FQDN, x.Data), condition.DNSForeign, "", d.FQDN+": "+foreignText(x))
		c.Fix = fmt.Sprintf("if it is unused, run `doctl compute domain records delete %s %d`", d.Domain, x.ID)
		c.Parameters = map[string]string{inventory.ParameterAddress: x.Data}
	}
}

func foreignText(x cloud.DNSRecord) string {
	return fmt.Sprintf("%s %s does not point to a node but receives some of the traffic: the record is not managed", x.Type, x.Data)
}
