package conflict

import (
	"iter"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/doproxy/doproxy/internal/model/routing"
	"github.com/doproxy/doproxy/internal/model/treatment"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/schema"
)

// Rules and routes only ask for things that a request has. So the request that has no more than a rule and a route ask for is the least
// likely to be taken by another pool, or to match a further rule. An option that has no effect on any such request has none at all.

// ruleSearch tries the requests that the rules of one pool select.
type ruleSearch struct {
	*finder
	site *treatment.Site
	pool *inventory.Pool
	// owners are the pools whose routes lead to it: itself, unless it is only a target, and those that split their traffic to it.
	owners []*inventory.Pool
}

// checkRules finds the rules, and the options of rules, that can never take effect, and the limits that a higher one replaces in part.
func (f *finder) checkRules() {
	var site *treatment.Site
	for _, name := range slices.Sorted(f.st.Pools.Keys()) {
		p := f.st.Pools.Get(name)
		if len(p.Backend.Rules) == 0 {
			continue
		}
		if site == nil {
			site = treatment.NewSite(treatment.Declared(f.st))
		}

		s := &ruleSearch{f, site, p, f.ownersOf(p)}
		for _, r := range treatment.RulesOf(p.Name, &p.Backend) {
			if len(s.owners) > 0 && s.checkEffects(r) && r.RateLimit != nil {
				s.checkOverlaps(r)
				s.checkPoolLimit(r)
			}
		}
	}
}

func (f *finder) ownersOf(p *inventory.Pool) (owners []*inventory.Pool) {
	if !p.Backend.TargetOnly {
		owners = append(owners, p)
	}
	for other := range f.st.Pools.Values() {
		if slices.ContainsFunc(other.Backend.Split, func(t inventory.SplitTarget) bool { return t.Pool == p.Name }) {
			owners = append(owners, other)
		}
	}
	slices.SortFunc(owners, func(a, b *inventory.Pool) int { return strings.Compare(a.Name, b.Name) })
	return owners
}

// outcomes returns what happens to typical requests of a match, if the pool's rules apply to them.
func (s *ruleSearch) outcomes(m routing.Match) iter.Seq2[routing.Match, *treatment.Outcome] {
	return func(yield func(routing.Match, *treatment.Outcome) bool) {
		for _, owner := range s.owners {
			for _, route := range routing.Claims(&owner.PoolSpec) {
				if both, ok := route.Intersect(m); ok && !s.yieldOutcomes(both, yield) {
					return
				}
			}
		}
	}
}

func (s *ruleSearch) yieldOutcomes(m routing.Match, yield func(routing.Match, *treatment.Outcome) bool) bool {
	req := m.Typical()
	req.Path = (&url.URL{Path: req.Path}).EscapedPath()
	t := s.site.Treat(treatment.Request{Request: req, IsTLS: true})
	for i := range t.Outcomes {
		o := &t.Outcomes[i]
		isSubject := t.Owner != nil && (t.Owner.Name == s.pool.Name || o.Pool.Name == s.pool.Name)
		if isSubject && !yield(m, o) {
			return false
		}
	}
	return true
}

// selections returns the requests for which a rule can have an effect. Limits and denials also match a path after its rewrite.
func (s *ruleSearch) selections(r treatment.Rule) []routing.Match {
	all := r.Matches()
	if !r.Restricts() {
		return all
	}
	for _, owner := range s.owners {
		for _, path := range treatment.PathsLeadingTo(owner, r.Path)[1:] {
			rewritten := r.Route()
			rewritten.Path = path
			all = append(all, routing.MatchesOf(rewritten)...)
		}
		for _, route := range owner.Backend.Routes {
			if treatment.Rewrites(route) { // all of its requests may end up below the rule's path
				all = append(all, routing.MatchesOf(inventory.Route{Host: r.Host, Path: route.Path, Match: r.Match})...)
			}
		}
	}
	return all
}

// checkEffects reports whether all of a rule's options can take effect, and warns otherwise.
func (s *ruleSearch) checkEffects(r treatment.Rule) bool {
	unused := r.Keys()
	var example *treatment.Outcome
	for _, m := range s.selections(r) {
		for both, o := range s.outcomes(m) {
			if example == nil && slices.ContainsFunc(r.Matches(), func(own routing.Match) bool { return own.Includes(both) }) {
				example = o
			}
			if unused = withoutEffective(unused, r, o); len(unused) == 0 {
				return true
			}
		}
	}
	s.warnOfUnused(r, unused, example)
	return false
}

func withoutEffective(keys []string, r treatment.Rule, o *treatment.Outcome) []string {
	sources := o.Sources()
	return slices.DeleteFunc(keys, func(key string) bool { return slices.Contains(sources, r.Source(key)) })
}

