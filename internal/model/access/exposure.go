package access

import (
	"fmt"
	"reflect"
	"slices"

	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/internal/model/prose"
	"github.com/doproxy/doproxy/internal/model/routing"
	"github.com/doproxy/doproxy/internal/model/treatment"
	"github.com/doproxy/doproxy/inventory"
)

// Exposure is a set of requests that a change makes public: before it, they were denied, or a client needed a password, a certificate
// or a listed address.
type Exposure struct {
	// From owns the requests before the change, and To after it. They may be the same pool.
	From, To string
	Requests []routing.Match
	// TrustsEveryone means that the change lets any client claim an allowed address.
	TrustsEveryone bool
	// WasDenied means that one of backend.rules protected them, instead of an access rule.
	WasDenied bool
	// Alias is set if the requests become public under this other URL.
	Alias string
}

// Subject names the first few requests.
func (e *Exposure) Subject() string {
	const maxShown = 5
	return prose.List(lists.Map(e.Requests, routing.Match.String), maxShown)
}

// Field returns the setting that protected the requests.
func (e *Exposure) Field() string {
	if e.WasDenied {
		return "backend.rules"
	}
	return "backend.access"
}

// Consequence follows Subject in a sentence, and names the fix.
func (e *Exposure) Consequence() string {
	switch {
	case e.TrustsEveryone:
		return "will be public, because any client can claim an allowed address: narrow ingress.trusted_proxies and ingress.proxy_protocol"
	case e.Alias != "":
		return fmt.Sprintf("will be public as %s, because a rewrite gives both the same path in the application: "+
			"protect that URL too in %s of pool %s", e.Alias, e.Field(), e.To)
	case e.From != e.To && e.WasDenied:
		return fmt.Sprintf("will be public, because the denials of pool %s do not apply to pool %s: add them to its backend.rules", e.From, e.To)
	case e.From != e.To:
		return fmt.Sprintf("will be public, because the access rules of pool %s do not apply to pool %s: add them to its backend.access",
			e.From, e.To)
	}
	return "will be public: to keep the protection, add a rule to " + e.Field() + " of pool " + e.To
}

// HasRules reports whether any pool has access rules or denials. Otherwise no change can expose anything.
func HasRules(st *inventory.State) bool {
	return hasPool(st, func(p *inventory.Pool) bool { return len(p.Backend.Access)+len(closingRules(p.Name, &p.Backend)) > 0 })
}

func hasPool(st *inventory.State, matches func(*inventory.Pool) bool) bool {
	return slices.ContainsFunc(slices.Collect(st.Pools.Values()), matches)
}

// Exposures returns what becomes public when one state replaces another. It reads only Pools and Settings.
func Exposures(before, after *inventory.State) (all []Exposure) {
	if !HasRules(before) || !changesRequests(before, after) {
		return nil
	}
	startsTrusting := trustsEveryone(after) && !trustsEveryone(before)
	add := func(from, to string, wasDenied bool, m routing.Match) {
		i := slices.IndexFunc(all, func(e Exposure) bool { return e.From == from && e.To == to && e.WasDenied == wasDenied })
		if i < 0 {
			i = len(all)
			all = append(all, Exposure{From: from, To: to, WasDenied: wasDenied, TrustsEveryone: startsTrusting && !wasDenied})
		}
		if !slices.ContainsFunc(all[i].Requests, func(wider routing.Match) bool { return wider.Includes(m) }) {
			all[i].Requests = append(all[i].Requests, m)
		}
	}
	compare := func(was, is *site, cases []routing.Case) {
		for _, c := range cases {
			if from, old := was.admitted(c.Request); from != "" && old != everyone {
				if to, now := is.admitted(c.Request); now&^old != 0 {
					add(from, to, was.isDenied(c.Request), c.Match)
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
			admittedToPort(p, trustsEveryProxyHeader(after))&^admittedToPort(old, trustsEveryProxyHeader(before)) != 0 {
			add(old.Name, name, false, routing.Match{Port: p.Backend.TCPPort})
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

func (s *site) isDenied(req routing.Request) bool {
	return slices.ContainsFunc(s.treat(req).Outcomes, func(o treatment.Outcome) bool { return o.IsClosed })
}
