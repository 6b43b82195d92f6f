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

// poolAddress returns the URL at which clients reach a pool, and where its host must point. It is empty if the pool gets no requests of its
// own, or the address is unknown. s may be nil.
func poolAddress(p *pb.Pool, s *pb.GetStatusResponse) string {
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
		return siteURL(s, unroutedName(s), path)
	}
	if _, isManaged := ttls(s)[host]; isManaged || entry == "" {
		return siteURL(s, host, path)
	}
	return siteURL(s, host, path) + " (point its DNS at " + entry + ")"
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

// unroutedName returns a name with a certificate that no pool claims, and which thus routes to the pool without hosts. It may be empty.
func unroutedName(s *pb.GetStatusResponse) string {
	var claimed []string
	for _, p := range s.GetPools() {
		b := p.GetBackend()
		claimed = slices.Concat(claimed, b.GetHosts(), b.GetRedirectHosts())
		for _, r := range b.GetRoutes() {
			claimed = append(claimed, r.GetHost())
		}
	}
	names := slices.Clone(s.GetSettings().GetIngress().GetHttps().GetNames())
	return firstName(slices.DeleteFunc(names, func(name string) bool { return coversHost(claimed, name) }))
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
