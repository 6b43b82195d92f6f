package inventory

import (
	"iter"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/internal/model/lazyregexp"
	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/inventory/secret"
)

// RequestMatch narrows a route to the requests that have one of the methods, and all of the headers and query parameters.
type RequestMatch struct {
	Methods []string `json:"methods,omitempty" none:"any" check:"method" most:"20"`
	// Headers are compared with whole values, and HeadersContain with any part of a value, ignoring case.
	Headers        map[string]string `json:"headers,omitempty" none:"any" check:"header" most:"10"`
	HeadersContain map[string]string `json:"headers_contain,omitempty" none:"any" check:"header" most:"10"`
	Query          map[string]string `json:"query,omitempty" none:"any" check:"query_parameter" most:"10"`
}

var (
	methodPattern    = lazyregexp.New(`^[A-Z][A-Z_-]{0,31}$`)
	parameterPattern = lazyregexp.New(`^[\w.~:\[\]-]{1,64}=\P{Cc}{0,256}$`)
	matcherPattern   = lazyregexp.New(`^((exact|method|header|contains|query) [\w.~:\[\]-]* \P{Cc}*\n)*$`)
)

func checkMatchedHeader(entry string) string {
	name, value, _ := strings.Cut(entry, "=")
	switch strings.ToLower(name) {
	case "host":
		return "cannot be matched as a header: set the route's host"
	case "x-doproxy-route":
		return "cannot be matched: doproxy itself uses it"
	}
	return unless(headerPattern.MatchString(name) && isHeaderValue(value) && len(value) <= 256, "must have a name of 1 to 64 letters, "+
		"digits, - and _, and a value of at most 256 printable ASCII characters without leading or trailing spaces")
}

// Violations implements schema.Checker.
func (m *RequestMatch) Violations() []Violation {
	var all violations
	terms := m.terms()
	all.check(len(m.Methods)+len(terms) > 0, "methods", "", "is missing: set methods, headers, headers_contain or query, or remove match")
	keys, seen := map[TermKind]string{HeaderTerm: "headers", ContainsTerm: "headers_contain", QueryTerm: "query"}, map[string]bool{}
	for _, t := range terms {
		field := keys[t.Kind] + "." + t.Name
		all.check(!strings.Contains(t.Name, "="), field, t.Value, "must have a name without =")
		all.check(!seen[field], field, t.Value, "is a duplicate, because header names ignore case: remove one")
		all.check(t.Kind != HeaderTerm || t.Value != "", field, "", `needs a value: to match any value, set it to "" in headers_contain`)
		seen[field] = true
	}
	return all
}

func (m *RequestMatch) terms() (all []MatchTerm) {
	for name, value := range m.Headers {
		all = append(all, MatchTerm{HeaderTerm, strings.ToLower(name), value})
	}
	for name, value := range m.HeadersContain {
		all = append(all, MatchTerm{ContainsTerm, strings.ToLower(name), strings.ToLower(value)})
	}
	for name, value := range m.Query {
		all = append(all, MatchTerm{QueryTerm, name, value})
	}
	return all
}

// TermKind says what part of a request a MatchTerm compares.
type TermKind string

// The kinds of terms.
const (
	ExactTerm    TermKind = "exact"
	MethodTerm   TermKind = "method"
	HeaderTerm   TermKind = "header"
	ContainsTerm TermKind = "contains"
	QueryTerm    TermKind = "query"
)

// MatchTerm is one condition on a request. Only headers and query parameters have a name.
type MatchTerm struct {
	Kind        TermKind
	Name, Value string
}

// Matcher is a set of terms that must all hold, beside a host and a path prefix. It has one sorted line per term, so that equal sets
// are equal strings. The empty Matcher matches every request.
type Matcher string

// NewMatcher returns the set of the terms.
func NewMatcher(terms ...MatchTerm) Matcher {
	lines := make([]string, len(terms))
	for i, t := range terms {
		lines[i] = string(t.Kind) + " " + t.Name + " " + t.Value + "\n"
	}
	return Matcher(strings.Join(lists.Set(lines), ""))
}

// Terms returns the members of the set.
func (m Matcher) Terms() iter.Seq[MatchTerm] {
	return func(yield func(MatchTerm) bool) {
		for line := range strings.Lines(string(m)) {
			kind, rest, _ := strings.Cut(strings.TrimSuffix(line, "\n"), " ")
			name, value, _ := strings.Cut(rest, " ")
			if !yield(MatchTerm{TermKind(kind), name, value}) {
				return
			}
		}
	}
}

// Describe names the requests for a host and a path prefix that the matcher selects, such as "POST example.com/inbox [exact]". It
// hides values that are secrets by their name or form.
func (m Matcher) Describe(host, path string) string {
	terms := slices.Collect(m.Terms())
	for i, t := range terms {
		terms[i].Value = secret.HideValue(t.Name, t.Value)
	}
	return NewMatcher(terms...).Key(host, path)
}

// Key is Describe with the secrets. It tells matchers apart, and must not be displayed.
func (m Matcher) Key(host, path string) string {
	var method, rest string
	for t := range m.Terms() {
		switch t.Kind {
		case ExactTerm:
			path, rest = t.Value, " [exact]"+rest
		case MethodTerm:
			method = t.Value + " "
		case HeaderTerm:
			rest += " [" + t.Name + ": " + t.Value + "]"
		case ContainsTerm:
			rest += " [" + t.Name + ` contains "` + t.Value + `"]`
		case QueryTerm:
			rest += " [?" + t.Name + "=" + t.Value + "]"
		}
	}
	if host+path == "" {
		path = "/"
	}
	return method + host + path + rest
}
