package inventory

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// FirewallSettings say whether the leader manages cloud firewalls.
type FirewallSettings struct {
	// Managed is nil if the operator has not decided. Only then are exposed droplets reported.
	Managed *bool `json:"managed,omitempty" none:"not set"`
}

// ManagesFirewalls reports whether firewalls.managed is true.
func (s *Settings) ManagesFirewalls() bool {
	return s != nil && s.Firewalls != nil && s.Firewalls.Managed != nil && *s.Firewalls.Managed
}

// PoolFirewall is what a pool's droplets accept in addition to the load balancers' traffic.
type PoolFirewall struct {
	Inbound []InboundRule `json:"inbound,omitempty" none:"none" most:"20"`
}

// InboundRule admits traffic to a pool's droplets.
type InboundRule struct {
	Protocol string `json:"protocol,omitempty" oneof:"tcp udp icmp"`
	// Ports is a port, a range such as 8000-9000, or "all".
	Ports string `json:"ports,omitempty" none:"" check:"ports" number:"ok"`
	// From has networks, and droplets as "tag:NAME" or "pool:NAME".
	From []string `json:"from,omitempty" none:"" check:"source"`
}

// maxDropletSources keeps a pool within DigitalOcean's 50 rules per firewall, since each tag takes a rule.
const maxDropletSources = 10

// Violations implements schema.Checker.
func (f *PoolFirewall) Violations() []Violation {
	var all violations
	tags := 0
	for i, r := range f.Inbound {
		at := fmt.Sprintf("inbound[%d].", i)
		all.check(r.Protocol == "icmp" || r.Ports != "", at+"ports", "", portsFix)
		all.check(r.Protocol != "icmp" || r.Ports == "", at+"ports", r.Ports, "does not apply to icmp: remove it")
		all.check(len(r.From) > 0, at+"from", "", `is missing: list the sources, or ["0.0.0.0/0", "::/0"] for all`)
		for _, source := range r.From {
			if strings.HasPrefix(source, "tag:") || strings.HasPrefix(source, "pool:") {
				tags++
			}
		}
	}
	all.check(tags <= maxDropletSources, "inbound", fmt.Sprintf("%d tag and pool sources", tags),
		fmt.Sprintf("exceeds the limit of %d: use port ranges or networks", maxDropletSources))
	return all
}

const portsFix = "must be a port from 1 to 65535, a range such as 8000-9000, or all"

// PortRange parses the ports of a firewall rule. Both results are zero if the text is invalid.
func PortRange(text string) (first, last uint16) {
	if text == "all" {
		return 1, 65535
	}
	from, to, isRange := strings.Cut(text, "-")
	if !isRange {
		to = from
	}
	a, errFirst := strconv.ParseUint(from, 10, 16)
	b, errLast := strconv.ParseUint(to, 10, 16)
	if errFirst != nil || errLast != nil || a == 0 || a > b {
		return 0, 0
	}
	return uint16(a), uint16(b)
}

func checkPorts(text string) string {
	first, _ := PortRange(text)
	return unless(first > 0, portsFix)
}

func checkSource(text string) string {
	kind, name, _ := strings.Cut(text, ":")
	var n Network
	return unless(kind == "tag" && tagPattern.MatchString(name) || kind == "pool" && ValidName(name) == nil ||
		n.UnmarshalText([]byte(text)) == nil && !n.Addr().Is4In6(),
		"must be an address, a network such as 198.51.100.0/24, tag:NAME or pool:NAME")
}

// FirewallStatus is what the leader knows of the cloud firewalls.
type FirewallStatus struct {
	// Rules are doproxy's own. Each is recorded before it is added, and no other rule is ever removed.
	Rules []OwnedRule `json:"rules,omitempty"`
	// Checks has an entry for each pool that needs one.
	Checks []FirewallCheck `json:"checks,omitempty"`

	Mod Revision `json:"-"`

	unknown unknown
}

// OwnedRule identifies an inbound rule of a cloud firewall.
type OwnedRule struct {
	Firewall string `json:"firewall"`
	Rule     string `json:"rule"`
	// Lingers is set if the rule admits load balancers, which may use it for a while after the configuration has changed.
	Lingers bool `json:"lingers,omitempty"`
}

// FirewallCheck is the result of comparing the firewalls with a pool.
type FirewallCheck struct {
	Pool string `json:"pool"`
	// Digest is the State.FirewallDigest that was checked.
	Digest string `json:"digest"`
	// Problem is empty if the firewalls are in effect.
	Problem string `json:"problem,omitempty"`
	Fix     string `json:"fix,omitempty"`
}

func (*FirewallStatus) place() (folder, name string)    { return firewallsKey, "" }
func (f *FirewallStatus) header() (*Revision, *unknown) { return &f.Mod, &f.unknown }
func (*FirewallStatus) check() error                    { return nil }

// DropletPorts returns the ports at which load balancers connect to droplets.
func (b *Backend) DropletPorts() []uint16 {
	ports := []uint16{b.WithDefaults().Port}
	if b.HealthPort != 0 && b.HealthPort != ports[0] {
		ports = append(ports, b.HealthPort)
	}
	return ports
}

// FirewallDigest identifies what a pool needs of the firewalls. It is empty if there is nothing to wait for.
func (s *State) FirewallDigest(p *Pool) string {
	switch {
	case s.Settings.ManagesFirewalls():
		return fmt.Sprintf("%.6x", sha256.Sum256(fmt.Append(nil, p.Backend.DropletPorts(), p.Backend.TCPPort, p.Firewall)))
	case p.Backend.TCPPort != 0:
		return strconv.Itoa(int(p.Backend.TCPPort))
	}
	return ""
}

// FirewallCheckOf returns the check of a pool's current configuration, or nil if the leader has not finished it.
func (s *State) FirewallCheckOf(p *Pool) *FirewallCheck {
	digest := s.FirewallDigest(p)
	if digest == "" {
		return &FirewallCheck{Pool: p.Name}
	}
	if s.Firewalls != nil {
		if i := slices.IndexFunc(s.Firewalls.Checks, func(c FirewallCheck) bool { return c.Pool == p.Name && c.Digest == digest }); i >= 0 {
			return &s.Firewalls.Checks[i]
		}
	}
	return nil
}

// AwaitsFirewall reports whether a pool's backend has other ports than the one that nodes run, and the managed firewalls have not opened
// them yet. No node may get the change until they have. The pool need not be stored yet.
func (s *State) AwaitsFirewall(p *Pool) bool {
	stored := s.Pools.Get(p.Name)
	if stored == nil || !s.Settings.ManagesFirewalls() {
		return false
	}
	running := stored.Backend
	if staged := s.StagedBackends.Get(p.Name); staged.IsPending() {
		running = staged.Former
	}
	if running.TCPPort == p.Backend.TCPPort && slices.Equal(running.DropletPorts(), p.Backend.DropletPorts()) {
		return false
	}
	check := s.FirewallCheckOf(p)
	return check == nil || check.Problem != ""
}
