package treatment

import (
	"slices"
	"strings"

	"github.com/doproxy/doproxy/internal/model/lists"
)

// CertificateHeaders are the beginnings of the header names with which proxies describe a client certificate.
var CertificateHeaders = []string{"x-ssl-client", "ssl-client", "client-cert", "x-client-cert"}

// ProxyHeaders are the beginnings of the header names with which proxies and CDNs describe a client, and which frameworks trust.
var ProxyHeaders = append([]string{
	"forwarded", "x-forwarded", "x-real-ip", "x-client-ip", "client-ip", "true-client-ip", "x-cluster-client-ip", "x-originating-ip",
	"x-original-for", "x-original-host", "x-original-proto", "x-original-ur", "x-rewrite-url", "x-scheme", "x-url-scheme", "front-end-https",
	"cf-connecting-ip", "cf-ipcountry", "cf-visitor", "cloudfront-forwarded-proto", "cloudfront-viewer", "do-connecting-ip",
	"fastly-client-ip", "fly-client-ip", "x-azure-clientip", "x-envoy-external-address", "proxy-client-ip", "wl-proxy",
	"cf-pseudo-ipv4", "x-appengine-user-ip", "x-remote-addr", "x-remote-ip", "x-arr-ssl", "fastly-ssl",
}, CertificateHeaders...)

// proxyHeaders returns the changes with which the load balancer describes the client, before any rule sees the request.
func (s *Site) proxyHeaders(req *Request) (all HeaderChanges) {
	if s.ingress.StripsProxyHeaders() {
		for name := range lists.ByKey(req.Header) {
			if isProxyHeader(name) {
				all = append(all, HeaderChange{Action: Remove, Name: name})
			}
		}
	}

	hops := slices.Concat(all.Apply(req.Header, 0).Values("X-Forwarded-For"), []string{req.address()})
	return all.then(
		HeaderChange{Action: Set, Name: "X-Forwarded-For", Value: strings.Join(hops, ", ")},
		HeaderChange{Action: Set, Name: "X-Forwarded-Proto", Value: req.Scheme()})
}

func isProxyHeader(name string) bool {
	name = strings.ReplaceAll(strings.ToLower(name), "_", "-")
	return slices.ContainsFunc(ProxyHeaders, func(prefix string) bool { return strings.HasPrefix(name, prefix) })
}
