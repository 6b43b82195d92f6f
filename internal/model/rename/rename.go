// Package rename decides what happens when a site gets another name that its application may reject: which redirects wait, and when that
// is a problem. All of it is pure. The leader's controller hostcheck sends the probes.
package rename

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/internal/model/routing"
	"github.com/doproxy/doproxy/inventory"
)

// Of returns a pool's rename, or nil. It ignores one that an older agent has outdated by changing the hosts.
func Of(p *inventory.Pool) *inventory.Rename {
	if p.Rename == nil || p.Rename.To != mainHost(&p.Backend) {
		return nil
	}
	return p.Rename
}

// mainHost returns a backend's first name, to which redirect_hosts sends clients. It is "" if that is no exact name.
func mainHost(b *inventory.Backend) string {
	host := inventory.CanonicalHost(cmp.Or(b.ClientHosts()...))
	if strings.Contains(host, "*") || b.TCPPort != 0 {
		return ""
	}
	return host
}

// After returns the Rename of next, which takes the place of the pool of its name. The names that it stops serving are held from the
// start, so that no client is sent to the new one before the droplets were asked. That includes a name that another pool may redirect.
func After(st *inventory.State, next *inventory.Pool, now time.Time) *inventory.Rename {
	current := st.Pools.Get(next.Name)
	to := mainHost(&next.Backend)
	if to == "" {
		return nil
	}

	before := &WithHeldRedirects(st.Pools).Get(next.Name).Backend
	from := mainHost(before)
	if IsHeld(st.Pools, current) {
		from = current.Rename.From
	}
	held := newRedirects(before, &next.Backend)
	switch {
	case len(held) > 0 && !slices.Contains(held, from):
		from = held[0]
	case len(held) == 0 && !routing.HasHost(next.Backend.ClientHosts(), from):
		held = []string{from}
	}

	known := Of(current)
	keepsTarget := known != nil && known.To == to
	if keepsTarget && (from == known.From || from == to) {
		r := *known
		r.Held = held
		return &r
	}
	if from == "" || from == to || len(servingDroplets(st, current)) == 0 {
		return nil
	}

	r := &inventory.Rename{From: from, To: to, Since: now, Held: held, IsSwap: routing.HasHost(before.RedirectHosts, to)}
	r.Results = map[string]inventory.HostResult{}
	for _, key := range append(keysOf(servingDroplets(st, current)), templateKeys(current)...) {
		r.Results[key] = inventory.HostUntested
	}
	return r
}

// Restored returns the Rename of a new pool from a backup, whose redirects wait until its droplets accept the new name. It is nil if that
// is no longer the pool's main host.
func Restored(p *inventory.Pool, r inventory.Rename, wasRejected bool) *inventory.Rename {
	if r.To != mainHost(&p.Backend) {
		return nil
	}

	result := inventory.HostUntested
	if wasRejected {
		result = inventory.HostRejected
	}
	r.Results = map[string]inventory.HostResult{}
	for _, key := range templateKeys(p) {
		r.Results[key] = result
	}
	return &r
}

// newRedirects returns the exact names that one backend serves, and the next one redirects.
func newRedirects(before, next *inventory.Backend) (hosts []string) {
	for _, host := range next.RedirectHosts {
		host = inventory.CanonicalHost(host)
		wasRouted := len(before.Hosts) == 0 || routing.MatchesAny(before.Hosts, host)
		if wasRouted && !routing.HasHost(before.RedirectHosts, host) && !strings.Contains(host, "*") {
			hosts = append(hosts, host)
		}
	}
	return hosts
}

// Group returns the pools that have the same rename as p, including p. They serve different paths of one site, and share its redirect.
func Group(pools inventory.Pools, p *inventory.Pool) []*inventory.Pool {
	group := []*inventory.Pool{p}
	for other := range pools.Values() {
		if r := Of(other); r != nil && other.Name != p.Name && r.From == p.Rename.From && r.To == p.Rename.To {
			group = append(group, other)
		}
	}
	slices.SortFunc(group[1:], func(a, b *inventory.Pool) int { return strings.Compare(a.Name, b.Name) })
	return group
}

// IsHeld reports whether the redirect of a pool's old name waits, whichever pool has it.
func IsHeld(pools inventory.Pools, p *inventory.Pool) bool {
	return Of(p).IsHolding() && slices.ContainsFunc(Group(pools, p), func(member *inventory.Pool) bool { return holdsOwn(pools, member) })
}

// holdsOwn reports whether a pool's own redirects wait.
func holdsOwn(pools inventory.Pools, p *inventory.Pool) bool {
	return hasNewRedirect(p) && !CannotWait(pools, p)
}

// CannotWait reports whether a pool has a new redirect, and serving the old name instead would go around an access rule or a denial.
func CannotWait(pools inventory.Pools, p *inventory.Pool) bool {
	wouldExpose := func(host string) bool { return routing.WouldExpose(pools, host, p.Rename.To) }
	return hasNewRedirect(p) && slices.ContainsFunc(p.Rename.Held, wouldExpose)
}

func hasNewRedirect(p *inventory.Pool) bool {
	return Of(p).IsHolding() && routing.HasHost(p.Backend.RedirectHosts, p.Rename.From)
}

// WithHeldRedirects returns the pools as load balancers serve them. While redirects are held, the old name is still the main host.
func WithHeldRedirects(pools inventory.Pools) inventory.Pools {
	var holders []string
	for name, p := range pools.All() {
		if holdsOwn(pools, p) {
			holders = append(holders, name)
		}
	}

	for _, name := range lists.Set(holders) {
		r := pools.Get(name).Rename
		for _, host := range r.Held {
			pools = routing.WithAlias(pools, host, r.To)
		}

		held := *pools.Get(name)
		b := &held.Backend
		b.Hosts = append([]string{r.From}, routing.WithoutHosts(b.Hosts, r.From)...)
		if r.IsSwap {
			b.Hosts = routing.WithoutHosts(b.Hosts, r.To)
			b.RedirectHosts = append(slices.Clip(b.RedirectHosts), r.To)
		}
		pools.Set(name, &held)
	}
	return pools
}
