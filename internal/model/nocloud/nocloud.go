// Package nocloud defines what a cluster cannot do while one of its nodes runs without DigitalOcean.
package nocloud

import "github.com/doproxy/doproxy/inventory"

// Fix tells an operator how to turn on the features that need DigitalOcean.
const Fix = "to add a token, see `doproxy help docs/without-digitalocean.md#add-a-token-later`"

// Unsupported names the fields in use that need DigitalOcean. A wildcard host is not among them, since it may get a custom certificate.
func Unsupported(st *inventory.State) (fields []string) {
	add := func(isUsed bool, field string) {
		if isUsed {
			fields = append(fields, field)
		}
	}
	for _, p := range st.SortedPools() {
		add(p.Members == nil, "template of pool "+p.Name)
		add(p.Members != nil && p.Members.Tag != "", "members.tag of pool "+p.Name)
	}
	if s := st.Settings; s != nil {
		add(len(s.Ingress.ReservedIPs) > 0, "ingress.reserved_ips")
		add(len(s.Ingress.DNS) > 0, "ingress.dns")
		add(s.Ingress.HTTPS != nil && len(s.Ingress.HTTPS.DNSChallenge) > 0, "ingress.https.dns_challenge")
		add(s.LoadBalancers.IsEnabled(), "load_balancers")
		add(s.ManagesFirewalls(), "firewalls.managed")
		add(s.DefaultProject() != "", "defaults.project")
	}
	return fields
}
