package conflict

import (
	"fmt"
	"strings"

	"github.com/doproxy/doproxy/internal/model/routing"
	"github.com/doproxy/doproxy/inventory"
)

// checkRedirectLoops finds the loops that take the whole routing table to see. Validation rejects those within one list of redirects.
func (f *finder) checkRedirectLoops() {
	const maxShown = 4
	for _, loop := range routing.RedirectLoops(f.st.Pools) {
		first := loop.Hops[0]
		field, value := "backend.redirect_hosts", first.Host
		if i := first.Redirect; i >= 0 {
			field, value = fmt.Sprintf("backend.redirects[%d].to", i), f.st.Pools.Get(first.Pool).Backend.Redirects[i].To
		}
		var urls []string
		for _, hop := range loop.Hops[:min(maxShown, len(loop.Hops))] {
			urls = append(urls, hop.Host+hop.Path)
		}
		last := urls[0]
		if len(loop.Hops) > maxShown {
			last = "…"
		}
		const fix = "change a target, or narrow a redirect with host, path or exact"
		if chain := strings.Join(append(urls, last), " → "); loop.IsCertain {
			f.rejectf(first.Pool, field, value, "makes a redirect loop (%s): %s", chain, fix)
		} else {
			f.warnf(first.Pool, field, value, "makes a redirect loop (%s), unless another server or route takes one of these URLs: %s", chain, fix)
		}
	}
}

// checkMatcherCount names every pool with matchers when the cluster has too many, so that a change of any of them is rejected.
func (f *finder) checkMatcherCount(names []string) {
	total, counts := 0, map[string]int{}
	for _, name := range names {
		for _, r := range f.st.Pools.Get(name).Backend.Routes {
			if r.HasMatcher() {
				counts[name] += len(r.Matchers())
			}
		}
		total += counts[name]
	}
	for _, name := range names {
		if total > routing.MaxMatchers && counts[name] > 0 {
			f.rejectf(name, "backend.routes", total, "routes in the cluster have exact or match, counting each method: use at most %d",
				routing.MaxMatchers)
		}
	}
}

// SecondCatchAll returns the conflict of a pool that matches every request, as the pool rival does.
func SecondCatchAll(p *inventory.PoolSpec, rival string) Conflict {
	message := "matches every request, but pool " + rival + " is already the catch-all: set hosts or paths on one of the pools"
	if p.Template.Container != nil {
		message += ", or `worker: true` on one that takes no requests"
	}
	return Conflict{Pool: p.Name, Field: "backend", Value: "no hosts and no paths", Message: message}
}
