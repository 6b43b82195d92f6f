package treatment

import (
	"fmt"
	"net/http"
	"slices"

	"github.com/doproxy/doproxy/inventory"
)

func (a *assignment) accessRules() (all []Option[*inventory.AccessRule]) {
	for _, p := range a.pools {
		for i := range p.Backend.Access {
			if r := &p.Backend.Access[i]; a.path.IsCoveredBy(r) {
				all = append(all, Option[*inventory.AccessRule]{r, Source{Pool: p.Name, Section: fmt.Sprintf("backend.access[%d]", i)}})
			}
		}
	}
	return all
}

// checkClient applies the addresses and certificates of access rules.
func (a *assignment) checkClient() *Response {
	for _, rule := range a.out.Access {
		if a.req.isDeniedBy(rule.Value) {
			return &Response{Kind: AccessDenied, Status: http.StatusForbidden, Source: rule.Source}
		}
	}
	return nil
}

func (a *assignment) askForPassword() *Response {
	for _, rule := range a.out.Access {
		if len(rule.Value.BasicAuth) > 0 && a.req.lacksCredentials(rule.Value) {
			return &Response{Kind: PasswordRequired, Status: http.StatusUnauthorized, Source: rule.Source}
		}
	}
	return nil
}

func (r *Request) isDeniedBy(rule *inventory.AccessRule) bool {
	if r.Client == nil {
		return false
	}
	if r.isListed(rule.Deny) {
		return true
	}

	hasAlternatives := rule.Satisfy == inventory.SatisfyAny
	if !hasAlternatives && len(rule.Allow) > 0 && !r.isListed(rule.Allow) {
		return true
	}
	passwordDecides := hasAlternatives && len(rule.BasicAuth) > 0
	return len(rule.ClientCertificates) > 0 && !passwordDecides && r.lacksCredentials(rule)
}

// lacksCredentials reports whether the client has no password or certificate, and nothing that replaces them.
func (r *Request) lacksCredentials(rule *inventory.AccessRule) bool {
	switch {
	case r.Client == nil, r.Client.HasCredentials:
		return false
	case rule.AllowPreflight && r.isPreflight():
		return false
	}
	return rule.Satisfy != inventory.SatisfyAny || !r.isListed(rule.Allow)
}

// isListed reports whether the client is in one of an access rule's networks. A client that connects directly is not Cloudflare.
func (r *Request) isListed(sources []string) bool {
	return slices.ContainsFunc(sources, func(source string) bool {
		var network inventory.Network
		return network.UnmarshalText([]byte(source)) == nil && network.Contains(r.Client.Address)
	})
}
