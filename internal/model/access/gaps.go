package access

import (
	"fmt"
	"slices"

	"github.com/doproxy/doproxy/internal/model/routing"
	"github.com/doproxy/doproxy/internal/model/treatment"
	"github.com/doproxy/doproxy/inventory"
)

// Gap is a public request below the path of an access rule or a denial, which does not apply because another pool serves it on the same
// host.
type Gap struct {
	Pool string
	// Section is the rule, such as backend.access[0].
	Section  string
	ServedBy string
	Request  routing.Match
}

// Gaps returns the first gap of each rule. For a rule without a path, that is only a request which another pool takes by its method,
// headers or query: any client can add those. Another pool's path is taken to be meant.
func Gaps(st *inventory.State) (all []Gap) {
	if !HasRules(st) || !hasPool(st, mayHaveGap) {
		return nil
	}

	s := newSite(st, false)
	cases := routing.Cases(s.routed)
	poolsOnHost := s.poolsByHost(cases)
	for _, c := range cases {
		for _, pool := range poolsOnHost[c.Host] {
			for _, gap := range s.gapsOf(s.pools.Get(pool), c) {
				if !slices.ContainsFunc(all, func(g Gap) bool { return g.Pool == gap.Pool && g.Section == gap.Section }) {
					all = append(all, gap)
				}
			}
		}
	}
	return all
}

func mayHaveGap(p *inventory.Pool) bool {
	b := &p.Backend
	return slices.ContainsFunc(b.Access, func(r inventory.AccessRule) bool { return treatment.Prefix(r.Path) != "" }) ||
		slices.ContainsFunc(b.Routes, func(r inventory.Route) bool { return r.Match != nil }) ||
		len(closingRules(p.Name, b)) > 0
}

func (s *site) poolsByHost(cases []routing.Case) map[string][]string {
	pools := map[string][]string{}
	for _, c := range cases {
		if pool := s.Router.Find(c.Request); pool != "" && !slices.Contains(pools[c.Host], pool) {
			pools[c.Host] = append(pools[c.Host], pool)
		}
	}
	return pools
}

// gapsOf returns the rules of a pool that name some requests and do not protect them.
func (s *site) gapsOf(p *inventory.Pool, c routing.Case) (gaps []Gap) {
	if !s.isTakenFrom(p, c) {
		return nil
	}

	servedBy, admitted := s.admitted(c.Request)
	isLedAround := s.Router.Find(routing.Request{Host: c.Request.Host, Path: c.Request.Path}) == p.Name
	isMeant := func(path string) bool { return treatment.Prefix(path) != "" || isLedAround }
	for i := range p.Backend.Access {
		r := &p.Backend.Access[i]
		if isMeant(r.Path) && treatment.PathOf(c.Path).IsCoveredBy(r) && admitted&^admittedBy(r, false) != 0 {
			gaps = append(gaps, Gap{p.Name, fmt.Sprintf("backend.access[%d]", i), servedBy, c.Match})
		}
	}
	for _, r := range closingRules(p.Name, &p.Backend) {
		if isMeant(r.Path) && c.Request.IsSelectedBy(r.Route()) && admitted != 0 {
			gaps = append(gaps, Gap{p.Name, r.Source("").Section, servedBy, c.Match})
		}
	}
	return gaps
}

// isTakenFrom reports whether another pool serves requests that a pool's rules may mean. A pool that only has rewritten routes there
// means the rewritten paths.
func (s *site) isTakenFrom(p *inventory.Pool, c routing.Case) bool {
	if s.Router.Find(c.Request) == p.Name {
		return false
	}
	if !slices.ContainsFunc(p.Backend.Routes, treatment.Rewrites) {
		return true
	}
	return slices.ContainsFunc(s.Router.Resolve(c.Request).Candidates, func(x routing.Candidate) bool { return x.Pool == p.Name })
}
