package config

import (
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/internal/model/treatment"
	"github.com/doproxy/doproxy/inventory"
)

// HeaderRules returns RequestHeaderRules and ResponseHeaderRules together.
func (b Backend) HeaderRules() (rules []string) { return backendView{Backend: b}.HeaderRules() }

// RequestHeaderRules returns the lines that set and remove request headers, and those for the timeouts of rules.
func (b Backend) RequestHeaderRules() []string { return backendView{Backend: b}.RequestHeaderRules() }

// HeaderRules is that of Backend, with what depends on the rest of the configuration.
func (b backendView) HeaderRules() []string {
	return append(b.RequestHeaderRules(), b.ResponseHeaderRules()...)
}

// headerSources has the sample for each of inventory.HeaderSources. The frontend has already applied the trusted proxies.
var headerSources = map[string]string{
	"client_ip": "src", "scheme": "req.hdr(X-Forwarded-Proto,1),lower", "host": "req.fhdr(host),host_only,lower", "port": "var(txn.port)",
}

// RequestHeaderRules is like HeaderRules.
func (b backendView) RequestHeaderRules() []string {
	var l ruleList
	if b.sendsClientPort() || slices.ContainsFunc(b.owners, (*Backend).sendsClientPort) {
		l.addClientPort(b.trustedProxies)
	}
	for _, owner := range b.owners {
		for _, rule := range owner.poolHeaderRules() {
			l.addf("%s if %s", rule, owner.owns())
		}
	}
	return slices.Concat(l, b.poolHeaderRules(), b.ruleLines())
}

func (b *Backend) sendsClientPort() bool {
	return slices.Contains(slices.Collect(maps.Values(b.Options.RequestHeadersFrom)), "port")
}

// poolHeaderRules returns the lines for backend.request_headers_from and backend.request_headers.
func (b *Backend) poolHeaderRules() []string {
	var l ruleList
	for name, source := range lists.ByKey(b.Options.RequestHeadersFrom) {
		l.addf("http-request set-header %s %%[%s]", name, headerSources[source])
	}
	return append(l, headerRules("http-request", b.RequestHeaders)...)
}

// ruleLines returns the backend's lines for the rules of the pools that split their traffic to it, and then for its own.
func (b *backendView) ruleLines() (lines []string) {
	for _, owner := range b.owners {
		lines = append(lines, owner.backendRules()...)
	}
	return append(lines, b.backendRules()...)
}

// addClientPort finds the port to which the client has connected. Behind a trusted proxy, that is the one that the proxy names, or else
// the one in the Host header, or else the default of the scheme.
func (l *ruleList) addClientPort(trusted []netip.Prefix) {
	l.addf("http-request set-var(txn.port) dst_port")
	if len(trusted) == 0 {
		return
	}

	for _, line := range networkLines(trusted) {
		l.addf("acl is_proxied var(sess.peer) -m ip %s", line)
	}
	l.addf("http-request set-var(txn.port) int(80) if is_proxied")
	l.addf("http-request set-var(txn.port) int(443) if is_proxied { req.hdr(X-Forwarded-Proto,1) -i -m str https wss }")
	l.addf("http-request set-var(txn.port) req.fhdr(host),field(-1,:) if is_proxied { req.fhdr(host) -m reg ':[0-9]{1,5}$' }")
	l.addf("http-request set-var(txn.port) req.hdr_val(X-Forwarded-Port,1) if is_proxied { req.hdr_val(X-Forwarded-Port,1) 1:65535 }")
}

// ResponseHeaderRules returns the lines that set and remove response headers. They belong in the frontend, because redirects and
// rate-limited requests never reach the backend.
func (b Backend) ResponseHeaderRules() []string {
	return headerRules("http-after-response", b.ResponseHeaders)
}

func headerRules(ruleset string, headers map[string]string) (rules []string) {
	for name, value := range lists.ByKey(headers) {
		switch {
		case value == "":
			rules = append(rules, ruleset+" del-header "+name)
		case strings.EqualFold(name, "Set-Cookie"): // the application's cookies stay
			rules = append(rules, ruleset+" add-header "+name+" "+quoteFormat(value))
		default:
			rules = append(rules, ruleset+" set-header "+name+" "+quoteFormat(value))
		}
	}
	return rules
}

// quoteFormat writes a text as one word that HAProxy takes for a log-format string with nothing to replace in it.
func quoteFormat(text string) string {
	return "'" + strings.NewReplacer("%", "%%", "'", `'\''`).Replace(text) + "'"
}

// defaultMaxHeader is the Config.MaxHeader of HAProxy's own buffers.
const defaultMaxHeader = treatment.DefaultMaxHeader

// headerReserve returns how much of each buffer HAProxy keeps free for changes of headers.
func (v *view) headerReserve() int {
	reserve := treatment.DefaultReserve
	for i := range v.Backends {
		target := &v.Backends[i]
		own := target.withHeaders()
		reserve = max(reserve, treatment.HeaderReserve(own, own, target.rules()))
		for _, owner := range target.owners {
			reserve = max(reserve, treatment.HeaderReserve(owner.withHeaders(), own, append(owner.rules(), target.rules()...)))
		}
	}
	return reserve
}

// withHeaders returns Options with the headers that have fields of their own.
func (b *Backend) withHeaders() *inventory.Backend {
	options := b.Options
	options.RequestHeaders, options.ResponseHeaders = b.RequestHeaders, b.ResponseHeaders
	return &options
}

// shortHeader is the size of a short header. A message may have as many headers as fit at that size.
const shortHeader = 32
