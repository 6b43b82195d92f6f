package view

import (
	"net/url"

	"github.com/doproxy/doproxy/internal/model/siteurl"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// Site is a pool that clients reach.
type Site struct {
	Pool string `json:"pool"`
	URL  string `json:"url"`
}

// Sites returns the pools that have a URL.
func Sites(s *pb.GetStatusResponse) (all []Site) {
	if siteurl.LacksBackends(s) {
		return nil
	}
	for _, p := range s.GetPools() {
		if address := PoolURL(p, s); address != "" {
			all = append(all, Site{ID(p.GetName()), address})
		}
	}
	return all
}

// SiteLines has a line for each DNS record that is missing, and for each pool's URL.
func SiteLines(s *pb.GetStatusResponse) string {
	return Each(recordNotes(s, s.GetNamesAwaitingDns()), func(note string) string { return "dns-missing: " + note + "\n" }) +
		Each(Sites(s), func(site Site) string { return "url: " + site.Pool + ": " + site.URL + "\n" })
}

// PoolURL returns the URL at which clients reach a pool. It is empty if the pool gets no requests of its own, or the address is unknown.
// s may be nil. The URL is the server's, unless the server does not have the pool's route yet, as in a dry run.
func PoolURL(p *pb.Pool, s *pb.GetStatusResponse) string {
	for _, listed := range s.GetPools() {
		if listed.GetName() == p.GetName() && listed.Url != nil && hasSameRoute(listed.GetBackend(), p.GetBackend()) {
			return listed.GetUrl()
		}
	}
	return siteurl.Of(p, s, guessHosts(s))
}

// hasSameRoute reports whether two versions of a backend have the same URL.
func hasSameRoute(a, b *pb.Backend) bool {
	hostA, pathA := siteurl.FirstRoute(a)
	hostB, pathB := siteurl.FirstRoute(b)
	isSameKind := a.GetTcpPort() == b.GetTcpPort() && a.GetTargetOnly() == b.GetTargetOnly()
	return isSameKind && hostA == hostB && pathA == pathB
}

// guessHosts infers from the settings which hosts have certificates. It knows neither custom certificates nor files.
func guessHosts(s *pb.GetStatusResponse) siteurl.Hosts {
	https := s.GetSettings().GetIngress().GetHttps()
	return siteurl.Hosts{
		Default:    siteurl.FirstName(siteurl.UnroutedNames(s)),
		RoundRobin: siteurl.FirstName(siteurl.UnroutedRoundRobinNames(s)),
		UsesHTTPS: func(host string) bool {
			return https != nil && (len(https.GetNames()) == 0 || siteurl.CoversHost(https.GetNames(), host))
		},
	}
}

// SetEntryAddress makes a reserved IP the status's only one. It drops the server's URLs that have the previous address.
func SetEntryAddress(s *pb.GetStatusResponse, address string) {
	previous := siteurl.EntryAddress(s)
	s.ReservedIps = []*pb.ReservedIp{{Address: address}}
	for _, p := range s.GetPools() {
		if u, err := url.Parse(p.GetUrl()); err != nil || u.Host == "" || u.Hostname() == previous {
			p.Url = nil
		}
	}
}

// poolAddress returns a new pool's URL, and where its host must point. s may be nil.
func poolAddress(p *pb.Pool, s *pb.GetStatusResponse) string {
	address, entry := PoolURL(p, s), siteurl.EntryAddress(s)
	host, _ := siteurl.FirstRoute(p.GetBackend())
	if address == "" || entry == "" {
		return address
	}
	if needsRecord(s, host) {
		address += " (point its DNS at " + entry + ")"
	}
	return address
}
