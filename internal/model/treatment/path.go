package treatment

import (
	"cmp"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/internal/model/routing"
	"github.com/doproxy/doproxy/inventory"
)

// Traversal matches a path, as sent, that an application might resolve to one outside its prefix. Such a path is never exempt.
const Traversal = `(?i)([/\\]|%2f|%5c)([.]|%2e){2}|%25(25|2e|2f|5c)`

var (
	traversal     = regexp.MustCompile(Traversal)
	parameters    = regexp.MustCompile(`[;#][^/]*`)
	parentSegment = regexp.MustCompile(`(?i)([/\\]|%2f|%5c)([.]|%2e){2}($|[/;\\]|%2f|%5c|%3b)`)
	firstSegment  = regexp.MustCompile(`^/+[^/?]+`)
)

// Path is the path of a request in the forms that access rules, limits and denials match. They err on the side of protection: a rule's
// path matches every spelling, before and after a rewrite, but an exempt path only its own.
type Path struct {
	sent string
	// resolved has no ;parameters and ends with a slash. It is empty if the path cannot be resolved, and every rule then applies.
	resolved string
	// rewritten is resolved as the application gets it.
	rewritten string
}

// PathOf returns the Path of a request that names a declared path, and is not rewritten.
func PathOf(declared string) Path {
	path := inventory.CanonicalPath(declared)
	return newPath(path, path, nil)
}

// newPath takes the route that rewrites the path, or nil.
func newPath(sent, normalized string, route *inventory.Route) Path {
	segments := strings.Split(parameters.ReplaceAllString(normalized, ""), "/")
	segments = slices.DeleteFunc(segments, func(s string) bool { return s == "" || s == "." })
	if slices.Contains(segments, "..") {
		return Path{sent: sent}
	}

	p := Path{sent: sent, resolved: strings.Join(slices.Concat([]string{""}, segments, []string{""}), "/")}
	p.rewritten = p.resolved
	if route != nil {
		p.rewritten = Prefix(route.ReplacePrefix) + cutSegments(p.resolved, route.Path)
	}
	return p
}

// InApplication returns the resolved path that the application gets, without a final slash.
func (p Path) InApplication() string { return strings.TrimSuffix(p.rewritten, "/") }

// Prefix returns a declared path, decoded and without a final slash.
func Prefix(declared string) string {
	return strings.TrimSuffix(inventory.CanonicalPath(declared), "/")
}

// ExemptPrefixes returns a rule's exempt paths as clients send them, each with a final slash.
func ExemptPrefixes(r *inventory.AccessRule) (prefixes []string) {
	for _, path := range r.Except {
		path = inventory.CanonicalPath(path) + "/"
		prefixes = append(prefixes, path, escape(path))
	}
	return slices.Compact(prefixes)
}

// IsCoveredBy reports whether an access rule applies to the path.
func (p Path) IsCoveredBy(r *inventory.AccessRule) bool {
	if !p.matches(r.Path, strings.HasPrefix) {
		return false
	}
	isExempt := slices.ContainsFunc(ExemptPrefixes(r), func(prefix string) bool { return strings.HasPrefix(p.sent+"/", prefix) })
	return !isExempt || traversal.MatchString(p.sent)
}

// isRestrictedBy reports whether the limits and the denial of a rule apply to the path.
func (p Path) isRestrictedBy(r *inventory.Rule) bool {
	if r.Exact {
		return p.matches(r.Path, func(path, declared string) bool { return path == declared })
	}
	return p.matches(r.Path, strings.HasPrefix)
}

func (p Path) matches(declared string, compare func(path, declared string) bool) bool {
	if p.resolved == "" {
		return true
	}
	declared = lowerASCII(Prefix(declared)) + "/"
	return compare(lowerASCII(p.resolved), declared) || compare(lowerASCII(p.rewritten), declared)
}

// lowerASCII folds case as HAProxy does.
func lowerASCII(text string) string {
	lower := []byte(text)
	for i, c := range lower {
		if 'A' <= c && c <= 'Z' {
			lower[i] = c - 'A' + 'a'
		}
	}
	return string(lower)
}

func escape(path string) string { return (&url.URL{Path: path}).EscapedPath() }

// cutSegments removes as many leading segments as a declared path has.
func cutSegments(path, declared string) string {
	for range strings.Count(Prefix(declared), "/") {
		path = firstSegment.ReplaceAllString(path, "")
	}
	return path
}

// Rewrites reports whether a route changes the path.
func Rewrites(r inventory.Route) bool { return r.StripPrefix || r.ReplacePrefix != "" }

// PathsLeadingTo returns a declared path, and the paths that the routes of a pool rewrite to it.
func PathsLeadingTo(owner *inventory.Pool, declared string) []string {
	paths := []string{declared}
	for _, r := range owner.Backend.Routes {
		if rest, ok := strings.CutPrefix(Prefix(declared)+"/", Prefix(r.ReplacePrefix)+"/"); ok && Rewrites(r) {
			paths = append(paths, Prefix(r.Path)+"/"+rest)
		}
	}
	return paths
}

// rewritingRoute returns the owner's route for a request if that changes the path, and otherwise nil.
func rewritingRoute(owner *inventory.Pool, d *routing.Decision) *inventory.Route {
	if i := d.Entry(); i >= 0 && Rewrites(owner.Backend.Routes[i]) {
		return &owner.Backend.Routes[i]
	}
	return nil
}

// rewrite returns the path that the application gets. It fails for a path that disguises the prefix, or could leave the new one.
func rewrite(sent string, r *inventory.Route) (path string, ok bool) {
	if !spellsPrefix(sent+"/", Prefix(r.Path)+"/") || parentSegment.MatchString(sent) {
		return "", false
	}
	if r.Exact {
		return escape(r.ExactTarget()), true
	}

	rest := cutSegments(sent, r.Path)
	if to := Prefix(r.ReplacePrefix); to != "" {
		return escape(to) + rest, true
	}
	return "/" + strings.TrimLeft(rest, "/"), true
}

// spellsPrefix reports whether a path, as sent, begins with a decoded prefix. Only its special characters may be escaped.
func spellsPrefix(sent, prefix string) bool {
	rest := lowerASCII(sent)
	for _, c := range []byte(prefix) {
		after, ok := strings.CutPrefix(rest, lowerASCII(string([]byte{c})))
		if !ok && !IsPlainInPath(c) {
			after, ok = strings.CutPrefix(rest, fmt.Sprintf("%%%02x", c))
		}
		if !ok {
			return false
		}
		rest = after
	}
	return true
}

// IsPlainInPath reports whether a byte of a rewritten prefix must be sent without an escape.
func IsPlainInPath(c byte) bool {
	return strings.IndexByte("/abcdefghijklmnopqrstuvwxyz0123456789", c) >= 0
}

// ForwardedPrefix returns the value of X-Forwarded-Prefix for a route that rewrites the path.
func ForwardedPrefix(r *inventory.Route) string { return cmp.Or(escape(Prefix(r.Path)), "/") }
