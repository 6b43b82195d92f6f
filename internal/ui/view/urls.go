package view

import (
	"cmp"
	"net"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// Site is a pool that clients reach.
type Site struct {
	Pool string `json:"pool"`
	URL  string `json:"url"`
}

// Sites returns the pools that have a URL.
func Sites(s *pb.GetStatusResponse) (all []Site) {
	if lacksBackends(s) {
		return nil
	}
	for _, p := range s.GetPools() {
		if address := PoolURL(p, s); address != "" {
			all = append(all, Site{ID(p.GetName()), address})
		}
	}
	return all
}

// lacksBackends reports whether a status was too large to have the pools' routes.
func lacksBackends(s *pb.GetStatusResponse) bool {
	return slices.Contains(s.GetOmitted(), "pools.backend")
}

// SiteLines has a line for each DNS record that is missing, and for each pool's URL.
func SiteLines(s *pb.GetStatusResponse) string {
	return Each(recordNotes(s, s.GetNamesAwaitingDns()), func(note string) string { return "dns-missing: " + note + "\n" }) +
		Each(Sites(s), func(site Site) string { return "url: " + site.Pool + ": " + site.URL + "\n" })
}

// PoolURL returns the URL at which clients reach a pool. It is empty if the pool gets no requests of its own, or the address is unknown.
// s may be nil.
func PoolURL(p *pb.Pool, s *pb.GetStatusResponse) string {
	b, entry := p.GetBackend(), entryAddress(s)
	switch {
	case p.GetWorker() || b.GetTargetOnly():
		return ""
	case b.GetTcpPort() != 0 && entry == "":
		return ""
	case b.GetTcpPort() != 0:
		return "tcp://" + net.JoinHostPort(entry, strconv.Itoa(int(b.GetTcpPort())))
	}

	host, path := firstRoute(b)
	if host == "" {
		host = firstName(unroutedNames(s))
	}
	return siteURL(s, host, path)
}

// poolAddress returns a new pool's URL, and where its host must point. s may be nil.
func poolAddress(p *pb.Pool, s *pb.GetStatusResponse) string {
	address, entry := PoolURL(p, s), entryAddress(s)
	host, _ := firstRoute(p.GetBackend())
	if address == "" || entry == "" {
		return address
	}
	if needsRecord(s, host) {
		address += " (point its DNS at " + entry + ")"
	}
	return address
}

// firstRoute returns a host and a path that a backend serves. Each is empty if any will do.
func firstRoute(b *pb.Backend) (host, path string) {
	host = firstName(b.GetHosts())
	if paths := b.GetPaths(); len(paths) > 0 {
		return host, paths[0]
	}
	if routes := b.GetRoutes(); len(routes) > 0 {
		return cmp.Or(routes[0].GetHost(), host), routes[0].GetPath()
	}
	return host, ""
}

// firstName returns the first name that is no wildcard, or else the first wildcard, or else "".
func firstName(names []string) string {
	if i := slices.IndexFunc(names, func(name string) bool { return !strings.HasPrefix(name, "*") }); i >= 0 {
		return names[i]
	}
	return cmp.Or(names...)
}

// unroutedNames returns the names with a certificate that no pool claims, and which thus route to the pools without hosts.
func unroutedNames(s *pb.GetStatusResponse) []string {
	names := slices.Clone(s.GetSettings().GetIngress().GetHttps().GetNames())
	if len(names) == 0 || lacksBackends(s) {
		return nil
	}
	claimed := []string{""} // the API blanks the names of pools that the caller may not see
	for _, p := range s.GetPools() {
		claimed = append(claimed, claimedNames(p.GetBackend())...)
	}
	return slices.DeleteFunc(names, func(name string) bool { return coversHost(claimed, name) })
}

// claimedNames returns the hosts that a backend serves or redirects. A route for any host adds an empty one.
func claimedNames(b *pb.Backend) []string {
	return slices.Concat(b.GetHosts(), lists.Map(b.GetRoutes(), (*pb.Route).GetHost), b.GetRedirectHosts())
}

func coversHost(names []string, host string) bool {
	return slices.ContainsFunc(names, func(name string) bool { return inventory.CoversHost(name, host) })
}

// siteURL returns the URL of a path on the load balancers. An empty host stands for their address. It returns "" if that is unknown.
func siteURL(s *pb.GetStatusResponse, host, path string) string {
	u := listener(s, "http")
	switch https := s.GetSettings().GetIngress().GetHttps(); {
	case host == "":
		host = entryAddress(s)
	case https != nil && (len(https.GetNames()) == 0 || coversHost(https.GetNames(), host)):
		u = listener(s, "https")
	}
	if host == "" {
		return ""
	}

	isDefaultPort := u.Port() == "" || u.Port() == map[string]string{"http": "80", "https": "443"}[u.Scheme]
	hostPort := net.JoinHostPort(host, u.Port())
	if isDefaultPort {
		hostPort = strings.TrimSuffix(hostPort, ":"+u.Port())
	}
	return u.Scheme + "://" + hostPort + cmp.Or(path, "/")
}

// listener returns the first listen address of the load balancers that has a scheme. Without one, it returns only the scheme.
func listener(s *pb.GetStatusResponse, scheme string) *url.URL {
	for _, n := range s.GetNodes() {
		for _, address := range n.GetAddresses() {
			if u, err := url.Parse(address); err == nil && u.Scheme == scheme {
				return u
			}
		}
	}
	return &url.URL{Scheme: scheme}
}

// entryAddress returns the IP address at which clients reach the cluster: a reserved IP, or else that of a load balancer. It may be empty.
func entryAddress(s *pb.GetStatusResponse) string {
	if ips := ReservedIPs(s); len(ips) > 0 {
		return ips[0].GetAddress()
	}
	public := cmp.Or(lists.Map(s.GetNodes(), (*pb.Node).GetPublicIpv4)...)
	if bound, err := netip.ParseAddr(listener(s, "http").Hostname()); public == "" && err == nil && !bound.IsUnspecified() {
		return bound.String()
	}
	return public
}
