package conflict

import (
	"fmt"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/internal/model/lazyregexp"
	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/internal/model/treatment"
	"github.com/doproxy/doproxy/inventory"
)

// placeholder matches the variables of nginx, Caddy and HAProxy that people copy into headers, redirects and bodies.
var placeholder = lazyregexp.New(`\$\{?(remote_|proxy_|http_|server_|request_|upstream_|ssl_|connection_upgrade|time_|` +
	`(scheme|host|hostname|uri|args|is_args|msec)\b)\w*\}?|` +
	`\{(http\.|remote|client_ip|scheme|host|port|uri|path|query)[\w.-]*\}|%\[[^]]+\]|^%c[ip]$`)

// nginxVariable finds what may be a placeholder in a body. The other forms are usual in scripts and templates.
var nginxVariable = lazyregexp.New(`\$(remote|server|http|request)_\w+|\$(host|hostname|scheme|uri)\b`)

const (
	sentAutomatically = "remove it, because doproxy sends that header automatically"
	noSuchValue       = "doproxy has no key for it, so write a fixed value, or let the application do without it"
)

// fixesByHeader say what replaces a header, whichever variable it is set to.
var fixesByHeader = map[string]string{
	"host": sentAutomatically, "x-forwarded-for": sentAutomatically, "x-forwarded-proto": sentAutomatically,
	"upgrade": sentAutomatically, "connection": sentAutomatically,
	"access-control-allow-origin": "use cors in backend.rules",
}

// fixesByVariable say what to use for a placeholder that contains one of some words. The first that fits counts. A fix without a space
// is a value of request_headers_from.
var fixesByVariable = []struct {
	words []string
	fix   string
}{
	{[]string{"request_id", "uuid", "unique-id"}, "name the header in backend.request_id instead"},
	{[]string{"origin"}, "use cors in backend.rules"},
	{[]string{"remote_user", "remote_port", "remote.port", "upstream_", "ssl_client"}, noSuchValue},
	{[]string{"server_port", "dst_port", "{port", ".port"}, "port"},
	{[]string{"remote", "client_ip", "forwarded_for", "src", "%ci"}, "client_ip"},
	{[]string{"scheme", "proto", "ssl_fc"}, "scheme"},
	{[]string{"host", "server_name"}, "host"},
}

// checkPlaceholders finds another proxy's variables, which would be sent as they are written.
func (f *finder) checkPlaceholders(p *inventory.Pool) {
	checkAll := func(field string, headers map[string]string) {
		for name, value := range lists.ByKey(headers) {
			f.checkPlaceholder(p, field+"."+name, value, func(found string) string { return headerFix(field, name, found) })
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
		if r.Respond != nil {
			f.checkPlaceholder(p, at+"respond.body", nginxVariable.FindString(r.Respond.Body), bodyFix)
		}
	}
	for i, r := range p.Backend.Redirects {
		f.checkPlaceholder(p, fmt.Sprintf("backend.redirects[%d].to", i), r.To, redirectFix)
	}
}

func (f *finder) checkPlaceholder(p *inventory.Pool, field, value string, fix func(found string) string) {
	if found := placeholder.FindString(value); found != "" {
		f.warnf(p.Name, field, found, "is sent as it is written, because values have no variables: %s", fix(found))
	}
}

// headerFix says what replaces a placeholder in a header of one of the lists.
func headerFix(list, name, found string) string {
	if fix := fixesByHeader[strings.ToLower(name)]; fix != "" {
		return fix
	}
	for _, r := range fixesByVariable {
		switch {
		case !containsAny(found, r.words...):
		case strings.Contains(r.fix, " "):
			return r.fix
		case strings.HasSuffix(list, "request_headers"):
			return fmt.Sprintf("write `%s: %s` in backend.request_headers_from instead", name, r.fix)
		}
	}
	return noSuchValue
}

func bodyFix(string) string { return "let the application serve this path" }

func redirectFix(found string) string {
	if containsAny(found, "uri", "path", "args", "query") {
		return "set keep_path instead"
	}
	return "write the value itself, or only a path, which keeps the scheme and the host"
}

func containsAny(text string, words ...string) bool {
	return slices.ContainsFunc(words, func(word string) bool { return strings.Contains(text, word) })
}

// checkHeaderReserve finds a pool whose headers enlarge the buffers of all pools so much that a tenth fewer connections fit.
func (f *finder) checkHeaderReserve(p *inventory.Pool) {
	own := treatment.RulesOf(p.Name, &p.Backend)
	reserve := treatment.HeaderReserve(&p.Backend, &p.Backend, own)
	for _, t := range p.Backend.Split {
		if target := f.st.Pools.Get(t.Pool); target != nil {
			rules := slices.Concat(own, treatment.RulesOf(target.Name, &target.Backend))
			reserve = max(reserve, treatment.HeaderReserve(&p.Backend, &target.Backend, rules))
		}
	}

	maxHeader := max(f.ingress.MaxHeaderKiB<<10, treatment.DefaultMaxHeader)
	remaining := 100 * treatment.ConnectionKiB(maxHeader+treatment.DefaultReserve) / treatment.ConnectionKiB(maxHeader+reserve)
	if remaining > 90 {
		return
	}
	field := "backend.response_headers"
	switch {
	case len(own) > 0:
		field = "backend.rules"
	case len(p.Backend.ResponseHeaders) == 0:
		field = "backend.request_headers"
	}
	f.warnf(p.Name, field, fmt.Sprintf("%d KiB of headers", reserve>>10), "can be added to one request or response, which enlarges the "+
		"buffers of every pool, and lowers each load balancer's connection limit by %d%%: let the application send long headers", 100-remaining)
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
