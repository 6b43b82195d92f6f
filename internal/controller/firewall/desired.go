package firewall

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/doproxy/doproxy/internal/container/unit"
	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/inventory"
)

// desired is all that the planner needs of the inventory. The firewalls are read again whenever it changes.
type desired struct {
	uid        string
	formerUIDs []string
	isManaged  bool
	// isDecided is set if firewalls.managed has a value.
	isDecided bool
	isPaused  bool
	// httpPorts are where clients connect to the load balancers, and usesIPv6 says that they do so over IPv6 too.
	httpPorts []uint16
	usesIPv6  bool
	nodes     []node
	pools     []pool
}

type node struct {
	name, region    string
	droplet         int64
	private, public netip.Addr
}

type pool struct {
	name, digest string
	isPaused     bool
	// hasMembers means that the servers are not doproxy's, so the pool gets no firewall.
	hasMembers bool
	// ports are on the droplets, and tcpPorts on the load balancers. Both include those of a previous backend that is still in use.
	ports, tcpPorts []uint16
	// tcpPort is that of the current backend.
	tcpPort uint16
	regions []string
	inbound []Rule
	// open has the IDs of imported droplets that must stay reachable for whoever reached them before.
	open []int64
}

func desiredOf(s *inventory.State) *desired {
	d := &desired{
		uid: s.Meta.UID, formerUIDs: s.Meta.Former, isManaged: s.Settings.ManagesFirewalls(), isPaused: s.Pause != nil,
		isDecided: s.Settings.Firewalls != nil && s.Settings.Firewalls.Managed != nil,
		usesIPv6:  slices.ContainsFunc(s.Settings.Ingress.ReservedIPs, netip.Addr.Is6),
	}
	for m := range s.Members.Values() {
		d.nodes = append(d.nodes, node{m.Name, m.Region, m.Droplet, m.PrivateIPv4, m.PublicIPv4})
	}
	for n := range s.Nodes.Values() {
		if s.Members.Get(n.Name) == nil {
			d.nodes = append(d.nodes, node{n.Name, "", n.Droplet, n.PrivateIPv4, n.PublicIPv4})
		}
		for _, bind := range n.Binds {
			if port := bind.Port(); port == 80 || port == 443 { // other ports, such as that of the statistics, may be closed on purpose
				d.httpPorts = append(d.httpPorts, port)
			}
		}
	}
	d.httpPorts = lists.Set(d.httpPorts)
	slices.SortFunc(d.nodes, func(a, b node) int { return cmp.Compare(a.name, b.name) })
	for _, p := range s.SortedPools() {
		d.pools = append(d.pools, poolOf(s, p))
	}
	return d
}

func poolOf(s *inventory.State, p *inventory.Pool) pool {
	out := pool{
		name: p.Name, digest: s.FirewallDigest(p), isPaused: p.Paused != nil || s.Pause != nil,
		tcpPort: p.Backend.TCPPort, hasMembers: p.Members != nil, open: p.OpenDroplets,
	}
	use := func(b inventory.Backend) {
		out.ports = append(out.ports, b.DropletPorts()...)
		if b.TCPPort != 0 {
			out.tcpPorts = append(out.tcpPorts, b.TCPPort)
		}
	}
	use(p.Backend)
	if p.Template.Container != nil {
		out.ports = append(out.ports, unit.Port)
	}
	if staged := s.StagedBackends.Get(p.Name); staged.IsPending() {
		use(staged.Former)
	}
	for _, v := range p.Template.Resolve() {
		out.regions = append(out.regions, v.Region)
	}
	for _, d := range s.PoolDroplets(p.Name) {
		if !slices.Contains(out.regions, d.Region) {
			out.regions = append(out.regions, d.Region)
		}
		if len(p.FormerEndpoints) > 0 {
			use(p.BackendOf(d))
		}
	}
	out.ports, out.tcpPorts, out.regions = lists.Set(out.ports), lists.Set(out.tcpPorts), lists.Set(out.regions)
	if p.Firewall != nil {
		for _, r := range p.Firewall.Inbound {
			out.inbound = append(out.inbound, inboundRules(s.Meta.UID, r)...)
		}
	}
	return out
}

// inboundRules converts a pool's rule into one for each tag and one for all networks, spelled as DigitalOcean returns them.
func inboundRules(uid string, r inventory.InboundRule) (rules []Rule) {
	networks := Rule{Protocol: cmp.Or(r.Protocol, tcp)}
	switch first, last := inventory.PortRange(r.Ports); {
	case first == 0: // ICMP
	case first == last:
		networks.Ports = strconv.Itoa(int(first))
	case first == 1 && last == 65535:
		networks.Ports = allPorts
	default:
		networks.Ports = fmt.Sprintf("%d-%d", first, last)
	}
	for _, source := range r.From {
		switch kind, name, _ := strings.Cut(source, ":"); kind {
		case "tag":
			rules = append(rules, Rule{Protocol: networks.Protocol, Ports: networks.Ports, FromTag: name})
		case "pool":
			rules = append(rules, Rule{Protocol: networks.Protocol, Ports: networks.Ports, FromTag: PoolTag(uid, name)})
		default:
			networks.From = append(networks.From, parseNetwork(source).String())
		}
	}
	if len(networks.From) > 0 {
		rules = append(rules, networks)
	}
	return rules
}
