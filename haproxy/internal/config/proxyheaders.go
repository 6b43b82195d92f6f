package config

import (
	"strings"

	"github.com/doproxy/doproxy/internal/model/treatment"
)

// ProxyHeaders returns the beginnings of the names of headers that only trusted proxies may send. Each is also spelled with underscores,
// which CGI, WSGI and Rack do not distinguish from hyphens.
func (view) ProxyHeaders() (prefixes []string) {
	for _, name := range treatment.ProxyHeaders {
		prefixes = append(prefixes, name)
		if strings.Contains(name, "-") {
			prefixes = append(prefixes, strings.ReplaceAll(name, "-", "_"))
		}
	}
	return prefixes
}

// ProxyHeaderPattern returns a regular expression that finds ProxyHeaders in req.hdr_names, in any mix of hyphens and underscores.
func (view) ProxyHeaderPattern() string {
	return "(^|,)(" + strings.ReplaceAll(strings.Join(treatment.ProxyHeaders, "|"), "-", "[-_.]") + ")"
}
