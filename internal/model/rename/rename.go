// Package rename decides what happens when a site gets another name that its application may reject: which redirects wait, and when that
// is a problem. All of it is pure. The leader's controller hostcheck sends the probes.
package rename

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/doproxy/doproxy/internal/model/routing"
	"github.com/doproxy/doproxy/inventory"
)

// feature is the line of features.txt from which nodes hold redirects. An older leader would never release them.
const feature = "pools/rename.held"

// Of returns a pool's rename, or nil. It ignores one that an older agent has outdated by changing the hosts.
func Of(p *inventory.Pool) *inventory.Rename {
	if p.Rename == nil || p.Rename.To != mainHost(&p.Backend) {
		return nil
	}
	return p.Rename
}

// mainHost returns the name to which redirect_hosts sends clients, or "" if it is no exact name.
func mainHost(b *inventory.Backend) string {
	host := inventory.CanonicalHost(cmp.Or(b.Hosts...))
	if strings.Contains(host, "*") || b.TCPPort != 0 {
		return ""
	}
	return host
}

// After returns the Rename of next, which takes the place of the pool of its name. New redirects are held from the start, so that no
// client is sent to the new name before the droplets were asked.
func After(st *inventory.State, next *inventory.Pool, now time.Time) *inventory.Rename {
	current := st.Pools.Get(next.Name)
	to := mainHost(&next.Backend)
	if to == "" || !st.IsKnownToAll(feature) {
		return nil
	}

	before := served(st.Pools, current)
	redirected := newRedirects(before, &next.Backend)
	from := mainHost(before)
	if len(redirected) > 0 && !slices.Contains(redirected, from) {
		from = redirected[0]
	}

	known := Of(current)
	isKnown := known != nil && known.To == to && (from == known.From || from == to)
	if isKnown {
		r := *known
		r.Held = redirected
		return &r
	}
	if from == "" || from == to || len(servingDroplets(st, current)) == 0 {
		return nil
	}

	r := &inventory.Rename{From: from, To: to, Since: now, Held: redirected, IsSwap: hasHost(before.RedirectHosts, to)}
	r.Results = map[string]inventory.HostResult{}
	for _, key := range append(keysOf(servingDroplets(st, current)), templateKeys(current)...) {
		r.Results[key] = inventory.HostUntested
	}
	return r
}

// newRedirects returns the exact names that one backend serves, and the next one redirects.
func newRedirects(before, next *inventory.Backend) (hosts []string) {
	for _, host := range next.RedirectHosts {
		host = inventory.CanonicalHost(host)
		wasRouted := len(before.Hosts) == 0 || routing.MatchesAny(before.Hosts, host)
		if wasRouted && !hasHost(before.RedirectHosts, host) && !strings.Contains(host, "*") {
			hosts = append(hosts, host)
		}
	}
	return hosts
}

func hasHost(hosts []string, host string) bool {
	return slices.ContainsFunc(hosts, func(name string) bool { return inventory.CanonicalHost(name) == host })
}

// IsHeld reports whether a pool's new redirects wait. They never do if serving an old name would go around an access rule or a denial.
func IsHeld(pools inventory.Pools, p *inventory.Pool) bool {
	r := Of(p)
	if !r.IsHolding() {
		return false
	}
	return !slices.ContainsFunc(r.Held, func(host string) bool { return routing.WouldExpose(pools, host, r.To) })
}

// WithHeldRedirects returns the pools as load balancers serve them.
func WithHeldRedirects(pools inventory.Pools) inventory.Pools {
	all := pools
	for name, p := range pools.All() {
		if IsHeld(pools, p) {
			held := *p
			held.Backend = *served(pools, p)
			all.Set(name, &held)
		}
	}
	return all
}

// served returns the backend that is in effect. While redirects are held, the old name is still the main host.
func served(pools inventory.Pools, p *inventory.Pool) *inventory.Backend {
	if !IsHeld(pools, p) {
		return &p.Backend
	}
	r, b := p.Rename, p.Backend
	b.RedirectHosts = slices.DeleteFunc(slices.Clone(b.RedirectHosts), func(host string) bool { return hasHost(r.Held, host) })
	if r.IsSwap {
		b.RedirectHosts = append(b.RedirectHosts, b.Hosts[0])
		b.Hosts = b.Hosts[1:]
	}

	others := slices.DeleteFunc(slices.Clone(r.Held), func(host string) bool { return host == r.From })
	b.Hosts = slices.Concat([]string{r.From}, others, b.Hosts)
	return &b
}
