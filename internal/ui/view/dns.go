package view

import (
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/internal/model/siteurl"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// Record is a DNS record that the operator creates.
type Record struct {
	Name  string `json:"name"`
	Type  string `json:"type"`
	Value string `json:"value"`
}

// RequiredRecords returns the DNS records that the cluster's sites need and that it does not manage. They may exist already.
func RequiredRecords(s *pb.GetStatusResponse) (all []Record) {
	var names []string
	for _, p := range s.GetPools() {
		names = append(names, siteurl.ClaimedNames(p.GetBackend())...)
	}
	targets := recordTargets(s)
	for _, name := range unmanagedNames(s, append(names, siteurl.UnroutedNames(s)...)) {
		for _, r := range targets {
			all = append(all, Record{name, r.Type, r.Value})
		}
	}
	return all
}

// MissingRecordNotes describe the DNS records of a pool that the cluster has found missing. It checks only names that get certificates.
func MissingRecordNotes(p *pb.Pool, s *pb.GetStatusResponse) []string {
	if !strings.HasPrefix(PoolURL(p, s), "http") {
		return nil
	}
	own := siteurl.ClaimedNames(p.GetBackend())
	if host, _ := siteurl.FirstRoute(p.GetBackend()); host == "" {
		own = append(own, siteurl.UnroutedNames(s)...)
	}
	isForeign := func(name string) bool { return !siteurl.CoversHost(own, name) }
	return recordNotes(s, slices.DeleteFunc(slices.Clone(s.GetNamesAwaitingDns()), isForeign))
}

// recordNotes say which records some names need. Many names share one note.
func recordNotes(s *pb.GetStatusResponse, names []string) []string {
	const most = 3
	targets := lists.Map(recordTargets(s), func(r Record) string { return r.Type + " " + r.Value })
	if len(targets) == 0 {
		return nil
	}
	records := "the record " + targets[0]
	if len(targets) > 1 {
		records = "the records " + List(targets)
	}

	names = unmanagedNames(s, names)
	if len(names) > most {
		return []string{Few(names) + " each need " + records}
	}
	return lists.Map(names, func(name string) string { return name + " needs " + records })
}

// unmanagedNames returns the names that need a record from the operator, each once.
func unmanagedNames(s *pb.GetStatusResponse, names []string) (all []string) {
	seen := map[string]bool{}
	for _, name := range names {
		if !seen[name] && needsRecord(s, name) {
			all = append(all, name)
		}
		seen[name] = true
	}
	return all
}

// needsRecord reports whether a host is a name that ingress.dns does not cover.
func needsRecord(s *pb.GetStatusResponse, host string) bool {
	if _, err := netip.ParseAddr(strings.Trim(host, "[]")); host == "" || err == nil {
		return false
	}
	return !siteurl.CoversHost(managedNames(s), host)
}

func managedNames(s *pb.GetStatusResponse) []string { return slices.Sorted(maps.Keys(ttls(s))) }

// recordTargets returns the records that point a name at the cluster, without that name. It prefers those that outlive a load balancer.
func recordTargets(s *pb.GetStatusResponse) []Record {
	if ips := ReservedIPs(s); len(ips) > 0 {
		return addressRecords(lists.Map(ips, (*pb.ReservedIp).GetAddress))
	}
	if name := siteurl.FirstName(managedNames(s)); name != "" && !strings.HasPrefix(name, "*") {
		return []Record{{Type: "CNAME", Value: name}}
	}
	return addressRecords(lists.Map(s.GetNodes(), (*pb.Node).GetPublicIpv4))
}

func addressRecords(addresses []string) (all []Record) {
	for _, address := range addresses {
		switch {
		case strings.Contains(address, ":"):
			all = append(all, Record{Type: "AAAA", Value: address})
		case address != "":
			all = append(all, Record{Type: "A", Value: address})
		}
	}
	return all
}
