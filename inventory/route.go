package inventory

import (
	"cmp"
	"fmt"
)

// Route is an entry of Backend.Routes. Package internal/model/routing expands it.
type Route struct {
	Host string `json:"host,omitempty" none:"backend.hosts, or any" check:"host" fold:"host"`
	Path string `json:"path,omitempty" none:"any" check:"path"`
	// StripPrefix removes Path from the request, and ReplacePrefix substitutes another prefix.
	StripPrefix   bool   `json:"strip_prefix,omitempty"`
	ReplacePrefix string `json:"replace_prefix,omitempty" none:"none" check:"path"`
	// Split limits Backend.Split to the routes that set it.
	Split bool `json:"split,omitempty"`
	// Exact matches Path alone, and nothing below it.
	Exact bool `json:"exact,omitempty"`
	// Match is nil if the method, the headers and the query do not matter.
	Match *RequestMatch `json:"match,omitempty" none:"any"`
}

// HasMatcher reports whether the route matches by more than host and path prefix.
func (r Route) HasMatcher() bool { return r.Exact || r.Match != nil }

// ExactTarget returns the path to which an exact route is rewritten.
func (r Route) ExactTarget() string { return ExactPath(cmp.Or(r.ReplacePrefix, "/")) }

// Matchers returns the alternatives of the route: one for each method, and at least one.
func (r Route) Matchers() (all []Matcher) {
	var terms []MatchTerm
	if r.Exact {
		terms = append(terms, MatchTerm{Kind: ExactTerm, Value: ExactPath(r.Path)})
	}
	if r.Match != nil {
		terms = append(terms, r.Match.terms()...)
		for _, method := range r.Match.Methods {
			all = append(all, NewMatcher(append(terms, MatchTerm{Kind: MethodTerm, Value: method})...))
		}
	}
	if len(all) == 0 {
		return []Matcher{NewMatcher(terms...)}
	}
	return all
}

// checkRoutes rejects entries that match nothing of their own.
func (all *violations) checkRoutes(routes []Route) {
	seen := map[string]bool{}
	for i := range routes {
		r, field := &routes[i], fmt.Sprintf("routes[%d]", i)
		all.check(r.Host+r.Path != "" || r.Match != nil, field, "", "needs a host or a path: for all requests, set path to /")
		all.checkExact(field+".", r.Exact, r.Path)
		all.check(r.Host != "*", field+".host", r.Host, "is not a host name: omit it to match the pool's hosts, or any host")
		for _, m := range r.Matchers() {
			host := CanonicalHost(r.Host)
			path := cmp.Or(CanonicalPath(r.Path), "/")
			key := m.Key(host, path)
			all.check(!seen[key], field, m.Describe(host, path), "is a duplicate: remove one")
			seen[key] = true
		}
	}
}

func (all *violations) checkExact(prefix string, isExact bool, path string) {
	all.check(!isExact || path != "" && path == PathWithoutStar(path), prefix+"path", path,
		"must be a path without *, such as /login, because exact is set")
}
