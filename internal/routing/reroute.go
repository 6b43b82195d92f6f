package routing

import (
	"cmp"
	"maps"
	"slices"
	"strings"
)

// Reroute is what one pool takes from another by a change.
type Reroute struct {
	From, To string
	// Requests are hosts and paths, such as "*.example.com/shop", "/shop" for any host, and "/" for all.
	Requests []string
}

// Reroutes returns which requests go to another pool after a change than before it, of pools that stay. It goes by Routes, as
// HAProxy does.
func Reroutes(before, after []Pool) (all []Reroute) {
	was, is := Routes(before), Routes(after)
	if slices.Equal(was, is) {
		return nil
	}
	stays := map[string]bool{}
	for i := range after {
		stays[after[i].Name] = true
	}
	now, next := NewTable(was), NewTable(is)
	found := map[[2]string]Table{} // by from and to; a request that is below one in there goes without saying
	for _, c := range casesOf(slices.Concat(was, is)) {
		from, to := now.find(c.host, c.Path), next.find(c.host, c.Path)
		pair := [2]string{from, to}
		if from == to || to == "" || !stays[from] || found[pair].find(c.host, c.Path) != "" {
			continue
		}
		if found[pair] == nil {
			found[pair] = Table{}
			all = append(all, Reroute{From: from, To: to})
		}
		found[pair][c.Key()] = to
		i := slices.IndexFunc(all, func(r Reroute) bool { return r.From == from && r.To == to })
		all[i].Requests = append(all[i].Requests, cmp.Or(c.Host+c.Path, "/"))
	}
	return all
}

// routeCase is a kind of request that routes may treat in its own way. Its route has no pool.
type routeCase struct {
	Route
	host string // one of the route's
}

// casesOf returns each host of routes with each path that a route for it has, the least specific first.
func casesOf(routes []Route) (cases []routeCase) {
	hosts, paths := map[string]string{}, map[string][]string{}
	for i, example := range Examples(routes) {
		hosts[routes[i].Host] = example.Host
		paths[routes[i].Host] = append(paths[routes[i].Host], routes[i].Path)
	}
	ordered := slices.SortedFunc(maps.Keys(hosts), func(a, b string) int { return compareHosts(b, a) })
	for _, host := range ordered {
		all := slices.Concat(paths[""], paths[host])
		for _, rest, isParent := strings.Cut(hosts[host], "."); isParent; _, rest, isParent = strings.Cut(rest, ".") {
			all = append(all, paths["*."+rest]...)
		}
		slices.SortFunc(all, func(a, b string) int { return cmp.Or(len(a)-len(b), strings.Compare(a, b)) })
		for _, path := range slices.Compact(all) {
			cases = append(cases, routeCase{Route{Host: host, Path: path}, hosts[host]})
		}
	}
	return cases
}
