package machine

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/cloud/dosim"
)

// loadRules is a script that loads a ruleSet from its standard input, and makes connection tracking forget unanswered connections.
//
// By default Linux remembers for up to five minutes where such a connection went. A client that reused its source port would reach the
// previous holder of a reserved IP, even a deleted one. The settings exist only once nft has loaded the kernel's module.
// After max_retrans retransmissions another timeout applies, which must stay long because it also holds for slow readers.
const loadRules = `nft -f -
for state in syn_sent unacknowledged fin_wait last_ack; do
  echo 2 >/proc/sys/net/netfilter/nf_conntrack_tcp_timeout_$state
done
echo 255 >/proc/sys/net/netfilter/nf_conntrack_tcp_max_retrans`

// ruleSet writes the hub's packet filter, for nft: reserved IPs lead to the droplets that hold them, and what a droplet's
// firewalls do not allow is dropped. Connections that are open stay where they are.
func ruleSet(wanted dosim.Wanted) string {
	var b strings.Builder
	fmt.Fprintln(&b, "table ip cloud\ndelete table ip cloud\ntable ip cloud {")
	var reserved []string
	for _, a := range slices.SortedFunc(maps.Keys(wanted.ReservedIPs), netip.Addr.Compare) {
		reserved = append(reserved, fmt.Sprintf("%s : %s", a, wanted.ReservedIPs[a]))
	}
	if len(reserved) > 0 {
		forward := "dnat to ip daddr map { " + strings.Join(reserved, ", ") + " }"
		fmt.Fprintf(&b, "chain arriving { type nat hook prerouting priority -100\n%s\n}\n", forward)
		fmt.Fprintf(&b, "chain sent { type nat hook output priority -100\n%s\n}\n", forward)
	}
	fmt.Fprintln(&b, "chain leaving { type nat hook postrouting priority 100")
	for _, m := range wanted.Machines {
		if m.ReservedIP.IsValid() { // a machine that asks itself over its reserved IP would not take an answer from its own address
			fmt.Fprintf(&b, "ip saddr %s ip daddr %s masquerade\n", m.Private, m.Anchor)
		}
	}
	fmt.Fprintln(&b, "}")
	writeIsolation(&b, wanted.Machines)
	writeFirewalls(&b, wanted.Machines)
	fmt.Fprintln(&b, "}")
	return b.String()
}

// writeIsolation drops new connections to other VPCs. It runs before a reserved IP is translated to a private address.
func writeIsolation(b *strings.Builder, machines []dosim.Machine) {
	var pairs []string
	for _, m := range machines {
		for _, from := range m.Addresses() {
			for _, to := range m.Unrouted {
				pairs = append(pairs, fmt.Sprintf("%s . %s", from, to))
			}
		}
	}
	if len(pairs) > 0 {
		fmt.Fprintln(b, "chain vpcs { type filter hook prerouting priority -150")
		fmt.Fprintf(b, "ct state new ip saddr . ip daddr { %s } drop\n}\n", strings.Join(pairs, ", "))
	}
}

func writeFirewalls(b *strings.Builder, machines []dosim.Machine) {
	var to, from []string
	for _, m := range machines {
		if !m.IsFiltered {
			continue
		}
		fmt.Fprintf(b, "chain to-%d {\n%sdrop\n}\n", m.ID, returns("saddr", m.Inbound))
		fmt.Fprintf(b, "chain from-%d {\n%sdrop\n}\n", m.ID, returns("daddr", m.Outbound))
		for _, a := range m.Addresses() {
			to = append(to, fmt.Sprintf("%s : jump to-%d", a, m.ID))
			from = append(from, fmt.Sprintf("%s : jump from-%d", a, m.ID))
		}
	}
	if len(to) == 0 {
		return
	}
	fmt.Fprintf(b, "chain firewalls {\nct state established,related accept\nip daddr %s accept\n", MetadataAddress)
	fmt.Fprintf(b, "ip daddr vmap { %s }\nip saddr vmap { %s }\n}\n", strings.Join(to, ", "), strings.Join(from, ", "))
	for _, hook := range []string{"input", "forward", "output"} {
		fmt.Fprintf(b, "chain %s { type filter hook %s priority 0\njump firewalls\n}\n", hook, hook)
	}
}

// returns writes rules that let packets go on to the next check.
func returns(peer string, rules []dosim.MachineRule) string {
	var b strings.Builder
	for _, r := range rules {
		match := "ip protocol " + r.Protocol
		if r.FirstPort > 0 {
			match = fmt.Sprintf("%s dport %d-%d", r.Protocol, r.FirstPort, r.LastPort)
		}
		for _, p := range r.Peers {
			if p.Bits() > 0 {
				fmt.Fprintf(&b, "ip %s %s ", peer, p.Masked())
			}
			fmt.Fprintf(&b, "%s return\n", match)
		}
	}
	return b.String()
}
