package routeservice

import (
	"cmp"
	"net/http"
	"strings"

	"github.com/doproxy/doproxy/internal/routing"
	"github.com/doproxy/doproxy/inventory"
)

// addRequestRules explains a pool's access rules, redirects and rewrites. It reports whether the request is redirected.
func (e *explanation) addRequestRules(p *inventory.Pool, d *routing.Decision) bool {
	rewritten := d.Path
	if len(d.Candidates) > 0 && d.Candidates[0].Pool == p.Name && d.Candidates[0].Entry >= 0 {
		if r := p.Backend.Routes[d.Candidates[0].Entry]; r.StripPrefix || r.ReplacePrefix != "" {
			prefix := strings.TrimSuffix(inventory.CanonicalPath(r.ReplacePrefix), "/")
			rewritten = cmp.Or(prefix+strings.TrimPrefix(d.Path, d.Candidates[0].Path), "/")
		}
	}
	for i := range p.Backend.Access {
		path := strings.ToLower(p.Backend.Access[i].Path)
		if inventory.HasPathPrefix(strings.ToLower(d.Path), path) || inventory.HasPathPrefix(strings.ToLower(rewritten), path) {
			e.notef("the client must pass backend.access[%d]", i)
		}
	}
	for i, r := range p.Backend.Redirects {
		if r.Matches(d.Host, d.Path) {
			status := int32(cmp.Or(r.Status, http.StatusPermanentRedirect)) //nolint:gosec // at most 308
			e.respondf(status, "redirects to %s (backend.redirects[%d])", r.To, i)
			return true
		}
	}
	if rewritten != d.Path {
		e.notef("the path is rewritten to %q", rewritten)
	}
	return false
}
