package conflict

import "github.com/doproxy/doproxy/inventory"

// browserRequests is how many requests one browser sends concurrently over HTTP/2.
const browserRequests = 100

// checkRequestsPerClient finds a limit that one visitor can exceed with one page. Browsers use HTTP/2 only with TLS, here or at a proxy.
func (f *finder) checkRequestsPerClient(p *inventory.Pool) {
	limit := p.Backend.MaxRequestsPerClient
	if limit == 0 || limit > browserRequests {
		return
	}
	hasCertificate := f.hasCertificate || f.hasUnknownCertificate
	if f.ingress.HTTPS == nil && !hasCertificate && len(f.ingress.TrustedProxies) == 0 {
		return
	}
	f.warnf(p.Name, "backend.max_requests_per_client", limit, "can reject the images of a single page with 429, because one browser sends "+
		"up to %d requests concurrently over HTTPS: set it to %d or more, unless no browser uses this pool", browserRequests, 3*browserRequests)
}
