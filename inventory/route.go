package inventory

import (
	"cmp"
	"fmt"
)

// Route is an entry of Backend.Routes. Package internal/routing expands it.
type Route struct {
	Host string `json:"host,omitempty" none:"backend.hosts, or any" check:"host" fold:"lower"`
	Path string `json:"path,omitempty" none:"any" check:"path"`
	// StripPrefix removes Path from the request, and ReplacePrefix substitutes another prefix.
	StripPrefix   bool   `json:"strip_prefix,omitempty"`
	ReplacePrefix string `json:"replace_prefix,omitempty" none:"none" check:"path"`
	// Split limits Backend.Split to the routes that set it.
	Split bool `json:"split,omitempty"`
}

// checkRoutes rejects entries that match nothing of their own.
func (all *violations) checkRoutes(routes []Route) {
	seen := map[string]bool{}
	for i := range routes {
		r, field := &routes[i], fmt.Sprintf("routes[%d]", i)
		key := sentHost(r.Host) + cmp.Or(CanonicalPath(r.Path), "/")
		all.check(r.Host+r.Path != "", field, "", "needs a host or a path: for all requests, set path to /")
		all.check(r.Host != "*", field+".host", r.Host, "is not a host name: omit it to match the pool's hosts, or any host")
		all.check(!seen[key], field, key, "is a duplicate: remove one")
		seen[key] = true
	}
}
