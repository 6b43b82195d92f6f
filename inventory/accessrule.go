package inventory

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/inventory/secret"
)

// AccessRule restricts who may send requests for a path. A request must meet every requirement of every rule that matches it.
type AccessRule struct {
	Path string `json:"path,omitempty" none:"any" check:"path"`
	// Allow and Deny list networks, addresses and Cloudflare.
	Allow []string `json:"allow,omitempty" none:"any" check:"access_source" most:"1000"`
	Deny  []string `json:"deny,omitempty" none:"none" check:"access_source" most:"1000"`
	// BasicAuth has password hashes by user name.
	BasicAuth map[string]string `json:"basic_auth,omitempty" none:"none" check:"basic_auth"`
	// ClientCertificates are the accepted common names of certificates from Ingress.ClientCA. "*" accepts any name.
	ClientCertificates []string `json:"client_certificates,omitempty" none:"none" check:"common_name"`
}

// Violations implements schema.Checker.
func (r *AccessRule) Violations() []Violation {
	var all violations
	all.check(len(r.Allow)+len(r.Deny)+len(r.BasicAuth)+len(r.ClientCertificates) > 0, "allow", "",
		"is empty, so the rule restricts nothing: set allow, deny, basic_auth or client_certificates")
	all.check(!strings.Contains(CanonicalPath(r.Path), ";"), "path", r.Path, "has ;parameters, which access rules ignore: remove them")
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

var (
	basicUserPattern  = regexp.MustCompile(`^[\w.@+-]{1,64}$`)
	commonNamePattern = regexp.MustCompile(`^[ -~]{1,64}$`)
	// HAProxy hashes the password of every request and blocks a thread meanwhile, so the cost is limited.
	passwordHashPattern = regexp.MustCompile(`^\$2[aby]\$0[4-6]\$[./A-Za-z0-9]{53}$`)
)

func checkBasicAuth(entry string) string {
	user, hash, _ := strings.Cut(entry, "=")
	if !basicUserPattern.MatchString(user) {
		return "must have a user name of 1 to 64 letters, digits and ._@+-"
	}
	return unless(passwordHashPattern.MatchString(hash) || secret.IsHash(hash),
		"must be a bcrypt hash with a cost of 4 to 6: create one with `doproxy hash-password`")
}

func checkClientCA(text string) string {
	return errorText(CheckCA(text))
}

// withPasswordHashes returns a copy of the rules with every password hash replaced.
func withPasswordHashes(rules []AccessRule, replace func(field, text string) string) []AccessRule {
	rules = slices.Clone(rules)
	for i := range rules {
		rules[i].BasicAuth = maps.Clone(rules[i].BasicAuth)
		for user, hash := range rules[i].BasicAuth {
			rules[i].BasicAuth[user] = replace(fmt.Sprintf("backend.access[%d].basic_auth.%s", i, user), hash)
		}
	}
	return rules
}
