package routing

import (
	"cmp"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/inventory"
)

// Request is what routes can match of an HTTP request.
type Request struct {
	Host, Path string
	// Method may be empty, for a method that no route names.
	Method string
	// Query is as the client sends it, without the question mark.
	Query  string
	Header http.Header
}

func (r *Request) withHost(host string) *Request {
	other := *r
	other.Host = inventory.CanonicalHost(host)
	return &other
}

// IsSelectedBy reports whether a normalized request has a route's host, path and matcher. An empty host or path is any.
func (r *Request) IsSelectedBy(route inventory.Route) bool {
	host := Match{Host: inventory.CanonicalHost(route.Host)}
	return host.CoversHost(r.Host) && inventory.HasPathPrefix(r.Path, route.Path) && slices.ContainsFunc(route.Matchers(), r.satisfies)
}

// satisfies reports whether all terms of a matcher hold for a normalized request.
func (r *Request) satisfies(m inventory.Matcher) bool {
	for t := range m.Terms() {
		if !r.has(t) {
			return false
		}
	}
	return true
}

func (r *Request) has(t inventory.MatchTerm) bool {
	switch t.Kind {
	case inventory.ExactTerm:
		return r.Path == t.Value
	case inventory.MethodTerm:
		return r.Method == t.Value
	case inventory.HeaderTerm:
		return slices.Contains(r.Header.Values(t.Name), t.Value)
	case inventory.ContainsTerm:
		return slices.ContainsFunc(r.Header.Values(t.Name), func(v string) bool { return strings.Contains(strings.ToLower(v), t.Value) })
	}
	for pair := range strings.SplitSeq(r.Query, "&") {
		name, value, _ := strings.Cut(pair, "=")
		if name, _ = url.QueryUnescape(name); name == t.Name { // only the first value counts
			decoded, err := url.QueryUnescape(value)
			return err == nil && decoded == t.Value
		}
	}
	return false
}

// Example returns a request that the match includes, with no more than the match requires.
func (m Match) Example() Request {
	r := Request{Host: cmp.Or(strings.Replace(m.Host, "*", "any", 1), "any"), Path: cmp.Or(m.Path, "/")}
	if m.Matcher == "" {
		return r
	}
	query := url.Values{}
	r.Header = http.Header{}
	for t := range m.Matcher.Terms() {
		switch t.Kind {
		case inventory.ExactTerm:
			r.Path = t.Value
		case inventory.MethodTerm:
			r.Method = t.Value
		case inventory.HeaderTerm:
			r.Header.Add(t.Name, t.Value)
		case inventory.ContainsTerm:
			r.Header.Add(t.Name, t.Value+" ") // with the space, it equals no route's whole value
		case inventory.QueryTerm:
			query.Set(t.Name, t.Value)
		}
	}
	r.Query = query.Encode()
	return r
}

// Ties reports whether two matches differ only in matchers that are equally specific.
func (m Match) Ties(other Match) bool {
	return m.Host == other.Host && m.Path == other.Path && m.Matcher != "" && compareMatchers(m.Matcher, other.Matcher) == 0
}

// compareMatchers is negative if a takes precedence over b on the same host and path. The order is that of the Gateway API's HTTPRoute:
// an exact path, a method, the most headers, and the most query parameters.
func compareMatchers(a, b inventory.Matcher) int {
	if a == b {
		return 0
	}
	more := func(kinds ...inventory.TermKind) int { return countTerms(b, kinds...) - countTerms(a, kinds...) }
	return cmp.Or(more(inventory.ExactTerm), more(inventory.MethodTerm), more(inventory.HeaderTerm, inventory.ContainsTerm),
		more(inventory.QueryTerm))
}

func countTerms(m inventory.Matcher, kinds ...inventory.TermKind) (n int) {
	for t := range m.Terms() {
		if slices.Contains(kinds, t.Kind) {
			n++
		}
	}
	return n
}

func isExact(m inventory.Matcher) bool { return countTerms(m, inventory.ExactTerm) > 0 }
