package server

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/certificates"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/auth"
)

// ListSiteCertificates implements pb.ClusterServiceServer.
func (s *Server) ListSiteCertificates(ctx context.Context, _ *pb.ListSiteCertificatesRequest) (*pb.ListSiteCertificatesResponse, error) {
	st, err := s.state()
	if err != nil {
		return nil, err
	}
	wanted := st.SiteNames()
	names := slices.Clone(wanted)
	for c := range st.SiteCertificates.Values() {
		if c.Chain != "" {
			names = append(names, c.Name)
		}
	}
	skipped := st.SkippedSiteNames()
	managed := slices.AppendSeq(names, maps.Keys(skipped))
	names = slices.Concat(managed, certificateFileNames(st))
	slices.Sort(names)
	names = slices.Compact(names)
	names = slices.DeleteFunc(names, func(name string) bool { return !seesCertificate(ctx, st, name) })
	answer := &pb.ListSiteCertificatesResponse{}
	for _, name := range names {
		m := &pb.SiteCertificate{Host: name, SkipReason: skipped[name]}
		if m.SkipReason == "" {
			m = siteCertificateToProto(st, name, wanted)
		}
		answer.Certificates = append(answer.Certificates, withCertificateFiles(st, m, slices.Contains(managed, name))...)
	}
	return answer, nil
}

// seesCertificate says whether the caller's role extends to a pool whose clients get the certificate of a name.
func seesCertificate(ctx context.Context, st *inventory.State, name string) bool {
	return len(auth.FromContext(ctx).Pools) == 0 ||
		slices.ContainsFunc(hostsOf(visible(ctx, st)), func(host string) bool { return inventory.CoversHost(name, host) })
}

// hostsOf returns the hosts of the state's pools.
func hostsOf(st *inventory.State) (all []string) {
	for p := range st.Pools.Values() {
		for _, host := range p.Backend.ClientHosts() {
			all = append(all, inventory.CanonicalHost(host))
		}
	}
	return all
}

// siteCertificateToProto is what the state has of the certificate of a host, which may have no record yet.
func siteCertificateToProto(st *inventory.State, name string, wanted []string) *pb.SiteCertificate {
	c := cmp.Or(st.SiteCertificates.Get(name), &inventory.SiteCertificate{Name: name})
	directory := c.Directory
	if https := st.Settings.Ingress.HTTPS; directory == "" && https != nil {
		directory = https.Directory
	}
	m := &pb.SiteCertificate{
		Host: name, Authority: certificates.AuthorityName(directory), Served: c.IsServed, Ordering: c.Order != nil, Reason: c.Reason,
		IssueTime: api.Timestamp(c.Issued), ExpireTime: api.Timestamp(c.Ends), RetryTime: api.Timestamp(c.RetryAt),
		RenewalRequested: c.IsRenewalRequested() && c.Unwanted.IsZero(), RevocationPending: len(c.Revocations) > 0,
	}
	if slices.Contains(wanted, name) {
		m.RenewTime = api.Timestamp(c.RenewAt)
	}
	if c.Chain == "" {
		if star := st.SiteCertificates.Get(inventory.CoveringName(wanted, name)); star != nil && star.Chain != "" {
			m.CoveredBy = star.Name
		}
	}
	for node := range st.Nodes.Values() {
		if c.Chain != "" && node.SiteCertificates >= c.Number && node.CertificateErrors[name] == "" {
			m.Nodes = append(m.Nodes, api.NodeName(node.Name))
		}
	}
	slices.Sort(m.Nodes)
	// The fallback is no reason: a name is served with it while it only waits for its turn.
	found := slices.DeleteFunc(certificateConditions(st, name), func(c inventory.Condition) bool {
		return c.Type == certificates.EventSelfSigned
	})
	if m.Reason == "" && len(found) > 0 {
		m.Reason = found[0].Message
	}
	return m
}

// addOrders adds to the answers of a dry run of Apply the hosts for which certificates would be ordered: to that of the pool that brings a
// host, otherwise to that of the settings.
func addOrders(responses []*pb.ApplyResponse, before *inventory.State, pools []*inventory.Pool) {
	after := *before
	for _, response := range responses {
		if change := response.GetSettings(); change != nil {
			settings := api.SettingsFromProto(change.GetSettings())
			after.Settings = &settings
		}
	}
	for _, p := range pools {
		after.Pools.Set(p.Name, p)
	}
	known, all := before.SiteNames(), after.SiteNames()
	names := slices.DeleteFunc(slices.Clone(all), func(name string) bool {
		return slices.Contains(known, name) || inventory.CoveringName(all, name) != "" || before.SiteCertificates.Get(name) != nil
	})
	for _, response := range responses {
		var own []string
		if pool := response.GetPool(); pool != nil {
			i := slices.IndexFunc(pools, func(p *inventory.Pool) bool { return api.PoolName(p.Name) == pool.GetPool().GetName() })
			if i < 0 {
				continue
			}
			names = slices.DeleteFunc(names, func(name string) bool {
				isOwn := before.Settings.Ingress.HTTPS != nil && slices.ContainsFunc(pools[i].Backend.ClientHosts(), func(host string) bool {
					return inventory.CanonicalHost(host) == name
				})
				if isOwn {
					own = append(own, name)
				}
				return isOwn
			})
			pool.CertificateHosts = own
		}
	}
	for _, response := range responses {
		if change := response.GetSettings(); change != nil {
			change.CertificateHosts = names
		}
	}
}
