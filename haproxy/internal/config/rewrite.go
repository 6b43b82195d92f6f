package config

import (
	"cmp"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/internal/model/routing"
	"github.com/doproxy/doproxy/internal/model/treatment"
	"github.com/doproxy/doproxy/inventory"
)

// Rewrites and redirects match the normalized path, but build their result from the path as sent, which keeps its escapes.

func escapedPrefix(path string) string { return (&url.URL{Path: treatment.Prefix(path)}).EscapedPath() }

// prefixSegments returns a pattern for as many leading segments as a declared path has.
func prefixSegments(path string) string {
	return fmt.Sprintf("^(?:/+[^/?]+){%d}", strings.Count(treatment.Prefix(path), "/"))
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
	if prefix := treatment.Prefix(path); prefix != "" {
		return " { var(txn.path),concat(/) -m beg " + quoteWord(prefix+"/") + " }"
	}
	return ""
}

func (p *party) onRoute(entry int) string {
	return fmt.Sprintf("%s { var(txn.route) -m int %d }", p.on, entry+1)
}

// addRouteSelection finds the pool's most specific route. owns is the condition that the request is for one of its routes.
func (l *ruleList) addRouteSelection(b *Backend, owns string) {
	rules := b.routing().Rules()
	slices.SortStableFunc(rules, routing.ComparePrecedence)
	for _, r := range rules {
		on := owns + onHost(r.Host) + belowPath(r.Path) + satisfying(r.Matcher)
		l.addf("http-request set-var(txn.route) int(%d) if %s !{ var(txn.route) -m found }", r.Entry+1, on)
	}
}

// addRewriteSelection finds the request's route, and the rewritten path for access rules.
func (l *ruleList) addRewriteSelection(owner *party) {
	if !slices.ContainsFunc(owner.Options.Routes, treatment.Rewrites) {
		return
	}
	if !owner.Options.HasRouteSplit() { // otherwise the split has selected it
		l.addRouteSelection(owner.Backend, owner.on)
	}
	for i, r := range owner.Options.Routes {
		if treatment.Rewrites(r) {
			l.addf(`http-request set-var(txn.rest) 'var(txn.access_path),regsub("%s",)' if %s`, prefixSegments(r.Path), owner.onRoute(i))
			l.addf("http-request set-var-fmt(txn.rewritten) %s%%[var(txn.rest)] if %s",
				quoteFormat(treatment.Prefix(r.ReplacePrefix)), owner.onRoute(i))
		}
	}
}

// addRewrites rejects paths that hide the prefix, or that could leave the new one through "..".
func (l *ruleList) addRewrites(owner *party) {
	for i, r := range owner.Options.Routes {
		if !treatment.Rewrites(r) {
			continue
		}
		on, reject := owner.onRoute(i), respond(400, "The path cannot be rewritten.")
		l.addf("%s if %s !{ path,concat(/) -i -m reg '^%s/' }", reject, on, sentPattern(treatment.Prefix(r.Path)))
		l.addf(`%s if %s { path -i -m reg '([/\\]|%%2f|%%5c)([.]|%%2e){2}($|[/;\\]|%%2f|%%5c|%%3b)' }`, reject, on)
		if r.Exact {
			l.addf("http-request set-path %s if %s", quoteFormat((&url.URL{Path: r.ExactTarget()}).EscapedPath()), on)
		} else if to := escapedPrefix(r.ReplacePrefix); to != "" {
			l.addf(`http-request replace-path '%s(.*)' %s if %s`, prefixSegments(r.Path), quoteFormat(to+`\1`), on)
		} else {
			l.addf(`http-request replace-path '%s/*(.*)' '/\1' if %s`, prefixSegments(r.Path), on)
		}
		l.addf("http-request set-header X-Forwarded-Prefix %s if %s", quoteFormat(treatment.ForwardedPrefix(&r)), on)
	}
}

// sentPattern matches a decoded path whether or not its special characters are escaped.
func sentPattern(path string) string {
	var pattern strings.Builder
	for _, c := range []byte(path) {
		if treatment.IsPlainInPath(c) {
			pattern.WriteByte(c)
		} else {
			fmt.Fprintf(&pattern, `(?:\x%02x|%%%02x)`, c, c)
		}
	}
	return pattern.String()
}

func (l *ruleList) addRedirects(owner *party) {
	for _, r := range owner.Options.Redirects {
		on, location := owner.on+onHost(r.Host)+belowPath(r.Path)+" !{ var(txn.asked) -m found }", quoteFormat(r.To)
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
