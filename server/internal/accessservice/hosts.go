package accessservice

import (
	"crypto/tls"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/inventory"
)

// clusterHosts returns pb.Identity.ClusterHosts.
func clusterHosts(st *inventory.State, withNames bool) []string {
	var responsive, others []string
	for _, name := range slices.Sorted(st.Members.Keys()) {
		switch m := st.Members.Get(name); {
		case !m.PublicIPv4.IsValid():
		case m.Silent.IsZero():
			responsive = append(responsive, m.PublicIPv4.String())
		default:
			others = append(others, m.PublicIPv4.String())
		}
	}
	return slices.Concat(responsive, others, entryHosts(st, withNames))
}

// entryHosts returns the addresses that outlive any node: the reserved IPs, and optionally the managed DNS names.
func entryHosts(st *inventory.State, withNames bool) (hosts []string) {
	if st.Settings == nil {
		return nil
	}
	for _, address := range st.Settings.Ingress.ReservedIPs {
		hosts = append(hosts, address.String())
	}
	for _, name := range st.Settings.Ingress.DNS {
		if withNames && !strings.ContainsAny(name.FQDN(), "*_") {
			hosts = append(hosts, name.FQDN())
		}
	}
	return hosts
}

// coveredHosts returns the names and addresses in a certificate, which may be nil.
func coveredHosts(c *tls.Certificate) []string {
	if c == nil {
		return nil
	}
	hosts := slices.Clone(c.Leaf.DNSNames)
	for _, address := range c.Leaf.IPAddresses {
		hosts = append(hosts, address.String())
	}
	return hosts
}
