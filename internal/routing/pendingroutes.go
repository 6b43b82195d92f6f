package config

import (
	"slices"

	"github.com/doproxy/doproxy/inventory"
)

// pendingRoutes are requests for a backend's hosts and paths that other backends keep for now. Templates see them only in the routes.
type pendingRoutes []inventory.PendingRoute

// withPendingRoutes returns the declared routes, changed so that the requests of pending routes go to the backends that keep them. All
// other requests go where they are declared to, also those that a kept route would shadow.
func withPendingRoutes(declared []Route, backends []Backend) []Route {
	var kept []Route
	pending, isHTTP := map[string]routeTable{}, map[string]bool{}
	for i := range backends {
		b, first := &backends[i], len(kept)
		for _, r := range b.pendingRoutes {
			kept = append(kept, Route{r.Host, r.Path, r.From})
		}
		pending[b.Name], isHTTP[b.Name] = newRouteTable(kept[first:]), b.TCPPort == 0
	}
	owners, table := newRouteTable(declared), newRouteTable(declared)
	var changed []Route
	for _, c := range casesOf(slices.Concat(declared, kept)) {
		c.Backend = owners.find(c.host, c.Path)
		if from := pending[c.Backend].find(c.host, c.Path); isHTTP[from] {
			c.Backend = from
		}
		if c.Backend != table.find(c.host, c.Path) {
			table[c.key()], changed = c.Backend, append(changed, c.Route)
		}
	}
	replaced := newRouteTable(changed)
	all := append(slices.DeleteFunc(declared, func(r Route) bool { return replaced[r.key()] != "" }), changed...)
	slices.SortFunc(all, compareRoutes)
	return all
}

// PendingRoutes returns, by backend, the pending routes with which requests stay where they are when the backends change from before to
// after. keeps reports whether one backend is to keep the requests that move to another. The backends of after have no pending routes.
func PendingRoutes(before, after []Backend, keeps func(from, to string) bool) map[string][]inventory.PendingRoute {
	was, is := Routes(before), Routes(after)
	if slices.Equal(was, is) {
		return nil
	}
	now, next := newRouteTable(was), newRouteTable(is)
	oldBackends, newBackends := Config{Backends: before}, Config{Backends: after}
	all, tables := map[string][]inventory.PendingRoute{}, map[string]routeTable{}
	for _, c := range casesOf(slices.Concat(was, is)) {
		from, to := now.find(c.host, c.Path), next.find(c.host, c.Path)
		if from == "" || to == "" || from == to || !keeps(from, to) {
			from = to
		} else if b := FindBackend(&newBackends, to); b.redirects(c.Host) && FindBackend(&oldBackends, from).redirects(c.Host) &&
			now.find(inventory.CanonicalHost(b.Hosts[0]), c.Path) == from {
			from = to // only the new backend has the redirect now; it needs no server, and its target is kept
		}
		if listed := tables[to].find(c.host, c.Path); listed == from || listed == "" && from == to {
			continue
		}
		if tables[to] == nil {
			tables[to] = routeTable{}
		}
		tables[to][c.key()] = from
		all[to] = append(all[to], inventory.PendingRoute{Host: c.Host, Path: c.Path, From: from})
	}
	return all
}

func (b *Backend) redirects(host string) bool {
	return slices.ContainsFunc(b.RedirectHosts, func(h string) bool { return inventory.CanonicalHost(h) == host })
}
