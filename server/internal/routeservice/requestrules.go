package routeservice

import (
	"cmp"
	"net/http"
	"net/url"
	"regexp"
	"strings"

	"github.com/doproxy/doproxy/internal/model/access"
	"github.com/doproxy/doproxy/internal/model/routing"
	"github.com/doproxy/doproxy/inventory"
)

// addRequestRules explains a pool's access rules, redirects and rewrites. It reports whether the load balancer responds itself.
func (e *explanation) addRequestRules(p *inventory.Pool, d *routing.Decision) bool {
	sent := cmp.Or(e.url.RawPath, e.url.EscapedPath(), "/")
	rewritten, isRejected := rewrite(p, d, sent)
	path := access.Path{Sent: sent, Normalized: d.Path, Rewritten: rewritten}
	for _, i := range matchingAccessRules(p, path) {
		e.notef("the client must pass backend.access[%d]", i)
	}
	for _, split := range p.Backend.Split {
		if target := e.st.Pools.Get(split.Pool); target != nil && p.Backend.Splits(d.Entry()) {
			for _, i := range matchingAccessRules(target, path) {
				e.notef("a client sent to pool %s must pass its backend.access[%d]", target.Name, i)
			}
		}
	}
	rules := e.matchRules(p, d.Host, path)
	if e.addRules(rules) {
		return true
	}
	for i, r := range p.Backend.Redirects {
		if r.Matches(d.Host, d.Path) {
			status := int32(cmp.Or(r.Status, http.StatusPermanentRedirect))
			e.respondf(status, "redirects to %s (backend.redirects[%d])", routing.Location(&r, sent, e.url.RawQuery), i)
			return true
		}
	}
	if e.addFixedResponse(rules) {
		return true
	}
	if isRejected {
		e.respondf(http.StatusBadRequest, `the path cannot be rewritten, because it has ".." or disguises the prefix`)
		return true
	}
	if rewritten != d.Path {
		e.notef("the path is rewritten to %q", rewritten)
	}
	return false
}

// rewrite returns the path that the application gets, and whether the request is rejected instead.
func rewrite(p *inventory.Pool, d *routing.Decision, sent string) (path string, isRejected bool) {
	if len(d.Candidates) == 0 || d.Candidates[0].Pool != p.Name || d.Candidates[0].Entry < 0 {
		return d.Path, false
	}
	switch r := p.Backend.Routes[d.Candidates[0].Entry]; {
	case !r.StripPrefix && r.ReplacePrefix == "":
		return d.Path, false
	case r.Exact:
		return r.ExactTarget(), !canRewrite(sent, r.Path)
	default:
		prefix := strings.TrimSuffix(inventory.CanonicalPath(r.ReplacePrefix), "/")
		return cmp.Or(prefix+strings.TrimPrefix(d.Path, d.Candidates[0].Path), "/"), !canRewrite(sent, r.Path)
	}
}

// matchingAccessRules returns the indexes of the rules that match a path before or after its rewrite.
func matchingAccessRules(p *inventory.Pool, path access.Path) (indexes []int) {
	for i := range p.Backend.Access {
		if path.IsCoveredBy(&p.Backend.Access[i]) {
			indexes = append(indexes, i)
		}
	}
	return indexes
}

var parentSegment = regexp.MustCompile(`[/\\]\.\.($|[/;\\])`)

// canRewrite reports whether a path, as sent, starts with the prefix and has no ".." segment.
func canRewrite(sent, prefix string) bool {
	decoded, err := url.PathUnescape(sent)
	return err == nil && inventory.HasPathPrefix(decoded, prefix) && !parentSegment.MatchString(decoded)
}
