package routing

import (
	"slices"

	"github.com/doproxy/doproxy/inventory"
)

// WouldExpose reports whether serving a host in place of redirecting it to a target could bypass an access rule or a denial that only the
// target has, or if WithAlias could not repeat the target's rules.
func WouldExpose(pools inventory.Pools, host, target string) bool {
	isOnlyForTarget := func(names ...string) bool { return MatchesAny(names, target) && !MatchesAny(names, host) }
	for p := range pools.Values() {
		b := &p.Backend
		if len(alias{host: host, target: target}.rules(b)) > MaxRules {
			return true
		}

		isBypassed := isOnlyForTarget(b.ClientHosts()...)
		if isBypassed && len(b.Access) > 0 {
			return true
		}
		if slices.ContainsFunc(b.Rules, func(r inventory.Rule) bool { return r.Deny && (isBypassed || isOnlyForTarget(r.Host)) }) {
			return true
		}
	}
	return false
}

// MatchesAny reports whether one of some configured names, which may be wildcards, covers a canonical host.
func MatchesAny(names []string, host string) bool {
	return slices.ContainsFunc(names, func(name string) bool {
		route := Match{Host: inventory.CanonicalHost(name)}
		return route.CoversHost(host)
	})
}
