package inventory

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/internal/model/lazyregexp"
	"github.com/doproxy/doproxy/inventory/secret"
)

// AccessRule restricts who may send requests for a path. A request must pass every rule that matches it.
type AccessRule struct {
	Path string `json:"path,omitempty" none:"any" check:"path"`
	// Allow and Deny list networks, addresses and Cloudflare.
	Allow []string `json:"allow,omitempty" none:"any" check:"access_source" most:"1000"`
	Deny  []string `json:"deny,omitempty" none:"none" check:"access_source" most:"1000"`
	// BasicAuth has password hashes by user name.
	BasicAuth map[string]string `json:"basic_auth,omitempty" none:"none" check:"basic_auth"`
	// ClientCertificates are the accepted common names of certificates from Ingress.ClientCA. "*" accepts any name.
	ClientCertificates []string `json:"client_certificates,omitempty" none:"none" check:"common_name"`

	// fb10ad2e ignores and drops the fields below. Each only relaxes the rule, so that cannot open a site.

	// Except lists paths to which the rule does not apply.
	Except []string `json:"except,omitempty" none:"none" check:"path"`
	// Satisfy is SatisfyAny if one of Allow, BasicAuth and ClientCertificates is enough.
	Satisfy string `json:"satisfy,omitempty" oneof:"all any"`
	// AllowPreflight lets CORS preflights pass without a password or a certificate.
	AllowPreflight bool `json:"allow_preflight,omitempty"`

	// unsupported is the stored form of a rule that this version does not understand.
	unsupported string
}

// SatisfyAny is the value of AccessRule.Satisfy that makes a rule's requirements alternatives.
const SatisfyAny = "any"

// HasCredentials reports whether the rule asks for a password or a client certificate.
func (r *AccessRule) HasCredentials() bool { return len(r.BasicAuth)+len(r.ClientCertificates) > 0 }

// Violations implements schema.Checker.
func (r *AccessRule) Violations() []Violation {
	var all violations
	all.check(len(r.Allow)+len(r.Deny)+len(r.BasicAuth)+len(r.ClientCertificates) > 0, "allow", "",
		"is empty, so the rule restricts nothing: set allow, deny, basic_auth or client_certificates")
	all.check(!strings.Contains(CanonicalPath(r.Path), ";"), "path", r.Path, "has ;parameters, which access rules ignore: remove them")
	for i, path := range r.Except {
		all.check(!HasPathPrefix(CanonicalPath(r.Path), path), fmt.Sprintf("except[%d]", i), path,
			"exempts everything that the rule covers: use a longer path, or remove the rule")
	}
	alternatives := min(len(r.Allow), 1) + min(len(r.BasicAuth), 1) + min(len(r.ClientCertificates), 1)
	all.check(r.Satisfy != SatisfyAny || alternatives > 1, "satisfy", r.Satisfy,
		"needs alternatives: set at least two of allow, basic_auth and client_certificates in this rule")
	all.check(!r.AllowPreflight || r.HasCredentials(), "allow_preflight", true,
		"only applies to basic_auth and client_certificates: set it in the rule that has them")
	return all
}

// Cloudflare stands for CloudflareNetworks in a list of networks.
const Cloudflare = "cloudflare"

// CloudflareNetworks returns the ranges of Cloudflare's proxies. Cloudflare publishes changes at https://www.cloudflare.com/ips/.
func CloudflareNetworks() []string {
	return strings.Fields(`103.21.244.0/22 103.22.200.0/22 103.31.4.0/22 104.16.0.0/13 104.24.0.0/14 108.162.192.0/18 131.0.72.0/22
		141.101.64.0/18 162.158.0.0/15 172.64.0.0/13 173.245.48.0/20 188.114.96.0/20 190.93.240.0/20 197.234.240.0/22 198.41.128.0/17
		2400:cb00::/32 2405:8100::/32 2405:b500::/32 2606:4700::/32 2803:f800::/32 2a06:98c0::/29 2c0f:f248::/32`)
}

// Expand implements schema.Expander.
func (*Network) Expand(text string) []string {
	if text == Cloudflare {
		return CloudflareNetworks()
	}
	return nil
}

func checkAccessSource(text string) string {
	var n Network
	return unless(text == Cloudflare || n.UnmarshalText([]byte(text)) == nil && !n.Addr().Is4In6(),
		"must be a network or an address, such as 198.51.100.0/24 or 2001:db8::7, or cloudflare")
}

// shaCryptSalt allows up to the default of 5000 rounds, which take about as long as bcrypt with a cost of 6.
const shaCryptSalt = `\$(rounds=([1-4]\d{3}|5000)\$)?[./A-Za-z0-9]{1,16}\$`

var (
	basicUserPattern  = lazyregexp.New(`^[\w.@+-]{1,64}$`)
	commonNamePattern = lazyregexp.New(`^[ -~]{1,64}$`)
	// HAProxy hashes the password of every request and blocks a thread meanwhile, so the cost is limited.
	passwordHashPattern = lazyregexp.New(`^\$2[aby]\$0[4-6]\$[./A-Za-z0-9]{53}$`)
	shaCryptPattern     = lazyregexp.New(`^\$(5` + shaCryptSalt + `[./A-Za-z0-9]{43}|6` + shaCryptSalt + `[./A-Za-z0-9]{86})$`)
)

func checkBasicAuth(entry string) string {
	user, hash, _ := strings.Cut(entry, "=")
	if !basicUserPattern.MatchString(user) {
		return "must have a user name of 1 to 64 letters, digits and ._@+-"
	}
	return unless(passwordHashPattern.MatchString(hash) || shaCryptPattern.MatchString(hash) || secret.IsHash(hash),
		"must be a bcrypt hash with a cost of 4 to 6, or SHA-crypt with at most 5000 rounds: create one with `doproxy hash-password` "+
			"or `htpasswd -B`")
}

func checkClientCA(text string) string {
	return errorText(CheckCA(text))
}

// withPasswordHashes returns a copy of the rules with every password hash replaced.
func withPasswordHashes(rules []AccessRule, replace func(field, text string) string) []AccessRule {
	rules = slices.Clone(rules)
	for i := range rules {
		if rules[i].IsUnsupported() { // any part of it may be a secret
			rules[i].unsupported = replace(fmt.Sprintf("backend.access[%d]", i), rules[i].unsupported)
		}
		rules[i].BasicAuth = maps.Clone(rules[i].BasicAuth)
		for user, hash := range rules[i].BasicAuth {
			rules[i].BasicAuth[user] = replace(fmt.Sprintf("backend.access[%d].basic_auth.%s", i, user), hash)
		}
	}
	return rules
}
