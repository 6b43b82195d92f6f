package treatment

import (
	"slices"

	"github.com/doproxy/doproxy/internal/model/routing"
	"github.com/doproxy/doproxy/inventory"
)

// DeclaredSiteOf returns a Site that treats the requests for one host as the Declared pools do with the state's certificates. It indexes
// only the pools that can matter for that host, so it is cheap enough to build for a single request.
func DeclaredSiteOf(st *inventory.State, host string) *Site {
	declared := Declared(&inventory.State{Pools: poolsOfHost(st.Pools, inventory.CanonicalHost(host)), Settings: st.Settings})
	declared.SiteCertificates = st.SiteCertificates
	return NewSite(declared)
}

// poolsOfHost returns the pools that may own or receive a request for a canonical host. Paths are normalized alike for all hosts, so it
// adds a pool for each kind of normalization that is needed.
func poolsOfHost(all inventory.Pools, host string) (some inventory.Pools) {
	byPathMode := map[routing.PathMode]*inventory.Pool{}
	for p := range all.Values() {
		byPathMode[routing.PathModeOfBackend(&p.Backend)] = p
		if !mayOwn(&p.Backend, host) {
			continue
		}
		for _, name := range p.SplitPools() {
			if receiver := all.Get(name); receiver != nil {
				some.Set(name, receiver)
			}
		}
	}

	for _, p := range byPathMode {
		some.Set(p.Name, p)
	}
	return some
}

// mayOwn is false only if none of a backend's routes covers a canonical host.
func mayOwn(b *inventory.Backend, host string) bool {
	covers := func(pattern string) bool {
		return routing.Match{Host: inventory.CanonicalHost(pattern)}.CoversHost(host)
	}
	if slices.ContainsFunc(b.Hosts, covers) || slices.ContainsFunc(b.RedirectHosts, covers) {
		return true
	}

	takesAnyHost := len(b.Hosts) == 0
	if takesAnyHost && (len(b.Routes) == 0 || len(b.Paths) > 0) {
		return true
	}
	return slices.ContainsFunc(b.Routes, func(r inventory.Route) bool {
		if r.Host == "" {
			return takesAnyHost
		}
		return covers(r.Host)
	})
}
