package routing

import (
	"slices"
	"strings"

	"github.com/doproxy/doproxy/inventory"
)

// MatchesOf returns the sets of requests that a route or a rule selects by itself: one for each of its methods.
func MatchesOf(r inventory.Route) (all []Match) {
	path := strings.TrimSuffix(inventory.CanonicalPath(r.Path), "/")
	for _, m := range r.Matchers() {
		all = append(all, Match{Host: inventory.CanonicalHost(r.Host), Path: path, Matcher: m})
	}
	return all
}

// Includes reports whether every request of another match is one of this match.
func (m Match) Includes(other Match) bool {
	if m.Port != other.Port || !m.CoversHost(other.Host) || !isAtOrBelow(other.Path, m.Path) {
		return false
	}
	terms := slices.Collect(other.Matcher.Terms())
	for t := range m.Matcher.Terms() {
		if !slices.Contains(terms, t) {
			return false
		}
	}
	return true
}

// Intersect returns the HTTP requests that belong to both matches. ok is false if there are none.
func (m Match) Intersect(other Match) (both Match, ok bool) {
	switch {
	case m.CoversHost(other.Host):
		both.Host = other.Host
	case other.CoversHost(m.Host):
		both.Host = m.Host
	default:
		return both, false
	}

	switch {
	case m.reaches(other.Path):
		both.Path = other.Path
	case other.reaches(m.Path):
		both.Path = m.Path
	default:
		return both, false
	}

	both.Matcher, ok = conjoin(m.Matcher, other.Matcher)
	return both, ok
}

// reaches reports whether the match's path includes another one. An exact path includes nothing below itself.
func (m Match) reaches(path string) bool {
	if isExact(m.Matcher) {
		return path == m.Path
	}
	return isAtOrBelow(path, m.Path)
}

// Typical returns a request of the match that no match for a longer or an exact path includes.
func (m Match) Typical() Request {
	m.Path += "/*" // no route has a star in its path
	return m.Example()
}

func isAtOrBelow(path, prefix string) bool { return strings.HasPrefix(path+"/", prefix+"/") }
