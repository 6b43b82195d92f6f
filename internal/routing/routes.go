package config

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/doproxy/doproxy/inventory"
)

// Route says which backend takes the requests for a host and a path.
type Route struct {
	// Host is a name in lower case. "*.example.com" is each name below example.com; empty is any host, or none.
	Host string
	// Path stands for itself and all below it. Empty: any path.
	Path    string
	Backend string
}

// Routes returns the ways into backends, the most specific first: an exact host comes before one with a star, the longer
// of two of those before the shorter, and any host last; for one host the longer path comes first. The first route that
// matches a request is the one that counts. Where two backends have the same route, it is that of the first by name; one
// that has the path "/" comes before one that has no path. The requests of a backend's pending routes go to the backends that keep them.
// Nothing else decides where a request goes.
func Routes(backends []Backend) []Route {
	var all []Route
	for i := range backends {
		b := &backends[i]
		if b.TCPPort != 0 {
			continue
		}
		for _, host := range orAny(b.Hosts) {
			for _, path := range orAny(b.Paths) {
				all = append(all, Route{inventory.CanonicalHost(host), inventory.CanonicalPath(path), b.Name})
			}
		}
	}
	slices.SortFunc(all, compareRoutes)
	for i := range all {
		all[i].Path = strings.TrimSuffix(all[i].Path, "/") // of "/" alone
	}
	all = slices.CompactFunc(all, func(a, b Route) bool { return a.key() == b.key() })
	if slices.ContainsFunc(backends, func(b Backend) bool { return len(b.pendingRoutes) > 0 }) {
		return withPendingRoutes(all, backends)
	}
	return all
}

// pathMode returns how HAProxy normalizes paths: not at all if no route has one, and with their ;parameters if a route has some.
func pathMode(backends []Backend) (mode string) {
	for i := range backends {
		paths := slices.Clone(backends[i].Paths)
		for _, r := range backends[i].pendingRoutes {
			paths = append(paths, r.Path)
		}
		for _, path := range paths {
			if path = inventory.CanonicalPath(path); strings.Contains(path, ";") {
				return "parameters"
			} else if len(path) > 1 {
				mode = "plain"
			}
		}
	}
	return mode
}

func compareRoutes(a, b Route) int {
	return cmp.Or(compareHosts(a.Host, b.Host), len(b.Path)-len(a.Path), strings.Compare(a.Path, b.Path),
		strings.Compare(a.Backend, b.Backend))
}

// orAny returns one empty pattern in place of none.
func orAny(patterns []string) []string {
	if len(patterns) == 0 {
		return []string{""}
	}
	return patterns
}

// compareHosts orders hosts from the most to the least specific, and those that are equally specific by name.
func compareHosts(a, b string) int { return cmp.Or(compareSpecificity(a, b), strings.Compare(a, b)) }

// compareSpecificity is negative if host a is more specific than b.
func compareSpecificity(a, b string) int {
	rank := func(host string) int {
		switch {
		case host == "":
			return 2
		case host[0] == '*':
			return 1
		}
		return 0
	}
	if d := rank(a) - rank(b); d != 0 || rank(a) == 0 {
		return d
	}
	return len(b) - len(a)
}

// key is the route's in a routeTable and in HAProxy's map. The slash at its end keeps /shop from taking /shopping. The star
// stands behind the domain, where HAProxy can put one.
func (r *Route) key() string {
	if domain, isStar := strings.CutPrefix(r.Host, "*."); isStar {
		return domain + "*" + r.Path + "/"
	}
	return r.Host + r.Path + "/"
}

// routeTable has the backends of routes by their keys.
type routeTable map[string]string

func newRouteTable(routes []Route) routeTable {
	t := make(routeTable, len(routes))
	for i := range routes {
		t[routes[i].key()] = routes[i].Backend
	}
	return t
}

// find returns the backend that takes a request, as HAProxy finds it in its map; empty: none does.
func (t routeTable) find(host, path string) string {
	if backend := t.longest(host, path); backend != "" {
		return backend
	}
	for isParent := true; isParent; {
		if _, host, isParent = strings.Cut(host, "."); isParent {
			if backend := t.longest(host+"*", path); backend != "" {
				return backend
			}
		}
	}
	return t.longest("", path)
}

// longest returns the backend of the longest path that a host has in the table.
func (t routeTable) longest(host, path string) string {
	for {
		if backend := t[host+path+"/"]; backend != "" || path == "" {
			return backend
		}
		path = path[:max(0, strings.LastIndexByte(path, '/'))]
	}
}

// RouteHeader is the header with which the agent asks HAProxy for the backend that takes a request: a request from a loopback address
// has Sync.RouteSecret in it, and the answer the backend's name. Droplets do not get it.
const RouteHeader = "X-Doproxy-Route"

// RouteExample is a request that one route takes.
type RouteExample struct{ Host, Path, Backend string }

// RouteExamples returns a request for each route of the configuration, and the backend that takes it. A backend that is in none of them
// gets no requests: others have all of its routes.
func (c *Config) RouteExamples() []RouteExample { return examplesOf(Routes(c.Backends)) }

func examplesOf(routes []Route) []RouteExample {
	isHost := make(map[string]bool, len(routes))
	for i := range routes {
		isHost[routes[i].Host] = true
	}
	examples := make([]RouteExample, len(routes))
	for i, r := range routes {
		host := r.Host
		if domain, isStar := strings.CutPrefix(host, "*"); isStar || host == "" {
			for n := 1; host == r.Host || isHost[host]; n++ { // until it is a name that no route is for
				host = "any" + strings.TrimPrefix(strconv.Itoa(n), "1") + domain
			}
		}
		examples[i] = RouteExample{host, cmp.Or(r.Path, "/"), r.Backend}
	}
	return examples
}

// RouteCache avoids expanding the routes again when only servers change. Its zero value is ready.
type RouteCache struct {
	backends []Backend
	table    routeTable
}

// Entries returns the content of the route map. The caller must not change it.
func (c *RouteCache) Entries(backends []Backend) map[string]string {
	isSame := slices.EqualFunc(c.backends, backends, func(a, b Backend) bool {
		return a.Name == b.Name && slices.Equal(a.Hosts, b.Hosts) && slices.Equal(a.Paths, b.Paths) &&
			slices.Equal(a.pendingRoutes, b.pendingRoutes)
	})
	if !isSame || c.table == nil {
		c.backends, c.table = backends, newRouteTable(Routes(backends))
	}
	return c.table
}
