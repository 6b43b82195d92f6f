package clusterservice

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/model/hostcert"
	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/internal/scope"
	"github.com/doproxy/doproxy/server/internal/view"
)

// ListSiteCertificates implements pb.ClusterServiceServer.
func (s *Service) ListSiteCertificates(ctx context.Context, _ *pb.ListSiteCertificatesRequest) (*pb.ListSiteCertificatesResponse, error) {
	st, err := s.Store.State()
	if err != nil {
		return nil, err
	}
	hosts := hostcert.New(st, time.Now())
	problems := hosts.Problems()
	names := slices.Concat(st.SiteNames(), hosts.Uncovered(), slices.Collect(maps.Keys(problems)))
	for c := range st.SiteCertificates.Values() {
		if c.Chain != "" {
			names = append(names, c.Name)
		}
	}
	skipped := st.SkippedSiteNames()
	managed := slices.AppendSeq(names, maps.Keys(skipped))
	names = slices.Concat(managed, certificateFileNames(st))
	names = lists.Set(names)
	names = slices.DeleteFunc(names, func(name string) bool { return !scope.SeesCertificate(ctx, st, name) })
	answer := &pb.ListSiteCertificatesResponse{}
	for _, name := range names {
		m := &pb.SiteCertificate{Host: name, SkipReason: skipped[name]}
		if m.SkipReason == "" {
			m = listedCertificate(st, name, hosts, problems)
		}
		answer.Certificates = append(answer.Certificates, withCertificateFiles(st, m, slices.Contains(managed, name))...)
	}
	return answer, nil
}

// listedCertificate describes a host's certificate, or why a routed host gets none.
func listedCertificate(st *inventory.State, host string, hosts *hostcert.Table, problems map[string]hostcert.Problem) *pb.SiteCertificate {
	m := view.SiteCertificate(st, host, hosts)
	if !m.Unconfigured {
		return m
	}
	if problem, found := problems[host]; found {
		m.Reason = host + " " + problem.Text()
	} else if m.ExpireTime == nil && !hosts.IsCovered(host) {
		return &pb.SiteCertificate{Host: host, Unconfigured: true, SkipReason: "it is not in ingress.https.names"}
	}
	return m
}

// addOrders adds to a dry run the hosts that would get certificates. Each goes to the response of the pool that adds it, or otherwise
// of the settings.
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
	was := hostcert.New(before, time.Now())
	is := hostcert.New(&after, time.Now())
	names := slices.DeleteFunc(after.SiteNames(), func(name string) bool {
		return was.IsOrdered(name) || !is.IsOrdered(name) || before.SiteCertificates.Get(name).IsValid(time.Now())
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
