package view

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// ReservedIPs are those that nodes hold, and those that the settings name and nobody holds yet.
func ReservedIPs(s *pb.GetStatusResponse) []*pb.ReservedIp {
	all := slices.Clone(s.GetReservedIps())
	for _, address := range s.GetSettings().GetIngress().GetReservedIps() {
		if !slices.ContainsFunc(all, func(ip *pb.ReservedIp) bool { return ip.GetAddress() == address }) {
			all = append(all, &pb.ReservedIp{Address: address})
		}
	}
	return all
}

// AddressColumns are those of reserved IPs.
var AddressColumns = []Column[*pb.ReservedIp]{
	text("Reserved IP", (*pb.ReservedIp).GetAddress),
	id("Holder", (*pb.ReservedIp).GetNode),
	moment("Since", (*pb.ReservedIp).GetAssignTime),
	{Head: "State", Cell: addressState},
	text("Reason", addressReason).spare(),
}

// addressState says how far an address has come.
func addressState(ip *pb.ReservedIp) Cell {
	switch want := ID(ip.GetRequestedNode()); {
	case want == api.Wildcard:
		return Cell{Text: "move requested", Piped: "asked away", Tone: Busy}
	case want != "":
		return Cell{Text: "moving to " + want, Piped: "asked to " + want, Tone: Busy}
	case ip.GetNode() == "":
		return Cell{Text: "unassigned", Piped: "no holder", Tone: Bad}
	case ip.GetVerifyTime() == nil:
		return Cell{Text: "moving", Tone: Busy}
	}
	return Cell{Text: "verified", Tone: Good}
}

// AreAddressesAssigned reports whether every reserved IP is at its node, with no move in progress.
func AreAddressesAssigned(s *pb.GetStatusResponse) bool {
	return !slices.ContainsFunc(ReservedIPs(s), func(ip *pb.ReservedIp) bool { return addressState(ip).Tone != Good })
}

// addressReason is why an address moved last, and where it was before.
func addressReason(ip *pb.ReservedIp) string {
	if ip.GetPreviousNode() == "" {
		return ip.GetReason()
	}
	return strings.TrimSuffix("from "+ID(ip.GetPreviousNode())+": "+ip.GetReason(), ": ")
}

func addressLine(ip *pb.ReservedIp) string {
	return line("reserved-ip: "+ip.GetAddress(), "holder", dash(ID(ip.GetNode())), "since", Stamp(ip.GetAssignTime()),
		"state", addressState(ip).PipedText(), "why", addressReason(ip), "error", ip.GetError())
}

// DNSRecords are those that there are, by name, and those that the settings name and DigitalOcean does not have yet.
func DNSRecords(s *pb.GetStatusResponse) []*pb.DnsRecord {
	all := slices.Clone(s.GetDnsRecords())
	for name := range ttls(s) {
		if !slices.ContainsFunc(all, func(r *pb.DnsRecord) bool { return r.GetFqdn() == name }) {
			all = append(all, &pb.DnsRecord{Fqdn: name})
		}
	}
	slices.SortStableFunc(all, func(a, b *pb.DnsRecord) int { return strings.Compare(a.GetFqdn(), b.GetFqdn()) })
	return all
}

// ttls are the times for which resolvers may remember the names that the settings have, by full name.
func ttls(s *pb.GetStatusResponse) map[string]string {
	all := map[string]string{}
	for _, n := range s.GetSettings().GetIngress().GetDns() {
		name := strings.TrimPrefix(strings.TrimPrefix(n.GetName()+"."+n.GetDomain(), "@"), ".")
		all[name] = fmt.Sprintf("%ds", cmp.Or(int(n.GetTtl().AsDuration()/time.Second), inventory.DefaultTTL))
	}
	return all
}

