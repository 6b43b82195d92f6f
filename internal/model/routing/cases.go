package routing

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/inventory"
)

// Case is a kind of request that routes may treat in its own way.
type Case struct {
	Match
	// Request belongs to this case and to no more specific one.
	Request Request
}

// Cases returns the kinds of requests that the routes, RulePaths and RuleMatches of any of the sets of pools tell apart, the least specific
// first.
func Cases(sets ...[]Pool) []Case {
	var indexes []index
	for _, pools := range sets {
		x := rulesInEffect(pools)
		for i := range pools {
			x.addBoundaries(&pools[i])
		}
		indexes = append(indexes, x)
	}
	return casesOf(indexes...)
}

// addBoundaries adds a pool's RulePaths and RuleMatches on each of its hosts.
func (x index) addBoundaries(p *Pool) {
	for _, rule := range p.Rules() {
		for _, path := range p.RulePaths {
			x.set(Match{Host: rule.Host, Path: strings.TrimSuffix(inventory.CanonicalPath(path), "/")}, p.Name)
		}
		for _, m := range p.RuleMatches {
			if onHost, ok := m.Intersect(Match{Host: rule.Host}); ok {
				x.set(onHost, p.Name)
			}
		}
	}
}

// casesOf returns each distinct scope with the combinations of the matchers that apply in it, the least specific first.
func casesOf(indexes ...index) []Case {
	scopes, narrowed, isHost := distinctScopes(indexes...), index{}, map[string]bool{}
	for _, x := range indexes {
		for s, list := range x {
			isHost[s.host] = true
			for _, c := range list {
				if c.Matcher != "" {
					narrowed[s] = append(narrowed[s], c)
				}
			}
		}
	}
	cases := make([]Case, 0, len(scopes))
	for _, s := range scopes {
		var matchers []inventory.Matcher
		example := Match{Host: exampleHost(s.host, isHost), Path: s.path}
		for c := range narrowed.covering(s.host, s.path) {
			if c.appliesIn(s) {
				matchers = append(matchers, c.Matcher)
			}
		}
		if slices.ContainsFunc(matchers, isExact) {
			example.Path += "/*" // no route has a star in its path
		}
		for _, example.Matcher = range combinations(matchers) {
			cases = append(cases, Case{Match{Host: s.host, Path: s.path, Matcher: example.Matcher}, example.Example()})
		}
	}
	return cases
}

// appliesIn reports whether a rule that covers a scope can match requests there. An exact path matches nothing below itself.
func (r *Rule) appliesIn(s scope) bool { return r.Path == s.path || !isExact(r.Matcher) }

// distinctScopes returns each host of the rules with each path that a rule for it has, the least specific first.
func distinctScopes(indexes ...index) (scopes []scope) {
	paths := map[string][]string{}
	for _, x := range indexes {
		for s := range x {
			paths[s.host] = append(paths[s.host], s.path)
		}
	}
	for _, host := range slices.SortedFunc(maps.Keys(paths), func(a, b string) int { return compareHosts(b, a) }) {
		var all []string
		for s := range scopesOf(host, "") {
			all = append(all, paths[s.host]...)
		}
		slices.SortFunc(all, func(a, b string) int { return cmp.Or(len(a)-len(b), strings.Compare(a, b)) })
		for _, path := range slices.Compact(all) {
			scopes = append(scopes, scope{host, path})
		}
	}
	return scopes
}

const (
	// maxCombinations bounds the cases of one scope. Beyond it, each matcher is a case of its own, and a request that satisfies several
	// is treated like one of them during a move.
	maxCombinations = 64
	// maxTerms is the most terms that a route can have, and fits the 64 words of a line of haproxy.cfg.
	maxTerms = 32
)

// combinations returns the empty matcher, the matchers, and their conjunctions, the least specific first.
func combinations(matchers []inventory.Matcher) []inventory.Matcher {
	all := []inventory.Matcher{""}
	for _, m := range matchers {
		for _, known := range all {
			if both, ok := conjoin(known, m); ok && !slices.Contains(all, both) {
				all = append(all, both)
			}
		}
		if len(all) > maxCombinations {
			all = append([]inventory.Matcher{""}, matchers...)
			break
		}
	}
	slices.SortFunc(all, func(a, b inventory.Matcher) int { return cmp.Or(compareMatchers(b, a), cmp.Compare(a, b)) })
	return slices.Compact(all)
}

// conjoin returns the terms of both matchers. ok is false if they require different values of one thing, or are too many.
func conjoin(a, b inventory.Matcher) (both inventory.Matcher, ok bool) {
	both = inventory.NewMatcher(slices.Collect((a + b).Terms())...)
	terms := slices.Collect(both.Terms())
	for i := 1; i < len(terms); i++ {
		if t := terms[i]; t.Kind != inventory.ContainsTerm && t.Kind == terms[i-1].Kind && t.Name == terms[i-1].Name {
			return "", false
		}
	}
	return both, len(terms) <= maxTerms
}
