package inventory

import (
	"cmp"
	"net/netip"
	"net/url"
	slashpath "path"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/internal/model/idn"
)

// CanonicalHost returns a host as clients send it and as it is compared: in lower-case ASCII, without the dot that may end a whole name.
func CanonicalHost(host string) string {
	return idn.ToASCII(strings.TrimSuffix(strings.ToLower(host), "."))
}

// CanonicalPath returns one of Backend.Paths as it is compared: with no slash at its end, unless it is "/", which is all paths.
// Like the path of a request, it is percent-decoded and has no dot segments.
func CanonicalPath(path string) string {
	if path == "" {
		return ""
	}
	return slashpath.Clean(decodePath(PathWithoutStar(path)))
}

// ExactPath is CanonicalPath for an exact match, in which a final slash counts.
func ExactPath(path string) string {
	canonical := CanonicalPath(path)
	if canonical != "/" && strings.HasSuffix(path, "/") {
		return canonical + "/"
	}
	return canonical
}

// decodePath decodes the percent-encoding of a path, if that is valid.
func decodePath(path string) string {
	if decoded, err := url.PathUnescape(path); err == nil {
		return decoded
	}
	return path
}

// PathWithoutStar returns a path without the /* or /** at its end, with which others write what each path means here: it stands for
// itself and all below it.
func PathWithoutStar(path string) string {
	for _, star := range []string{"/**", "/*"} {
		if base, hasStar := strings.CutSuffix(path, star); hasStar {
			return cmp.Or(base, "/")
		}
	}
	return path
}

// normalizeRoutes gives hosts and paths the form in which clients send them, each once.
func (b *Backend) normalizeRoutes() {
	if slices.Equal(b.Hosts, []string{"*"}) {
		b.Hosts = nil
	}
	b.Hosts, b.Paths = each(b.Hosts, CanonicalHost), each(b.Paths, PathWithoutStar)
	b.RedirectHosts = each(b.RedirectHosts, CanonicalHost)
	b.Routes = slices.Clone(b.Routes)
	for i := range b.Routes {
		r := &b.Routes[i]
		if r.Host = CanonicalHost(r.Host); !r.Exact {
			r.Path = PathWithoutStar(r.Path)
		}
	}
	b.Redirects = slices.Clone(b.Redirects)
	for i := range b.Redirects {
		b.Redirects[i].Host = CanonicalHost(b.Redirects[i].Host)
	}
}

// ClientHosts returns every host that the backend names.
func (b *Backend) ClientHosts() []string {
	hosts := slices.Concat(b.Hosts, b.RedirectHosts)
	for i := range b.Routes {
		if host := b.Routes[i].Host; host != "" && !slices.Contains(hosts, host) {
			hosts = append(hosts, host)
		}
	}
	return hosts
}

// each returns what a function makes of texts, without repetitions.
func each(texts []string, form func(string) string) (all []string) {
	seen := map[string]bool{} // the list's length may not have been checked yet
	for _, text := range texts {
		if text = form(text); !seen[text] {
			seen[text] = true
			all = append(all, text)
		}
	}
	return all
}

// checkHost says how to write a host that Backend.Hosts cannot have.
func checkHost(host string) string {
	if sent := CanonicalHost(host); host == "*" || len(sent) <= maxFQDN && hostPattern.MatchString(sent) {
		return ""
	}
	_, name, isURL := strings.Cut(host, "://")
	if !isURL {
		name = host
	}
	name, _, _ = strings.Cut(name, "/")
	name, _, _ = strings.Cut(name, ":")
	domain := strings.TrimLeft(name, "*.")
	switch {
	case !hostPattern.MatchString(domain) || !strings.Contains(domain, "."):
		return hostFix
	case name == domain:
		return hostFix + ": write " + domain
	}
	return hostFix + ": write *." + domain + " as a wildcard for all subdomains, and add " + domain + " for the domain itself"
}

// checkPath says how to write a path that cannot be, or that does not mean what its author seems to think, because it has a pattern in it.
func checkPath(path string) string {
	path = decodePath(path)
	literal, _, hasPattern := strings.Cut(PathWithoutStar(path), "*")
	switch {
	case !pathPattern.MatchString(path) || strings.Contains(path, "//"):
		return pathFix
	case !hasPattern:
		return ""
	}
	const rule = "contains a pattern, which is not supported: a path is a prefix that matches itself and everything below it"
	if literal = strings.TrimRight(literal, "/."); literal == "" {
		return rule
	}
	return rule + ". Write " + literal
}

// Normalize gives the ingress the one form in which it is kept. A whole name may stand where one within the domain is meant:
// www.example.com of example.com is its www.
func (i *Ingress) Normalize() {
	for n := range i.DNS {
		d := &i.DNS[n]
		domain, name := CanonicalHost(d.Domain), CanonicalHost(d.Name)
		if domain != "" && name == domain {
			name = "@"
		}
		d.Domain, d.Name = domain, strings.TrimSuffix(name, "."+domain)
	}
	if h := i.HTTPS; h != nil { // a name may be listed in both of its forms
		h.Names = each(h.Names, idn.ToASCII)
		h.DNSChallenge = each(h.DNSChallenge, idn.ToASCII)
		h.PlainHTTP = each(h.PlainHTTP, idn.ToASCII)
	}
}

// Network is a range of addresses. Its text may also be an address, which is a network of one.
type Network struct{ netip.Prefix }

// UnmarshalText implements encoding.TextUnmarshaler.
func (n *Network) UnmarshalText(text []byte) error {
	if a, err := netip.ParseAddr(string(text)); err == nil && a.Zone() == "" {
		n.Prefix = netip.PrefixFrom(a, a.BitLen())
		return nil
	}
	network, err := netip.ParsePrefix(string(text))
	n.Prefix = network.Masked()
	return err
}

func checkNetwork(text string) string {
	var n Network
	switch err := n.UnmarshalText([]byte(text)); {
	case err != nil || n.Addr().Is4In6():
		return "must be a network or an address, such as 203.0.113.0/24 or 2001:db8::/32"
	case n.Bits() == 0:
		return "matches every address, so any client could spoof its IP address: list only the proxies"
	}
	return ""
}