// RecordColumns are those of DNS records.
func RecordColumns(s *pb.GetStatusResponse) []Column[*pb.DnsRecord] {
	ttl := ttls(s)
	return []Column[*pb.DnsRecord]{
		text("DNS name", (*pb.DnsRecord).GetFqdn),
		text("Address", (*pb.DnsRecord).GetAddress),
		id("Node", (*pb.DnsRecord).GetNode),
		{Head: "State", Cell: recordState},
		moment("Since", (*pb.DnsRecord).GetCreateTime).spare(),
		text("TTL", func(r *pb.DnsRecord) string { return ttl[r.GetFqdn()] }).spare(),
	}
}

func recordState(r *pb.DnsRecord) Cell {
	switch {
	case r.GetAddress() == "":
		return Cell{Text: "no record yet", Tone: Busy}
	case r.GetLeaving():
		return Cell{Text: strings.TrimSuffix("leaving: "+r.GetReason(), ": "), Tone: Busy}
	case r.GetId() == 0:
		return Cell{Text: "creating", Piped: "being made", Tone: Busy}
	}
	return Cell{Text: "active", Piped: "stands", Tone: Good}
}

func recordLine(r *pb.DnsRecord, ttl string) string {
	kind := "-"
	if r.GetAddress() != "" {
		kind = RecordType(r.GetAddress())
	}
	return line("dns: "+r.GetFqdn()+" "+kind+" "+dash(r.GetAddress()), "node", dash(ID(r.GetNode())), "since", Stamp(r.GetCreateTime()),
		"state", recordState(r).PipedText(), "ttl", ttl, "error", r.GetError())
}

// RecordType is that of a DNS record with this address.
func RecordType(address string) string {
	if strings.Contains(address, ":") {
		return "AAAA"
	}
	return "A"
}

// CertificateColumns are those of the certificates that clients see.
func CertificateColumns(now time.Time) []Column[*pb.SiteCertificate] {
	return []Column[*pb.SiteCertificate]{
		text("Name", (*pb.SiteCertificate).GetHost),
		text("Issuer", (*pb.SiteCertificate).GetAuthority).spare(),
		exact("Expires", (*pb.SiteCertificate).GetExpireTime),
		exact("Renewal", (*pb.SiteCertificate).GetRenewTime).spare(),
		text("Nodes", func(c *pb.SiteCertificate) string { return strings.Join(IDs(c.GetNodes()), " ") }).spare(),
		{Head: "State", Cell: func(c *pb.SiteCertificate) Cell { return certificateState(now, c) }},
	}
}

// certificateState says how far a name is.
func certificateState(now time.Time, c *pb.SiteCertificate) Cell {
	hasOne := c.GetExpireTime() != nil
	switch {
	case c.GetCoveredBy() != "":
		return Cell{Text: "covered by " + c.GetCoveredBy(), Tone: Good}
	case hasOne && !now.Before(at(c.GetExpireTime())):
		return Cell{Text: "expired", Piped: "ended", Tone: Bad}
	case c.GetFile() != "":
		return Cell{Text: "served from " + c.GetFile(), Tone: Good}
	case c.GetSkipReason() != "":
		return Cell{Text: "skipped", Tone: Quiet}
	case c.GetRevocationPending():
		return Cell{Text: "revoking", Tone: Busy}
	case c.GetCustom() && c.GetReason() != "":
		return Cell{Text: "custom, needs attention", Tone: Warn}
	case c.GetCustom() && c.GetServed():
		return Cell{Text: "served (custom)", Tone: Good}
	case hasOne && c.GetReason() != "":
		return Cell{Text: "valid, not renewed", Tone: Warn}
	case c.GetOrdering(), c.GetRenewalRequested():
		return Cell{Text: "ordering", Tone: Busy}
	case c.GetServed() && c.GetUnconfigured():
		return Cell{Text: "served, no longer configured", Piped: "served", Tone: Quiet}
	case c.GetServed():
		return Cell{Text: "served", Tone: Good}
	case hasOne:
		return Cell{Text: "distributing", Piped: "reaching the nodes", Tone: Busy}
	case c.GetReason() != "":
		return Cell{Text: "no certificate", Tone: Warn}
	}
	return Cell{Text: "waiting", Tone: Busy}
}
