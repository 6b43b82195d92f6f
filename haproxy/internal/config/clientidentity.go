package config

import (
	"net/netip"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/internal/model/treatment"
	"github.com/doproxy/doproxy/inventory"
)

// clientNameHeader tells the application the common name of a verified client certificate.
const clientNameHeader = "x-ssl-client-cn"

// certificateHeaders are the beginnings of the header names with which other proxies describe a client certificate.
var certificateHeaders = slices.Concat(treatment.CertificateHeaders, []string{"x-forwarded-client-cert"})

// addClientIdentity reads the client's certificate for a pool's rules and its application. That covers all of the pool's paths, so the
// application can trust the header on public ones too.
func (l *ruleList) addClientIdentity(p *party, trusted []netip.Prefix) {
	if !slices.ContainsFunc(p.Options.Access, func(r inventory.AccessRule) bool { return len(r.ClientCertificates) > 0 }) {
		return
	}
	untrusted := p.on
	for _, line := range networkLines(trusted) {
		l.addf("acl proxied_to_%s var(sess.peer) -m ip %s", p.id, line)
		untrusted = p.on + " !proxied_to_" + p.id
	}
	l.removeHeaders(untrusted, certificateHeaders...)
	l.removeHeaders(p.on, clientNameHeader)
	l.addf("http-request set-var(txn.certified) bool(true) if %s { ssl_c_used } { ssl_c_verify 0 }", p.on)
	// The last common name is the most specific: in Active Directory, everyone's first one is Users. Rules accept the first too.
	l.addf("http-request set-var(txn.first_name) ssl_c_s_dn(CN) if %s { var(txn.certified) -m found }", p.on)
	l.addf("http-request set-var(txn.client_name) ssl_c_s_dn(CN,-1) if %s { var(txn.certified) -m found }", p.on)
	// A name with control characters or outer spaces would reach the application as another one.
	l.addf(`http-request set-header %s %%[var(txn.client_name)] if %s { var(txn.client_name) -m reg '^(?! )[^\x00-\x1f\x7f]+(?<! )\z' }`,
		clientNameHeader, p.on)
}

// removeHeaders removes request headers by the beginnings of their names. CGI, WSGI and Rack do not distinguish underscores from
// hyphens, so that spelling is removed too, and a mixed one is rejected.
func (l *ruleList) removeHeaders(condition string, prefixes ...string) {
	for _, prefix := range prefixes {
		l.addf("http-request del-header %s -m beg if %s", prefix, condition)
		l.addf("http-request del-header %s -m beg if %s", strings.ReplaceAll(prefix, "-", "_"), condition)
	}
	l.addf("%s if %s { req.hdr_names -m reg '(^|,)(%s)' }", respond(400, "Clients may not send this header."), condition,
		strings.ReplaceAll(strings.Join(prefixes, "|"), "-", "[-_.]"))
}