// warnOfUnused takes the outcome of a request that the rule selects, or nil if the pool gets none.
func (s *ruleSearch) warnOfUnused(r treatment.Rule, keys []string, example *treatment.Outcome) {
	if example == nil {
		if section := r.Source("").Section; !s.hasWarned(r.Pool, section+".path") {
			s.warnf(r.Pool, section, "the rule", "never takes effect, because no request for %s reaches this pool: correct its host, path or "+
				"match, or move it to the pool that `doproxy route` names", r.Matches()[0])
		}
		return
	}
	for _, key := range keys {
		s.warnf(r.Pool, r.Source(key).Field(), "the option", "never takes effect, because %s", whyUnused(r, key, example))
	}
}

func (f *finder) hasWarned(pool, field string) bool {
	return slices.ContainsFunc(f.found, func(c Conflict) bool { return c.Pool == pool && c.Field == field })
}

// whyUnused names the setting that wins over a rule's key, and the fix.
func whyUnused(r treatment.Rule, key string, o *treatment.Outcome) string {
	name := func(s treatment.Source) string {
		if s.Pool != r.Pool {
			return s.Field() + " of pool " + s.Pool
		}
		return s.Field()
	}

	if rival, ok := rivalOf(r.Source(key), o); ok {
		return name(rival) + " applies to all of the same requests instead: remove one of them" + reorderingFix(r, key, rival)
	}
	if o.Response != nil && o.Response.Pool != "" {
		return "the load balancer responds to those requests first (" + name(o.Response.Source) + "): remove one of them"
	}
	return "the load balancer responds to those requests first: remove it"
}

// reorderingFix returns the other way to let a rule's option win, if there is one.
func reorderingFix(r treatment.Rule, key string, rival treatment.Source) string {
	switch {
	case rival.Pool != r.Pool, rival.Section == "backend", rival.Key == "cors" && key != "cors":
		return ""
	case strings.HasPrefix(key, "default_response_headers"):
		return ", or put the narrower rule first"
	}
	return ", or put the narrower rule last"
}

// rivalOf returns the setting in effect for the same option or header as another one.
func rivalOf(unused treatment.Source, o *treatment.Outcome) (rival treatment.Source, ok bool) {
	list, header, isHeader := strings.Cut(unused.Key, ".")
	if !isHeader {
		for _, s := range slices.Backward(o.Sources()) {
			if isPoolLimit := s.Key == "rate_limit" && s.Section == "backend"; s.Key == unused.Key && !isPoolLimit {
				return s, true
			}
		}
		return rival, false
	}

	changes := o.ResponseHeaders
	if list == "request_headers" {
		changes = o.RequestHeaders
	}
	for _, c := range slices.Backward(changes) {
		if strings.EqualFold(c.Name, header) {
			return c.Source, true
		}
	}
	return rival, false
}

// checkOverlaps finds a rule with a higher limit that takes some of a rule's requests, without being an exception within them.
func (s *ruleSearch) checkOverlaps(r treatment.Rule) {
	for _, other := range treatment.RulesOf(s.pool.Name, &s.pool.Backend) {
		if other.RateLimit == nil || perSecond(other.RateLimit) <= perSecond(r.RateLimit) || r.Includes(other) {
			continue
		}
		if shared, ok := s.findLimitedBy(other, r); ok {
			s.warnf(r.Pool, r.Source("rate_limit").Field(), "the limit", "does not apply to %s, because a request counts in only one rule, and "+
				"%s has a higher limit for it: swap the rules, or add one for exactly those requests", shared, other.Source("").Section)
			return
		}
	}
}

// checkPoolLimit finds a rule's limit that no client can reach, because the pool's is lower. It was probably meant to raise that one.
func (s *ruleSearch) checkPoolLimit(r treatment.Rule) {
	if s.pool.Backend.RateLimit == nil || len(s.pool.Backend.RateLimit.Exempt) > 0 || len(s.owners) > 1 {
		return
	}
	own, pool := schema.WithDefaults(*r.RateLimit), schema.WithDefaults(*s.pool.Backend.RateLimit)
	periods := int((own.Period + pool.Period - 1) / pool.Period)
	if own.Requests > pool.Requests*periods {
		s.warnf(r.Pool, r.Source("rate_limit").Field(), "the limit", "never takes effect, because backend.rate_limit also applies, and allows "+
			"only %s: to raise the limit for some requests, move that one into a first rule without a path", pool)
	}
}

// findLimitedBy returns requests that two rules select, and that count in the limit of the first.
func (s *ruleSearch) findLimitedBy(winner, loser treatment.Rule) (shared routing.Match, ok bool) {
	for _, a := range winner.Matches() {
		for _, b := range loser.Matches() {
			if shared, ok = a.Intersect(b); ok && s.hasEffect(shared, winner.Source("rate_limit")) {
				return shared, true
			}
		}
	}
	return shared, false
}

func (s *ruleSearch) hasEffect(m routing.Match, source treatment.Source) bool {
	for _, o := range s.outcomes(m) {
		if slices.Contains(o.Sources(), source) {
			return true
		}
	}
	return false
}

func perSecond(limit *inventory.RateLimit) float64 {
	return float64(limit.Requests) / time.Duration(schema.WithDefaults(*limit).Period).Seconds()
}
