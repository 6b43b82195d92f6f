// Package siteurl derives the URLs of pools from a cluster's status. The server sends them, and clients derive those that it does not.
package siteurl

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

// Hosts is what a URL depends on beside the status.
type Hosts struct {
	// Default is the host of the pools that name none. If it is empty, they have RoundRobin.
	Default string
	// RoundRobin is one of UnroutedRoundRobinNames. If it is empty too, those pools have the load balancers' address.
	RoundRobin string
	// UsesHTTPS reports whether a host has a certificate, or gets one.
	UsesHTTPS func(host string) bool
}

// Of returns the URL at which clients reach a pool. It is empty if the pool gets no requests of its own, or the address is unknown.
// s may be nil.
func Of(p *pb.Pool, s *pb.GetStatusResponse, hosts Hosts) string {
	b := p.GetBackend()
	if p.GetWorker() || b.GetTargetOnly() {
		return ""
	}
	if b.GetTcpPort() != 0 {
		return tcpURL(cmp.Or(FirstName(roundRobinNames(s)), EntryAddress(s)), b.GetTcpPort())
	}

	host, path := FirstRoute(b)
	host = cmp.Or(host, hosts.Default)
	if host != "" && hosts.UsesHTTPS(host) {
		return Join(s, "https", host, path)
	}
	return Join(s, "http", cmp.Or(host, hosts.RoundRobin), path)
}

func tcpURL(address string, port uint32) string {
	if address == "" {
		return ""
	}
	return "tcp://" + net.JoinHostPort(address, strconv.Itoa(int(port)))
}

// LacksBackends reports whether a status was too large to have the pools' routes.
func LacksBackends(s *pb.GetStatusResponse) bool {
	return slices.Contains(s.GetOmitted(), "pools.backend")
}

// FirstRoute returns a host and a path that a backend serves. Each is empty if any will do.
func FirstRoute(b *pb.Backend) (host, path string) {
	host = FirstName(b.GetHosts())
	if paths := b.GetPaths(); len(paths) > 0 {
		return host, paths[0]
	}
	if routes := b.GetRoutes(); len(routes) > 0 {
		return cmp.Or(routes[0].GetHost(), host), routes[0].GetPath()
	}
	return host, ""
}

// FirstName returns the first name that is no wildcard, or else the first wildcard, or else "".
func FirstName(names []string) string {
	if i := slices.IndexFunc(names, func(name string) bool { return !strings.HasPrefix(name, "*") }); i >= 0 {
		return names[i]
	}
	return cmp.Or(names...)
}

// UnroutedNames returns the names with a certificate that no pool claims, and which thus route to the pools without hosts.
func UnroutedNames(s *pb.GetStatusResponse) []string {
	return withoutClaimed(s, slices.Clone(s.GetSettings().GetIngress().GetHttps().GetNames()))
}

// UnroutedRoundRobinNames returns the round-robin names that no pool claims, or none if clients use a reserved IP.
func UnroutedRoundRobinNames(s *pb.GetStatusResponse) []string {
	return withoutClaimed(s, roundRobinNames(s))
}

// roundRobinNames returns the names in ingress.dns that are no wildcards, or none if clients use a reserved IP.
func roundRobinNames(s *pb.GetStatusResponse) (names []string) {
	if reservedIP(s) != "" {
		return nil
	}
	for _, n := range s.GetSettings().GetIngress().GetDns() {
		if !strings.HasPrefix(n.GetName(), "*") {
			names = append(names, inventory.DNSName{Domain: n.GetDomain(), Name: n.GetName()}.FQDN())
		}
	}
	return names
}

// withoutClaimed deletes the names that a pool claims, or may claim.
func withoutClaimed(s *pb.GetStatusResponse, names []string) []string {
	if len(names) == 0 || LacksBackends(s) {
		return nil
	}
	claimed := []string{""} // the API blanks the names of pools that the caller may not see
	for _, p := range s.GetPools() {
		claimed = append(claimed, ClaimedNames(p.GetBackend())...)
	}
	return slices.DeleteFunc(names, func(name string) bool { return CoversHost(claimed, name) })
}

// ClaimedNames returns the hosts that a backend serves or redirects. A route for any host adds an empty one.
func ClaimedNames(b *pb.Backend) []string {
	return slices.Concat(b.GetHosts(), lists.Map(b.GetRoutes(), (*pb.Route).GetHost), b.GetRedirectHosts())
}

// CoversHost reports whether one of the names is the host or its wildcard.
func CoversHost(names []string, host string) bool {
	return slices.ContainsFunc(names, func(name string) bool { return inventory.CoversHost(name, host) })
}

// Join returns the URL of a path on the load balancers. An empty host stands for their address. It returns "" if that is unknown.
func Join(s *pb.GetStatusResponse, scheme, host, path string) string {
	u := listener(s, scheme)
	host = cmp.Or(host, EntryAddress(s))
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

// EntryAddress returns the IP address at which clients reach the cluster: a reserved IP, or else that of a load balancer. It may be empty.
func EntryAddress(s *pb.GetStatusResponse) string {
	if address := reservedIP(s); address != "" {
		return address
	}
	public := cmp.Or(lists.Map(s.GetNodes(), (*pb.Node).GetPublicIpv4)...)
	if bound, err := netip.ParseAddr(listener(s, "http").Hostname()); public == "" && err == nil && !bound.IsUnspecified() {
		return bound.String()
	}
	return public
}

// reservedIP returns the cluster's first reserved IP, or "".
func reservedIP(s *pb.GetStatusResponse) string {
	if ips := s.GetReservedIps(); len(ips) > 0 {
		return ips[0].GetAddress()
	}
	return cmp.Or(s.GetSettings().GetIngress().GetReservedIps()...)
}
