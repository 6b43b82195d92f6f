package conflict

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/inventory"
)

// placeholder matches the variables of nginx, Caddy and HAProxy that people copy into headers and redirects.
var placeholder = regexp.MustCompile(`\$\{?(remote_|proxy_|http_|server_|request_|scheme\b|host\b|uri\b|args\b|is_args\b)\w*\}?|` +
	`\{(http\.|remote|client_ip|scheme|host|port|uri|path|query)[\w.-]*\}|%\[[^]]+\]|^%c[ip]$`)

// replacements says what to use for a placeholder that contains one of some words. The first that fits counts.
var replacements = []struct {
	words []string
	fix   string
}{
	{[]string{"forwarded_for", "upgrade", "http_host"}, "remove it, because doproxy sends that automatically"},
	{[]string{"uri", "path", "args", "query"}, "in a redirect, set keep_path instead"},
	{[]string{"server_port", "dst_port", "{port", ".port"}, "use port in backend.request_headers_from"},
	{[]string{"remote", "client_ip", "src", "%ci"}, "use client_ip in backend.request_headers_from"},
	{[]string{"scheme", "proto", "ssl_fc"}, "use scheme in backend.request_headers_from"},
	{[]string{"host", "server_name"}, "use host in backend.request_headers_from"},
}

// checkPlaceholders finds another proxy's variables, which would be sent as they are written.
func (f *finder) checkPlaceholders(p *inventory.Pool) {
	checkAll := func(field string, headers map[string]string) {
		for name, value := range lists.ByKey(headers) {
			f.checkPlaceholder(p, field+"."+name, value)
		}
	}
	checkAll("backend.request_headers", p.Backend.RequestHeaders)
	checkAll("backend.response_headers", p.Backend.ResponseHeaders)
	for i := range p.Backend.Rules {
		r, at := &p.Backend.Rules[i], fmt.Sprintf("backend.rules[%d].", i)
		checkAll(at+"request_headers", r.RequestHeaders)
		checkAll(at+"response_headers", r.ResponseHeaders)
		checkAll(at+"add_response_headers", r.AddResponseHeaders)
		checkAll(at+"default_response_headers", r.DefaultResponseHeaders)
	}
	for i, r := range p.Backend.Redirects {
		f.checkPlaceholder(p, fmt.Sprintf("backend.redirects[%d].to", i), r.To)
	}
}

func (f *finder) checkPlaceholder(p *inventory.Pool, field, value string) {
	found := placeholder.FindString(value)
	if found == "" {
		return
	}
	fix := "write the value itself"
	for _, r := range slices.Backward(replacements) {
		if slices.ContainsFunc(r.words, func(word string) bool { return strings.Contains(found, word) }) {
			fix = r.fix
		}
	}
	f.warnf(p.Name, field, found, "is sent as it is written, because values have no variables: %s", fix)
}

// checkClientTimeouts finds nodes whose HAProxy has one client timeout for all requests.
func (f *finder) checkClientTimeouts(p *inventory.Pool) {
	i := slices.IndexFunc(p.Backend.Rules, func(r inventory.Rule) bool { return r.ClientTimeout > 0 })
	for _, n := range f.st.SortedNodes() {
		if i >= 0 && strings.HasPrefix(n.HAProxyVersion, "2.") {
			f.warnf(p.Name, fmt.Sprintf("backend.rules[%d].client_timeout", i), "the timeout", "has no effect on %s, because it needs "+
				"HAProxy 3.0: set haproxy.timeouts.client in the configuration of each node that has an earlier version", n.Name)
			return
		}
	}
}
