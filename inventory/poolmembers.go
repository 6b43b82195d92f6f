package inventory

import (
	"cmp"
	"fmt"
	"net/netip"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"unicode"
)

// PoolMembers selects the existing servers of a pool that has no template. Exactly one field is set.
type PoolMembers struct {
	Tag       string   `json:"tag,omitempty" none:"" check:"tag"`
	Addresses []string `json:"addresses,omitempty" none:"" check:"member_address" fold:"idn" most:"200"`
}

// ParseMemberAddress parses an IP address with an optional port, which is 0 if omitted. The result is invalid for any other text.
func ParseMemberAddress(text string) netip.AddrPort {
	if a, err := netip.ParseAddr(text); err == nil {
		return netip.AddrPortFrom(a, 0)
	}
	if a, err := netip.ParseAddrPort(text); err == nil && a.Port() != 0 && (a.Addr().Is6() || a.String() == text) {
		return a
	}
	return netip.AddrPort{}
}

// SplitMember returns the canonical IP address or host name of an entry, and its port or 0. The host is empty if the entry is invalid.
func SplitMember(entry string) (host string, port uint16) {
	if a := ParseMemberAddress(entry); a.IsValid() {
		return a.Addr().String(), a.Port()
	}
	host, digits, hasPort := strings.Cut(entry, ":")
	n, err := strconv.ParseUint(digits, 10, 16)
	name := strings.ReplaceAll(strings.TrimSuffix(host, "."), "_", "x") // resolvers accept underscores, and Docker's names have them
	if hasPort && (err != nil || n == 0) || !isLookedUp(name) || !strings.ContainsFunc(host, unicode.IsLetter) {
		return "", 0
	}
	return strings.ToLower(host), uint16(n)
}

func checkMemberAddress(text string) string {
	host, _ := SplitMember(text)
	a := ParseMemberAddress(text).Addr()
	return unless(host != "" && (!a.IsValid() || isServerAddress(a)),
		`must be a server's IP address or host name with an optional port, such as 10.0.0.5, "[fd00::5]:8080" or app.internal:8080`)
}

func isServerAddress(a netip.Addr) bool {
	return (a.IsGlobalUnicast() || a.IsLoopback()) && validAddress("", a) == nil
}

const publicMemberFix = "is a public address: use the private one, or set backend.tls or backend.plaintext_over_internet"

// MaySendTo reports whether a listed member may get requests at an address. A public one needs TLS, or consent to plaintext.
func (b *Backend) MaySendTo(a netip.Addr) bool {
	isPublic := a.IsGlobalUnicast() && !a.IsPrivate() && !sharedAddresses.Contains(a)
	return !isPublic || b.TLS != nil || b.PlaintextOverInternet
}

// sharedAddresses are not routed on the internet (RFC 6598). Tailscale uses them.
var sharedAddresses = netip.MustParsePrefix("100.64.0.0/10")

// MemberProblem returns why a listed or resolved address cannot be a member, or "". Port 0 is the backend's.
func (s *State) MemberProblem(b *Backend, a netip.Addr, port uint16) string {
	port = cmp.Or(port, b.WithDefaults().Port)
	isFrontend, isBound := port == 80 || port == 443 || port == b.TCPPort, false
	for n := range s.Nodes.Values() {
		isFrontend = isFrontend || slices.ContainsFunc(n.Binds, func(bind netip.AddrPort) bool { return bind.Port() == port })
		isBound = isBound || n.listensOn(a, port)
	}
	switch {
	case !isServerAddress(a):
		return "is not a server's address"
	case isBound, isFrontend && (s.LoadBalancer(0, a) != "" || slices.Contains(s.Settings.Ingress.ReservedIPs, a) || a.IsLoopback()):
		return "is a load balancer of this cluster, so requests would loop: remove it"
	}
	return unless(b.MaySendTo(a), publicMemberFix)
}

// listensOn reports whether the node's HAProxy accepts connections to a port of one of its machine's addresses.
func (n *Node) listensOn(a netip.Addr, port uint16) bool {
	return slices.Contains(n.InterfaceIPs, a) && slices.ContainsFunc(n.Binds, func(bind netip.AddrPort) bool {
		return bind.Port() == port && (bind.Addr() == a || bind.Addr().IsUnspecified() && bind.Addr().Is4() == a.Is4())
	})
}

// checkMembers validates a pool of existing servers.
func (all *violations) checkMembers(s *PoolSpec) {
	m := s.Members
	all.check(m.Tag != "" || len(m.Addresses) > 0, "members", "", "selects no server: set tag or addresses")
	all.check(m.Tag == "" || len(m.Addresses) == 0, "members.tag", m.Tag, "cannot be combined with addresses: keep one of them")
	seen := map[string]string{}
	for i, text := range m.Addresses {
		host, port := SplitMember(text)
		if host == "" {
			continue
		}
		a, field := fmt.Sprint(host, " ", cmp.Or(port, s.Backend.WithDefaults().Port)), fmt.Sprintf("members.addresses[%d]", i)
		all.check(seen[a] == "" || seen[a] == text, field, text, "is the same server as "+seen[a]+": remove one")
		seen[a] = text
		all.check(s.Backend.MaySendTo(ParseMemberAddress(text).Addr()), field, text, publicMemberFix)
	}
	const fix = "applies only to droplets that doproxy creates: remove it, or members"
	all.check(reflect.ValueOf(s.Template).IsZero(), "template", "", fix)
	all.check(!s.Worker, "worker", s.Worker, fix)
	all.check(s.Min == 0, "min", s.Min, fix)
	all.check(s.Autoscaling == nil, "autoscaling", "", fix)
	all.check(s.Policy.MaxAge == 0, "policy.max_age", s.Policy.MaxAge, fix)
	all.check(s.Firewall == nil, "firewall", "", fix)
	if h := s.Healing; h != nil {
		all.check(h.Outliers != ActionReplace, "healing", "outliers: "+h.Outliers, fix)
		all.check(h.PoweredOff == "" || h.PoweredOff == ActionNone, "healing.powered_off", h.PoweredOff, fix)
	}
}
