package routing

import (
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/inventory"
)

// PathMode is how request paths are normalized before they are matched. Its values are those of HAProxy's settings map.
type PathMode string

// The path modes.
const (
	RawPaths       PathMode = "" // no rule has a path
	PlainPaths     PathMode = "plain"
	PathParameters PathMode = "parameters" // a rule has ;parameters, so they are kept
)

// PathModeOf returns the normalization that the rules of the pools need.
func PathModeOf(pools []Pool) (mode PathMode) {
	for i := range pools {
		for _, path := range pools[i].matchedPaths() {
			if path = inventory.CanonicalPath(path); strings.Contains(path, ";") {
				return PathParameters
			} else if len(path) > 1 {
				mode = PlainPaths
			}
		}
	}
	return mode
}

// PathModeOfBackend returns the normalization that one backend's rules need.
func PathModeOfBackend(b *inventory.Backend) PathMode {
	return PathModeOf([]Pool{{Paths: b.Paths, Routes: b.Routes, RulePaths: RulePaths(b)}})
}

// RulePaths returns the value of Pool.RulePaths for a backend.
func RulePaths(b *inventory.Backend) (paths []string) {
	for i := range b.Access {
		paths = append(paths, b.Access[i].Path)
	}
	for _, r := range b.Redirects {
		paths = append(paths, r.Path)
	}
	for i := range b.Rules {
		paths = append(paths, b.Rules[i].Path)
	}
	return paths
}

// matchedPaths returns every path that a request is compared with on behalf of the pool.
func (p *Pool) matchedPaths() []string {
	paths := slices.Concat(p.Paths, p.RulePaths)
	for i := range p.Routes {
		paths = append(paths, p.Routes[i].Path)
	}
	for _, r := range p.Pending {
		paths = append(paths, r.Path)
	}
	return paths
}

// maxDotDepth is how many levels of ".." the built-in template resolves.
const maxDotDepth = 8

var (
	escape     = regexp.MustCompile(`%[0-9a-fA-F]{2}`)
	parameters = regexp.MustCompile(`;[^/]*`)
	ambiguous  = regexp.MustCompile(`(?i)%2f|%5c|%3b|[;\\]|[^/]//.*([.]|%2e){2}`)
)

// Normalize returns the path by which the built-in template routes a request. ok is false if its dot segments are ambiguous.
func (m PathMode) Normalize(sent string) (path string, ok bool) {
	if m == RawPaths {
		return sent, true
	}
	path = escape.ReplaceAllStringFunc(sent, func(code string) string {
		if decoded, err := url.PathUnescape(code); err == nil && code != "%00" {
			return decoded
		}
		return code
	})
	if path = strings.ReplaceAll(path, `\`, "/"); m == PlainPaths {
		path = parameters.ReplaceAllString(path, "")
	}
	segments := strings.Split(path, "/")
	last := len(segments) - 1
	segments = append(slices.DeleteFunc(segments[:last:last], func(s string) bool { return s == "" || s == "." }), segments[last])
	if !ambiguous.MatchString(sent) {
		for range maxDotDepth {
			segments = resolveParents(segments)
		}
	}
	return "/" + strings.Join(segments, "/"), !slices.Contains(segments, "..")
}

// resolveParents removes one level of ".." segments.
func resolveParents(segments []string) (rest []string) {
	for i, segment := range segments {
		if segment != ".." || i > 0 && segments[i-1] == ".." {
			rest = append(rest, segment)
		} else if i > 0 {
			rest = rest[:len(rest)-1]
		}
	}
	return rest
}
