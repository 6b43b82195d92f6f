package manifest

import (
	"cmp"
	"strings"

	"github.com/doproxy/doproxy/internal/model/lazyregexp"
	"github.com/doproxy/doproxy/inventory"
)

// HealthCheck is the request with which another tool checks the application.
type HealthCheck struct {
	Path string // empty if a pool cannot use the check
	// Port is zero for the application's port. Setting names the check if it has a port of its own.
	Port    uint16
	Setting string
}

const (
	localAddress = `(?:localhost|127\.0\.0\.1|0\.0\.0\.0)(?::(\d+))?`
	urlEnd       = `\s"'|;)>\\` + "`"
)

var (
	localURL = lazyregexp.New(localAddress + `(/[^` + urlEnd + `]*)`)
	// localOrigin matches a URL without a path. Only its scheme tells it from the host of another protocol.
	localOrigin = lazyregexp.New(`(http://` + localAddress + `)($|[` + urlEnd + `])`)
)

// ParseHealthCommand returns the port and the path of the local URL that a command requests, or zeros if a pool cannot use it.
func ParseHealthCommand(line string) (port uint16, path string) {
	m := localURL.FindStringSubmatch(localOrigin.ReplaceAllString(line, "${1}/${3}"))
	if m == nil || hasSecret(line) {
		return 0, ""
	}
	if strings.Contains(m[2], "$") || inventory.Checks["url_path"](m[2]) != "" {
		return 0, ""
	}
	if port = ParsePort(cmp.Or(m[1], "80")); port == 0 {
		return 0, ""
	}
	return port, m[2]
}

// AddHealthCheck notes a health check that was not converted.
func (all *Notes) AddHealthCheck(setting string) { all.Add(fixHealth, setting) }
