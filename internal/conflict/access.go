package conflict

import (
	"fmt"

	"github.com/doproxy/doproxy/inventory"
)

// checkAccess finds access rules that no client can pass.
func (f *finder) checkAccess(p *inventory.Pool) {
	for i := range p.Backend.Access {
		if len(p.Backend.Access[i].ClientCertificates) > 0 && f.ingress.ClientCA == "" {
			f.warnf(p.Name, fmt.Sprintf("backend.access[%d].client_certificates", i), "the rule",
				"denies every request, because no CA is trusted: set ingress.client_ca")
		}
	}
}
