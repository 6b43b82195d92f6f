package access

import (
	"net/netip"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/internal/model/treatment"
	"github.com/doproxy/doproxy/inventory"
)

// strangers is a set of the ways in which a client without credentials, and from no particular network, can arrive.
type strangers uint8

const (
	directIPv4 strangers = 1 << iota
	directIPv6
	cloudflareIPv4
	cloudflareIPv6

	overIPv4      = directIPv4 | cloudflareIPv4
	overIPv6      = directIPv6 | cloudflareIPv6
	viaCloudflare = cloudflareIPv4 | cloudflareIPv6
	everyone      = overIPv4 | overIPv6
)

// isInternet reports whether a network is too large to be anyone's own, like 0.0.0.0/0, its halves, or 2000::/3.
func isInternet(network netip.Prefix) bool { return network.Bits() <= 3 }

// strangersIn returns the strangers that the networks of an allow or deny list include.
func strangersIn(sources []string) (all strangers) {
	for _, source := range sources {
		switch network, err := netip.ParsePrefix(source); {
		case err != nil || !isInternet(network):
		case network.Addr().Is4():
			all |= overIPv4
		default:
			all |= overIPv6
		}
	}
	return all
}

// admittedBy returns the strangers who pass a rule. choosesAddress means that any client can claim any address.
func admittedBy(r *inventory.AccessRule, choosesAddress bool) strangers {
	allowed := strangersIn(r.Allow)
	if slices.Contains(r.Allow, inventory.Cloudflare) {
		allowed |= viaCloudflare
	}
	switch {
	case r.HasCredentials() && (r.Satisfy != inventory.SatisfyAny || len(r.Allow) == 0):
		return 0
	case len(r.Allow) == 0, choosesAddress && !slices.Equal(r.Allow, []string{inventory.Cloudflare}):
		allowed = everyone
	}
	return allowed &^ strangersIn(r.Deny)
}

// ForgetsIPv6 reports whether one of a pool's rules denies all of IPv4, while anyone can request its path over IPv6.
func ForgetsIPv6(rules []inventory.AccessRule, i int) bool {
	path := inventory.CanonicalPath(rules[i].Path)
	return strangersIn(rules[i].Deny) == overIPv4 && !slices.ContainsFunc(rules, func(r inventory.AccessRule) bool {
		return treatment.PathOf(path).IsCoveredBy(&r) && admittedBy(&r, false)&overIPv6 == 0
	})
}

// DeniesAllowed reports whether a rule allows some networks and denies the whole internet, as nginx's "allow" and "deny all" would.
func DeniesAllowed(r *inventory.AccessRule) bool {
	return slices.ContainsFunc(r.Allow, func(source string) bool {
		family := overIPv4
		if strings.Contains(source, ":") {
			family = overIPv6
		}
		return strangersIn(r.Deny)&family != 0
	})
}

// OverridingRule returns the index of a rule that still protects the path which rule i allows to the whole internet, or -1.
func OverridingRule(rules []inventory.AccessRule, i int) int {
	path := inventory.CanonicalPath(rules[i].Path)
	if len(path) <= 1 || strangersIn(rules[i].Allow) == 0 || rules[i].HasCredentials() || len(rules[i].Deny) > 0 {
		return -1
	}
	return slices.IndexFunc(rules, func(r inventory.AccessRule) bool {
		return treatment.PathOf(path).IsCoveredBy(&r) && admittedBy(&r, false) == 0
	})
}

// HasLogin reports whether one of a pool's rules asks for a password or a certificate at a canonical path.
func HasLogin(rules []inventory.AccessRule, path string) bool {
	return slices.ContainsFunc(rules, func(r inventory.AccessRule) bool { return r.HasCredentials() && isForPath(&r, path) })
}

// Covers reports whether one of the rules applies to a canonical path.
func Covers(rules []inventory.AccessRule, path string) bool {
	return slices.ContainsFunc(rules, func(r inventory.AccessRule) bool { return isForPath(&r, path) })
}

func isForPath(r *inventory.AccessRule, path string) bool {
	return inventory.CanonicalPath(r.Path) == path || treatment.PathOf(path).IsCoveredBy(r)
}

// IsPublicPort reports whether a pool has a TCP port to which anyone can connect.
func IsPublicPort(p *inventory.Pool) bool {
	return p != nil && p.Backend.TCPPort != 0 && admittedToPort(p, false) != 0
}

// admittedToPort returns the strangers who pass the rules of a TCP pool.
func admittedToPort(p *inventory.Pool, choosesAddress bool) strangers {
	all := everyone
	for i := range p.Backend.Access {
		all &= admittedBy(&p.Backend.Access[i], choosesAddress)
	}
	return all
}

// admittedByAll returns the strangers who pass the rules for a request.
func admittedByAll(rules []treatment.Option[*inventory.AccessRule], choosesAddress bool) strangers {
	all := everyone
	for _, r := range rules {
		all &= admittedBy(r.Value, choosesAddress)
	}
	return all
}
