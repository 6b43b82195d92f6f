package config

import (
	"strings"
)

// proxyHeaders are the beginnings of the header names with which proxies and CDNs describe a client, and which frameworks trust.
var proxyHeaders = []string{
	"forwarded", "x-forwarded", "x-real-ip", "x-client-ip", "client-ip", "true-client-ip", "x-cluster-client-ip", "x-originating-ip",
	"x-original-for", "x-original-host", "x-original-proto", "x-original-ur", "x-rewrite-url", "x-scheme", "x-url-scheme", "front-end-https",
	"cf-connecting-ip", "cf-ipcountry", "cf-visitor", "cloudfront-forwarded-proto", "cloudfront-viewer", "do-connecting-ip",
	"fastly-client-ip", "fly-client-ip", "x-azure-clientip", "x-envoy-external-address", "proxy-client-ip", "wl-proxy",
	"cf-pseudo-ipv4", "x-appengine-user-ip", "x-remote-addr", "x-remote-ip", "x-arr-ssl", "fastly-ssl",
}

// ProxyHeaders returns the beginnings of the names of headers that only trusted proxies may send. Each is also spelled with underscores,
// which CGI, WSGI and Rack do not distinguish from hyphens.
func (view) ProxyHeaders() (prefixes []string) {
	for _, name := range proxyHeaders {
		prefixes = append(prefixes, name)
		if strings.Contains(name, "-") {
			prefixes = append(prefixes, strings.ReplaceAll(name, "-", "_"))
		}
	}
	return prefixes
}

// ProxyHeaderPattern returns a regular expression that finds ProxyHeaders in req.hdr_names, in any mix of hyphens and underscores.
func (view) ProxyHeaderPattern() string {
	return "(^|,)(" + strings.ReplaceAll(strings.Join(proxyHeaders, "|"), "-", "[-_.]") + ")"
}
