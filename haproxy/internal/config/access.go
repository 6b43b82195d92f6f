package config

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/internal/model/treatment"
	"github.com/doproxy/doproxy/inventory"
)

// addAccessPath sets the path that access rules match: without ;parameters, even if routing keeps them, and with a final slash. It is
// unset for a path that cannot be resolved, to which every rule then applies.
func (l *ruleList) addAccessPath(owner *party) {
	l.addf(`http-request set-var(txn.access_path) 'var(txn.path),concat(/),regsub("[;#][^/]*",,g),regsub("/[.]?(?=/)",,g)' if %s`, owner.on)
	l.addf("http-request unset-var(txn.access_path) if %s { var(txn.access_path) -m sub /../ }", owner.on)
	l.addf("http-request set-var(txn.unresolved) bool(true) if %s !{ var(txn.access_path) -m found }", owner.on)
	// The agent's route checks are not exempt. They only learn which pool denied them.
	l.addf("http-after-response set-header %s %%[var(txn.pool)] if %s { var(txn.asked) -m found } { status 401 403 }", RouteHeader, owner.on)
}

// userListName names the user list of an access rule, and its ACLs in a TCP frontend.
func (b *Backend) userListName(i int) string { return fmt.Sprintf("access_%s_%d", b.Name, i) }

// accessName names the ACLs of an access rule.
func (p *party) accessName(i int) string { return fmt.Sprintf("access_%s_%d", p.id, i) }

// accessScope is the condition that an access rule applies.
func (p *party) accessScope(i int) string {
	scope := p.on
	if treatment.Prefix(p.Options.Access[i].Path) != "" {
		scope += " " + p.accessName(i) + "_path"
	}
	if len(p.Options.Access[i].Except) > 0 {
		scope += " !" + p.accessName(i) + "_except"
	}
	return scope
}

// needsCredentials is the condition that an access rule applies, and that nothing else replaces its password or certificate.
func (p *party) needsCredentials(i int) string {
	r, condition := &p.Options.Access[i], p.accessScope(i)
	if r.AllowPreflight {
		condition += " !" + isPreflight
	}
	if r.Satisfy == inventory.SatisfyAny && len(r.Allow) > 0 {
		condition += " !" + p.accessName(i) + "_allow"
	}
	if r.Satisfy == inventory.SatisfyAny && len(r.ClientCertificates) > 0 {
		condition += " !" + p.accessName(i) + "_subject"
	}
	return condition
}

// addScope declares the ACLs of accessScope. A rule's path ignores case, as some applications do.
func (l *ruleList) addScope(p *party, i int) {
	r, name := &p.Options.Access[i], p.accessName(i)
	if treatment.Prefix(r.Path) != "" {
		l.addProtectedPath(name+"_path", "beg", r.Path)
	}
	if len(r.Except) > 0 {
		l.addf("http-request set-var(txn.sent_path) path,concat(/) if %s !{ path -m reg %s }", p.on, quoteWord(treatment.Traversal))
	}
	for _, prefix := range treatment.ExemptPrefixes(r) {
		l.addf("acl %s_except var(txn.sent_path) -m beg %s", name, quoteWord(prefix))
	}
}

// addProtectedPath declares an ACL for every spelling of a path. Its method is "beg" for a prefix, or "str".
func (l *ruleList) addProtectedPath(acl, method, path string) {
	for _, variable := range []string{"txn.access_path", "txn.rewritten"} {
		l.addf("acl %s var(%s) -i -m %s %s", acl, variable, method, quoteWord(treatment.Prefix(path)+"/"))
	}
	l.addf("acl %s var(txn.unresolved) -m found", acl)
}

// addClientChecks checks addresses and certificates.
func (l *ruleList) addClientChecks(p *party) {
	deny := respond(403, "Access denied.") + " if "
	for i := range p.Options.Access {
		r, name := &p.Options.Access[i], p.accessName(i)
		l.addScope(p, i)
		l.addSourceChecks(r, name, deny+p.accessScope(i), "var(sess.peer) -m ip")
		if r.AllowPreflight {
			l.addPreflight(p.accessScope(i))
		}
		for _, commonName := range r.ClientCertificates {
			if commonName == "*" {
				l.addf("acl %s_subject var(txn.certified) -m found", name)
			} else {
				l.addf("acl %s_subject var(txn.client_name) -m str -- %s", name, quoteWord(commonName))
				l.addf("acl %s_subject var(txn.first_name) -m str -- %s", name, quoteWord(commonName))
			}
		}
		switch {
		case len(r.ClientCertificates) == 0:
		case r.Satisfy != inventory.SatisfyAny:
			l.addf("%s%s !%s_subject", deny, p.needsCredentials(i), name)
		case len(r.BasicAuth) == 0: // otherwise the password decides
			l.addf("%s%s", deny, p.needsCredentials(i))
		}
	}
}

