package manifest

import (
	"net"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/internal/model/lazyregexp"
)

// guardLabel matches the labels with which Traefik and Caddy can restrict access. Any middleware counts, because it may be defined in
// another file, and its name does not tell what it does.
var guardLabel = lazyregexp.New(`(?i)^(traefik|caddy)[^=]*\.(middlewares|auth|(basic|forward)_?auth|whitelist|remote_ip|client_ip)\b`)

// keepProtected closes the main pool if these labels may restrict access to it, since labels are not converted.
func (r *reader) keepProtected(labels *node) {
	for _, label := range labels.members() {
		if guardLabel.MatchString(label.key) || guardLabel.MatchString(label.peek()) {
			r.closePool(labels)
			return
		}
	}
}

// keepKamalProxyProtected closes the main pool if Kamal's proxy may restrict access to everything behind it.
func (r *reader) keepKamalProxyProtected(root *node) {
	for _, arg := range root.at("traefik", "args").members() {
		if strings.Contains(strings.ToLower(arg.key), ".http.middlewares") { // those of an entry point apply to all its routers
			r.closePool(arg)
		}
	}
	for _, publish := range []*node{root.at("traefik", "publish"), root.at("proxy", "run", "publish")} {
		if publish.peek() == "false" {
			r.closePool(publish)
		}
	}

	port := root.at("traefik", "host_port")
	if host, _, err := net.SplitHostPort(port.peek()); err == nil && !isAnyAddress(host) {
		r.closePool(port)
	}
	bound := root.at("proxy", "run", "bind_ips")
	if !bound.isEmpty() && !slices.ContainsFunc(bound.list(), func(ip *node) bool { return isAnyAddress(ip.peek()) }) {
		r.closePool(bound)
	}
}

func isAnyAddress(host string) bool { return slices.Contains([]string{"", "0.0.0.0", "::"}, host) }

// closePool denies outside clients access to the main pool, and names the setting that is the reason.
func (r *reader) closePool(setting *node) {
	r.IsPrivate = true
	r.warn(setting, "may restrict access, so the pool is closed to the internet: "+
		"replace backend.access in the pool file with your own rules, or remove it to make the site public")
}
