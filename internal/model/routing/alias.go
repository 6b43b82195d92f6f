package routing

import (
	"reflect"
	"slices"

	"github.com/doproxy/doproxy/inventory"
)

// MaxRules is the limit of Backend.Rules, beyond which nodes reject a backend.
const MaxRules = 50

// WithAlias returns pools that serve a redirected host as they serve its target: all of them repeat the target's routes, rules and
// redirects for it. A route that some pool already has for the host stays there. Both names are canonical.
func WithAlias(pools inventory.Pools, host, target string) inventory.Pools {
	a := alias{host: host, target: target, claimed: map[Match]bool{}}
	for p := range pools.Values() {
		for _, m := range Claims(&p.PoolSpec) {
			a.claimed[m] = true
		}
	}

	all := pools
	for name, p := range pools.All() {
		if HasHost(p.Backend.ClientHosts(), target) || len(a.rules(&p.Backend)) > len(p.Backend.Rules) {
			next := *p
			a.addTo(&next.Backend)
			all.Set(name, &next)
		}
	}
	return all
}

type alias struct {
	host, target string
	claimed      map[Match]bool
}

// addTo changes none of the backend's slices in place.
func (a alias) addTo(b *inventory.Backend) {
	b.Rules = a.rules(b)
	b.Redirects = withTwins(b.Redirects, func(r inventory.Redirect) (inventory.Redirect, bool) {
		isOfTarget := a.isTarget(r.Host)
		r.Host = a.host
		return r, isOfTarget
	})
	b.Routes = withTwins(b.Routes, func(r inventory.Route) (inventory.Route, bool) {
		isOfTarget := a.isTarget(r.Host)
		r.Host = a.host
		return r, isOfTarget && a.isFree(inventory.Backend{Routes: []inventory.Route{r}})
	})
	if !HasHost(b.Hosts, a.target) {
		return
	}

	redirects := HasHost(b.RedirectHosts, a.host)
	if redirects || a.isFree(inventory.Backend{Hosts: []string{a.host}, Paths: b.Paths}) {
		b.Hosts = append(slices.Clip(b.Hosts), a.host)
		b.RedirectHosts = WithoutHosts(b.RedirectHosts, a.host)
	}
}

// rules returns a backend's rules with the alias.
func (a alias) rules(b *inventory.Backend) []inventory.Rule {
	return withTwins(b.Rules, func(r inventory.Rule) (inventory.Rule, bool) {
		isOfTarget := a.isTarget(r.Host)
		r.Host = a.host
		return r, isOfTarget
	})
}

func (a alias) isTarget(name string) bool { return inventory.CanonicalHost(name) == a.target }

// isFree reports whether no pool claims any route of a backend.
func (a alias) isFree(b inventory.Backend) bool {
	return !slices.ContainsFunc(Claims(&inventory.PoolSpec{Backend: b}), func(m Match) bool { return a.claimed[m] })
}

// withTwins returns a copy of a list in which each item is followed by its twin, if it has one that is not in the list yet.
func withTwins[T any](items []T, twinOf func(T) (twin T, exists bool)) (all []T) {
	for _, item := range items {
		all = append(all, item)
		twin, exists := twinOf(item)
		if exists && !slices.ContainsFunc(items, func(other T) bool { return reflect.DeepEqual(other, twin) }) {
			all = append(all, twin)
		}
	}
	return all
}

// HasHost reports whether some configured names have a canonical host itself, and not only a wildcard for it.
func HasHost(names []string, host string) bool {
	return slices.ContainsFunc(names, func(name string) bool { return inventory.CanonicalHost(name) == host })
}

// WithoutHosts returns a copy of some configured names without some canonical hosts.
func WithoutHosts(names []string, hosts ...string) []string {
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return slices.Contains(hosts, inventory.CanonicalHost(name)) })
}