// addSourceChecks applies allow and deny. Cloudflare is matched against the connection's peer, because src is the client behind it.
func (l *ruleList) addSourceChecks(r *inventory.AccessRule, name, deny, peer string) {
	declare := func(acl string, sources []string) {
		var networks []netip.Prefix
		for _, source := range sources {
			var network inventory.Network
			if source == inventory.Cloudflare {
				l.addf("acl %s %s %s", acl, peer, strings.Join(inventory.CloudflareNetworks(), " "))
			} else if network.UnmarshalText([]byte(source)) == nil {
				networks = append(networks, network.Prefix)
			}
		}
		l.addNetworks(acl, networks)
	}
	declare(name+"_deny", r.Deny)
	if len(r.Deny) > 0 {
		l.addf("%s %s_deny", deny, name)
	}
	declare(name+"_allow", r.Allow)
	if len(r.Allow) > 0 && r.Satisfy != inventory.SatisfyAny {
		l.addf("%s !%s_allow", deny, name)
	}
}

const isPreflight = "{ var(txn.preflight) -m found }"

// addPreflight recognizes CORS preflights. Anyone can send one, and an application that ignores the method responds with the protected
// page, so no body passes in either direction. HAProxy drops that of a 204.
func (l *ruleList) addPreflight(scope string) {
	candidate := scope + " METH_OPTIONS { req.hdr(origin) -m found } { req.hdr(access-control-request-method) -m found }" +
		" !{ req.hdr_names -m reg '(^|,)(upgrade(,|$)|transfer-encoding|x.(http.)?method)' }"
	l.addf("http-request wait-for-body time 1s at-least 1 if %s", candidate) // in HTTP/2, no header has to announce a body
	l.addf("http-request set-var(txn.preflight) bool(true) if %s { req.body_size eq 0 }", candidate)
	l.addf("http-response return status 403 if %s !{ status 200:299 }", isPreflight)
	l.addf("http-response set-status 204 if %s", isPreflight)
	l.addf("http-response del-header Content-Length if %s", isPreflight)
}

// maxSHACryptHeader fits the longest user name with a password of 128 bytes. Unlike bcrypt, SHA-crypt takes longer for long passwords.
const maxSHACryptHeader = 266

func (l *ruleList) addBasicAuth(p *party) {
	for i := range p.Options.Access {
		hashes, ask := slices.Collect(maps.Values(p.Options.Access[i].BasicAuth)), "http-request auth realm Restricted if "+p.needsCredentials(i)
		if slices.ContainsFunc(hashes, func(hash string) bool { return strings.HasPrefix(hash, "$5$") || strings.HasPrefix(hash, "$6$") }) {
			l.addf("%s { req.fhdr(authorization) -m len gt %d }", ask, maxSHACryptHeader)
		}
		if len(hashes) > 0 {
			l.addf("%s !{ http_auth(%s) }", ask, p.userListName(i))
		}
	}
}

// TCPAccessRules returns the access rules for the frontend of a TCP pool.
func (b backendView) TCPAccessRules() []string {
	var l ruleList
	for i := range b.Options.Access {
		l.addSourceChecks(&b.Options.Access[i], b.userListName(i), "tcp-request session reject if", "src")
	}
	return l
}

// UserLists returns the lines of the userlist sections for basic auth.
func (b backendView) UserLists() []string {
	var l ruleList
	for i := range b.Options.Access {
		users := b.Options.Access[i].BasicAuth
		if len(users) > 0 {
			l.addf("userlist %s", b.userListName(i))
		}
		for user, hash := range lists.ByKey(users) {
			l.addf("    user %s password %s", user, quoteWord(hash))
		}
	}
	return l
}

// withClientCA makes TLS binds request a certificate. Access rules require it per request, so the SNI cannot be used to avoid them.
func (c *Config) withClientCA(binds []Bind) []Bind {
	binds = slices.Clone(binds)
	for i := range binds {
		if c.ClientCA != "" && binds[i].Certificate != "" {
			binds[i].Certificate += " verify optional ca-file " + caFile(c.File, c.ClientCA)
		}
	}
	return binds
}
