package config

import (
	"cmp"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/internal/model/routing"
	"github.com/doproxy/doproxy/inventory"
)

// Rewrites and redirects match the normalized path, but build their result from the path as sent, which keeps its escapes.

// pathPrefix returns a declared path, decoded and without a final slash.
func pathPrefix(path string) string { return strings.TrimSuffix(inventory.CanonicalPath(path), "/") }

func escapedPrefix(path string) string { return (&url.URL{Path: pathPrefix(path)}).EscapedPath() }

// prefixSegments returns a pattern for as many leading segments as a declared path has.
func prefixSegments(path string) string {
	return fmt.Sprintf("^(?:/+[^/?]+){%d}", strings.Count(pathPrefix(path), "/"))
}

// matching is the condition that the backend owns a request for a host and a path.
func (b *Backend) matching(host, path string) string {
	return b.owns() + onHost(host) + belowPath(path)
}

// onHost and belowPath return the condition for a declared host or path prefix, with a space before it. It is empty for any.
func onHost(host string) string {
	switch name, isWildcard := strings.CutPrefix(inventory.CanonicalHost(host), "*"); {
	case name == "":
		return ""
	case isWildcard:
		return " { var(txn.host) -m end " + quoteWord(name) + " }"
	default:
		return " { var(txn.host) -m str " + quoteWord(name) + " }"
	}
}

func belowPath(path string) string {
	if prefix := pathPrefix(path); prefix != "" {
		return " { var(txn.path),concat(/) -m beg " + quoteWord(prefix+"/") + " }"
	}
	return ""
}

func rewrites(r inventory.Route) bool { return r.StripPrefix || r.ReplacePrefix != "" }

func (b *Backend) onRoute(entry int) string {
	return fmt.Sprintf("%s { var(txn.route) -m int %d }", b.owns(), entry+1)
}

// addRouteSelection finds the pool's most specific route.
func (l *ruleList) addRouteSelection(b *Backend) {
	rules := b.routing().Rules()
	slices.SortStableFunc(rules, routing.ComparePrecedence)
	for _, r := range rules {
		on := b.matching(r.Host, r.Path) + satisfying(r.Matcher)
		l.addf("http-request set-var(txn.route) int(%d) if %s !{ var(txn.route) -m found }", r.Entry+1, on)
	}
}

// addRewriteSelection finds the request's route, and the rewritten path for access rules.
func (l *ruleList) addRewriteSelection(b *Backend) {
	if !slices.ContainsFunc(b.Options.Routes, rewrites) {
		return
	}
	if !b.Options.HasRouteSplit() { // otherwise the split has selected it
		l.addRouteSelection(b)
	}
	for i, r := range b.Options.Routes {
		if rewrites(r) {
			l.addf(`http-request set-var(txn.rest) 'var(txn.access_path),regsub("%s",)' if %s`, prefixSegments(r.Path), b.onRoute(i))
			l.addf("http-request set-var-fmt(txn.rewritten) %s%%[var(txn.rest)] if %s", quoteFormat(pathPrefix(r.ReplacePrefix)), b.onRoute(i))
		}
	}
}

// addRewrites rejects paths that hide the prefix, or that could leave the new one through "..".
func (l *ruleList) addRewrites(b *Backend) {
	for i, r := range b.Options.Routes {
		if !rewrites(r) {
			continue
		}
		on, reject := b.onRoute(i), respond(400, "The path cannot be rewritten.")
		l.addf("%s if %s !{ path,concat(/) -i -m reg '^%s/' }", reject, on, sentPattern(pathPrefix(r.Path)))
		l.addf(`%s if %s { path -i -m reg '([/\\]|%%2f|%%5c)([.]|%%2e){2}($|[/;\\]|%%2f|%%5c|%%3b)' }`, reject, on)
		if r.Exact {
			l.addf("http-request set-path %s if %s", quoteFormat((&url.URL{Path: r.ExactTarget()}).EscapedPath()), on)
		} else if to := escapedPrefix(r.ReplacePrefix); to != "" {
			l.addf(`http-request replace-path '%s(.*)' %s if %s`, prefixSegments(r.Path), quoteFormat(to+`\1`), on)
		} else {
			l.addf(`http-request replace-path '%s/*(.*)' '/\1' if %s`, prefixSegments(r.Path), on)
		}
		l.addf("http-request set-header X-Forwarded-Prefix %s if %s", quoteFormat(cmp.Or(escapedPrefix(r.Path), "/")), on)
	}
}

// sentPattern matches a decoded path whether or not its special characters are escaped.
func sentPattern(path string) string {
	var pattern strings.Builder
	for _, c := range []byte(path) {
		if c == '/' || 'a' <= c && c <= 'z' || '0' <= c && c <= '9' {
			pattern.WriteByte(c)
		} else {
			fmt.Fprintf(&pattern, `(?:\x%02x|%%%02x)`, c, c)
		}
	}
	return pattern.String()
}

func (l *ruleList) addRedirects(b *Backend) {
	for _, r := range b.Options.Redirects {
		on, location := b.matching(r.Host, r.Path)+" !{ var(txn.asked) -m found }", quoteFormat(r.To)
		if r.Exact {
			on += " { " + exactPathTest(inventory.ExactPath(r.Path)) + " }"
		}
		if r.KeepPath {
			base, rest := strings.TrimRight(r.To, "/"), `pathq,regsub("`+prefixSegments(r.Path)+`",)`
			if r.Exact { // only the query is left, and the target keeps its final slash
				base, rest = r.To, `pathq,regsub("^[^?]*",)`
			} else if base == "" { // browsers read //host and /\host as another site
				base, rest = "/", rest+`,regsub("^[/\\\\]+",)`
			}
			l.addf("http-request set-var(txn.kept) '%s' if %s", rest, on)
			location = quoteFormat(base) + "%[var(txn.kept)]"
		}
		l.addf("http-request redirect location %s code %d if %s", location, cmp.Or(r.Status, http.StatusPermanentRedirect), on)
	}
}
