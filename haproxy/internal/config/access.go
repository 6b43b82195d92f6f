package config

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/inventory"
)

// addAccessPath sets the path that access rules match: without ;parameters, even if routing keeps them, and with a final slash. It is
// unset for a path that cannot be resolved, to which every rule then applies.
func (l *ruleList) addAccessPath() {
	*l = append(*l,
		`http-request set-var(txn.access_path) 'var(txn.path),concat(/),regsub("[;#][^/]*",,g),regsub("/[.]?(?=/)",,g)'`,
		`http-request unset-var(txn.access_path) if { var(txn.access_path) -m sub /../ }`,
		`http-request set-var(txn.unresolved) bool(true) unless { var(txn.access_path) -m found }`,
		// The agent's route checks are not exempt. They only learn which pool denied them.
		`http-after-response set-header `+RouteHeader+` %[var(txn.pool)] if { var(txn.asked) -m found } { status 401 403 }`)
}

// accessName names the ACLs and the user list of an access rule.
func (b *Backend) accessName(i int) string { return fmt.Sprintf("access_%s_%d", b.Name, i) }

// accessScope is the condition that an access rule applies.
func (b *Backend) accessScope(i int) string {
	if pathPrefix(b.Options.Access[i].Path) == "" {
		return b.handles()
	}
	return b.handles() + " " + b.accessName(i) + "_path"
}

// addClientChecks checks addresses and certificates. Paths ignore case, as some applications do.
func (l *ruleList) addClientChecks(b *Backend) {
	for i := range b.Options.Access {
		r, name, deny := &b.Options.Access[i], b.accessName(i), respond(403, "Access denied.")+" if "+b.accessScope(i)
		if prefix := pathPrefix(r.Path); prefix != "" {
			l.addf("acl %s_path var(txn.access_path) -i -m beg %s", name, quoteWord(prefix+"/"))
			l.addf("acl %s_path var(txn.rewritten) -i -m beg %s", name, quoteWord(prefix+"/"))
			l.addf("acl %s_path var(txn.unresolved) -m found", name)
		}
		l.addSourceChecks(r, name, deny, "var(sess.peer) -m ip")
		if len(r.ClientCertificates) == 0 {
			continue
		}
		l.addf("%s !{ ssl_c_used }", deny)
		l.addf("%s !{ ssl_c_verify 0 }", deny)
		if !slices.Contains(r.ClientCertificates, "*") {
			for _, commonName := range r.ClientCertificates {
				l.addf("acl %s_subject ssl_c_s_dn(CN) -m str -- %s", name, quoteWord(commonName))
			}
			l.addf("%s !%s_subject", deny, name)
		}
	}
}

// addSourceChecks applies allow and deny. Cloudflare is matched against the connection's peer, because src is the client behind it.
func (l *ruleList) addSourceChecks(r *inventory.AccessRule, name, deny, peer string) {
	add := func(acl, negation string, sources []string) {
		for _, source := range sources {
			var network inventory.Network
			if source == inventory.Cloudflare {
				l.addf("acl %s %s %s", acl, peer, strings.Join(inventory.CloudflareNetworks(), " "))
			} else if network.UnmarshalText([]byte(source)) == nil {
				l.addf("acl %s src %s", acl, network)
			}
		}
		if len(sources) > 0 {
			l.addf("%s %s%s", deny, negation, acl)
		}
	}
	add(name+"_deny", "", r.Deny)
	add(name+"_allow", "!", r.Allow)
}

func (l *ruleList) addBasicAuth(b *Backend) {
	for i := range b.Options.Access {
		if len(b.Options.Access[i].BasicAuth) > 0 {
			l.addf("http-request auth realm Restricted if %s !{ http_auth(%s) }", b.accessScope(i), b.accessName(i))
		}
	}
}

// TCPAccessRules returns the access rules for the frontend of a TCP pool.
func (b backendView) TCPAccessRules() []string {
	var l ruleList
	for i := range b.Options.Access {
		l.addSourceChecks(&b.Options.Access[i], b.accessName(i), "tcp-request session reject if", "src")
	}
	return l
}

// UserLists returns the lines of the userlist sections for basic auth.
func (b backendView) UserLists() []string {
	var l ruleList
	for i := range b.Options.Access {
		users := b.Options.Access[i].BasicAuth
		if len(users) > 0 {
			l.addf("userlist %s", b.accessName(i))
		}
		for _, user := range slices.Sorted(maps.Keys(users)) {
			l.addf("    user %s password %s", user, quoteWord(users[user]))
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
