// Package access evaluates access rules as the built-in HAProxy template does, and finds the URLs that a change makes public.
package access

import (
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/inventory"
)

// Traversal matches a path, as sent, that an application might resolve to one outside its prefix. Such a path is never exempt.
const Traversal = `(?i)([/\\]|%2f|%5c)([.]|%2e){2}|%25(25|2e|2f|5c)`

var traversal = regexp.MustCompile(Traversal)

// ExemptPrefixes returns a rule's exempt paths as clients send them, each with a final slash.
func ExemptPrefixes(r *inventory.AccessRule) (prefixes []string) {
	for _, path := range r.Except {
		path = inventory.CanonicalPath(path) + "/"
		prefixes = append(prefixes, path, (&url.URL{Path: path}).EscapedPath())
	}
	return slices.Compact(prefixes)
}

// Path is the path of one request in the forms that rules match.
type Path struct{ Sent, Normalized, Rewritten string }

// IsCoveredBy reports whether a rule applies to the path. It errs on the side of protection: a rule's path matches every spelling, but
// an exempt path only its own.
func (p Path) IsCoveredBy(r *inventory.AccessRule) bool {
	isBelow := func(path string) bool { return inventory.HasPathPrefix(strings.ToLower(path), strings.ToLower(r.Path)) }
	isExempt := slices.ContainsFunc(ExemptPrefixes(r), func(prefix string) bool { return strings.HasPrefix(p.Sent+"/", prefix) })
	return (isBelow(p.Normalized) || isBelow(p.Rewritten)) && (!isExempt || traversal.MatchString(p.Sent))
}

// IsRestrictedBy reports whether the limits and the denial of one of a pool's rules apply to the path.
func (p Path) IsRestrictedBy(r *inventory.Rule) bool {
	if !r.Exact {
		return p.IsCoveredBy(&inventory.AccessRule{Path: r.Path})
	}
	isSame := func(path string) bool { return strings.EqualFold(strings.TrimSuffix(path, "/"), prefixOf(r.Path)) }
	return isSame(p.Normalized) || isSame(p.Rewritten)
}
