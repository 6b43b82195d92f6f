package access

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/internal/model/prose"
	"github.com/doproxy/doproxy/internal/model/routing"
	"github.com/doproxy/doproxy/inventory"
)

// Exposure is a set of requests that a change makes public: before it, a client needed a password, a certificate or a listed address.
type Exposure struct {
	// From owns the requests before the change, and To after it. They may be the same pool.
	From, To string
	Requests []routing.Match
	// TrustsEveryone means that the change lets any client claim an allowed address.
	TrustsEveryone bool
	// Alias is set if the requests become public under this other URL.
	Alias string
}

// Subject names the first few requests.
func (e *Exposure) Subject() string {
	const maxShown = 5
	return prose.List(lists.Map(e.Requests, routing.Match.String), maxShown)
}

// Consequence follows Subject in a sentence, and names the fix.
func (e *Exposure) Consequence() string {
	switch {
	case e.TrustsEveryone:
		return "will be public, because any client can claim an allowed address: narrow ingress.trusted_proxies and ingress.proxy_protocol"
	case e.Alias != "":
		return fmt.Sprintf("will be public as %s, because a rewrite gives both the same path in the application: "+
			"protect that URL too in backend.access of pool %s", e.Alias, e.To)
	case e.From != e.To:
		return fmt.Sprintf("will be public, because the access rules of pool %s do not apply to pool %s: add them to its backend.access",
			e.From, e.To)
	}
	return "will be public: to keep the protection, add a rule to backend.access of pool " + e.To
}

// HasRules reports whether any pool has access rules. Otherwise no change can expose anything.
func HasRules(st *inventory.State) bool {
	return hasPool(st, func(p *inventory.Pool) bool { return len(p.Backend.Access) > 0 })
}

func hasPool(st *inventory.State, matches func(*inventory.Pool) bool) bool {
	return slices.ContainsFunc(slices.Collect(st.Pools.Values()), matches)
}

// Exposures returns what becomes public when one state replaces another. It reads only Pools and Settings.
func Exposures(before, after *inventory.State) (all []Exposure) {
	if !HasRules(before) || !changesRequests(before, after) {
		return nil
	}
	add := func(from, to string, m routing.Match) {
		i := slices.IndexFunc(all, func(e Exposure) bool { return e.From == from && e.To == to })
		if i < 0 {
			i, all = len(all), append(all, Exposure{From: from, To: to, TrustsEveryone: trustsEveryone(after) && !trustsEveryone(before)})
		}
		if !slices.ContainsFunc(all[i].Requests, func(wider routing.Match) bool { return includes(wider, m) }) {
			all[i].Requests = append(all[i].Requests, m)
		}
	}
	compare := func(was, is *site, cases []routing.Case) {
		for _, c := range cases {
			if from, old := was.admitted(c.Request); from != "" && old != everyone {
				if to, now := is.admitted(c.Request); now&^old != 0 {
					add(from, to, c.Match)
				}
			}
		}
	}
	was, is := newSite(before, false), newSite(after, false)
	cases := routing.Cases(was.routed, is.routed)
	compare(was, is, cases)
	aliases := openedAliases(was, is, cases)
	if hasPool(before, func(p *inventory.Pool) bool { return len(p.PendingRoutes) > 0 }) {
		was, is = newSite(before, true), newSite(after, true)
		compare(was, is, routing.Cases(was.routed, is.routed))
	}
	ports := map[uint16]*inventory.Pool{}
	for p := range before.Pools.Values() {
		ports[p.Backend.TCPPort] = p
	}
	for _, name := range slices.Sorted(after.Pools.Keys()) {
		p := after.Pools.Get(name)
		if old := ports[p.Backend.TCPPort]; old != nil && p.Backend.TCPPort != 0 &&
			admittedByAll(p, Path{}, trustsEveryProxyHeader(after))&^admittedByAll(old, Path{}, trustsEveryProxyHeader(before)) != 0 {
			add(old.Name, name, routing.Match{Port: p.Backend.TCPPort})
		}
	}
	return append(all, aliases...)
}

func changesRequests(before, after *inventory.State) bool {
	for name := range before.Pools.Changed(after.Pools) {
		p, q := before.Pools.Get(name), after.Pools.Get(name)
		if p == nil || q == nil || !reflect.DeepEqual(p.Backend, q.Backend) || !reflect.DeepEqual(p.Shift, q.Shift) {
			return true
		}
	}
	return before.Settings != after.Settings && trustsEveryone(after)
}

// includes reports whether naming the wider match makes naming the other one redundant.
func includes(wider, m routing.Match) bool {
	return wider.Port == m.Port && wider.CoversHost(m.Host) && strings.HasPrefix(m.Path+"/", wider.Path+"/") &&
		cmp.Or(wider.Matcher, m.Matcher) == m.Matcher
}

// Gap is a public request below the path of an access rule, which does not apply because another pool serves it on the same host.
type Gap struct {
	Pool     string
	Rule     int
	ServedBy string
	Request  routing.Match
}

// Gaps returns the first gap of each rule. For a rule without a path, that is only a request which another pool takes by its method,
// headers or query: any client can add those. Another pool's path is taken to be meant.
func Gaps(st *inventory.State) (all []Gap) {
	hasPath := func(r inventory.AccessRule) bool { return prefixOf(r.Path) != "" }
	hasMatch := func(r inventory.Route) bool { return r.Match != nil }
	mayHaveGap := func(p *inventory.Pool) bool {
		return slices.ContainsFunc(p.Backend.Access, hasPath) || slices.ContainsFunc(p.Backend.Routes, hasMatch)
	}
	if !HasRules(st) || !hasPool(st, mayHaveGap) {
		return nil
	}
	s := newSite(st, false)
	cases, poolsOnHost := routing.Cases(s.routed), map[string][]string{}
	for _, c := range cases {
		if pool := s.router.Find(c.Request); pool != "" && !slices.Contains(poolsOnHost[c.Host], pool) {
			poolsOnHost[c.Host] = append(poolsOnHost[c.Host], pool)
		}
	}
	for _, c := range cases {
		servedBy, admitted := s.admitted(c.Request)
		for _, pool := range poolsOnHost[c.Host] {
			b := &st.Pools.Get(pool).Backend
			// A pool that only has rewritten routes here means the rewritten paths.
			if pool == servedBy || slices.ContainsFunc(b.Routes, rewrites) &&
				!slices.ContainsFunc(s.router.Resolve(c.Request).Candidates, func(x routing.Candidate) bool { return x.Pool == pool }) {
				continue
			}
			isLedAround := s.router.Find(routing.Request{Host: c.Request.Host, Path: c.Request.Path}) == pool
			for i, r := range b.Access {
				if (hasPath(r) || isLedAround) && (Path{c.Path, c.Path, c.Path}).IsCoveredBy(&r) && admitted&^admittedBy(&r, false) != 0 &&
					!slices.ContainsFunc(all, func(g Gap) bool { return g.Pool == pool && g.Rule == i }) {
					all = append(all, Gap{pool, i, servedBy, c.Match})
				}
			}
		}
	}
	return all
}
