package routing

import (
	"slices"

	"github.com/doproxy/doproxy/inventory"
)

// withPendingRoutes returns the declared routes, changed so that the requests of pending routes go to the pools that keep them. All
// other requests go where they are declared to, also those that a kept route would shadow.
func withPendingRoutes(declared []Route, pools []Pool) []Route {
	var kept []Route
	pending, isHTTP := map[string]Table{}, map[string]bool{}
	for i := range pools {
		b, first := &pools[i], len(kept)
		for _, r := range b.Pending {
			kept = append(kept, Route{r.Host, r.Path, r.From})
		}
		pending[b.Name], isHTTP[b.Name] = NewTable(kept[first:]), b.TCPPort == 0
	}
	owners, table := NewTable(declared), NewTable(declared)
	var changed []Route
	for _, c := range casesOf(slices.Concat(declared, kept)) {
		c.Backend = owners.find(c.host, c.Path)
		if from := pending[c.Backend].find(c.host, c.Path); isHTTP[from] {
			c.Backend = from
		}
		if c.Backend != table.find(c.host, c.Path) {
			table[c.Key()], changed = c.Backend, append(changed, c.Route)
		}
	}
	replaced := NewTable(changed)
	all := append(slices.DeleteFunc(declared, func(r Route) bool { return replaced[r.Key()] != "" }), changed...)
	slices.SortFunc(all, compareRoutes)
	return all
}

// PendingRoutes returns, by pool, the pending routes with which requests stay where they are when the pools change from before to
// after. keeps reports whether one pool is to keep the requests that move to another. The pools of after have no pending routes.
func PendingRoutes(before, after []Pool, keeps func(from, to string) bool) map[string][]inventory.PendingRoute {
	was, is := Routes(before), Routes(after)
	if slices.Equal(was, is) {
		return nil
	}
	now, next := NewTable(was), NewTable(is)
	all, tables := map[string][]inventory.PendingRoute{}, map[string]Table{}
	for _, c := range casesOf(slices.Concat(was, is)) {
		from, to := now.find(c.host, c.Path), next.find(c.host, c.Path)
		if from == "" || to == "" || from == to || !keeps(from, to) {
			from = to
		} else if b := findPool(after, to); b.redirects(c.Host) && findPool(before, from).redirects(c.Host) &&
			now.find(inventory.CanonicalHost(b.Hosts[0]), c.Path) == from {
			from = to // only the new pool has the redirect now; it needs no server, and its target is kept
		}
		if listed := tables[to].find(c.host, c.Path); listed == from || listed == "" && from == to {
			continue
		}
		if tables[to] == nil {
			tables[to] = Table{}
		}
		tables[to][c.Key()] = from
		all[to] = append(all[to], inventory.PendingRoute{Host: c.Host, Path: c.Path, From: from})
	}
	return all
}
