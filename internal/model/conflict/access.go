package conflict

import (
	"fmt"
	"slices"

	"github.com/doproxy/doproxy/internal/model/access"
	"github.com/doproxy/doproxy/inventory"
)

// checkAccess finds access rules that no client can pass, or that do less than they appear to.
func (f *finder) checkAccess(p *inventory.Pool) {
	for i := range p.Backend.Access {
		if len(p.Backend.Access[i].ClientCertificates) > 0 && f.ingress.ClientCA == "" {
			f.warnf(p.Name, fmt.Sprintf("backend.access[%d].client_certificates", i), "the rule",
				"denies every request, because no CA is trusted: set ingress.client_ca")
		}
		if access.DeniesAllowed(&p.Backend.Access[i]) {
			f.warnf(p.Name, fmt.Sprintf("backend.access[%d].deny", i), "the rule",
				"also denies the clients in allow, because deny wins: remove deny, since allow alone denies all others")
		} else if access.ForgetsIPv6(p.Backend.Access, i) {
			f.warnf(p.Name, fmt.Sprintf("backend.access[%d].deny", i), "the rule", `denies IPv4 clients, but admits IPv6 clients: add "::/0"`)
		}
		if f.allowsOnlyProxies(&p.Backend.Access[i]) {
			f.warnf(p.Name, fmt.Sprintf("backend.access[%d].allow", i), "the list", "admits no visitor who comes through a proxy: it is "+
				"inside ingress.trusted_proxies, and is compared with the client behind the proxy. To admit only a CDN, use a firewall")
		}
		if other := access.OverridingRule(p.Backend.Access, i); other >= 0 {
			f.warnf(p.Name, fmt.Sprintf("backend.access[%d].path", i), p.Backend.Access[i].Path,
				"is still protected, because every matching rule applies: to open it, list it in backend.access[%d].except", other)
		}
	}
}

// allowsOnlyProxies reports whether all of a rule's allow list is inside the trusted proxies. The word cloudflare is not, because it
// matches the peer. Neither is anything if everyone is trusted, because that range has the visitors too.
func (f *finder) allowsOnlyProxies(r *inventory.AccessRule) bool {
	for _, source := range r.Allow {
		var allowed inventory.Network
		if allowed.UnmarshalText([]byte(source)) != nil {
			return false
		}
		isInside := slices.ContainsFunc(f.ingress.TrustedProxies, func(proxies inventory.Network) bool {
			return proxies.Bits() > 0 && proxies.Bits() <= allowed.Bits() && proxies.Contains(allowed.Addr())
		})
		if !isInside {
			return false
		}
	}
	return len(r.Allow) > 0
}

// checkAccessGaps finds access rules and denials for paths that another pool serves.
func (f *finder) checkAccessGaps() {
	for _, g := range access.Gaps(f.st) {
		f.warnf(g.Pool, g.Section+".path", "the rule",
			"does not protect %s, which pool %s serves: add the rule to that pool", g.Request, g.ServedBy)
	}
}
