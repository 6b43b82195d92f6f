package cli

import (
	"context"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/doproxy/doproxy/internal/cli/render"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

func (f *fake) ListSiteCertificates(context.Context, *doproxyv1.ListSiteCertificatesRequest) (*doproxyv1.ListSiteCertificatesResponse, error) {
	return &doproxyv1.ListSiteCertificatesResponse{Certificates: f.sites}, nil
}

func (f *fake) AddCustomCertificate(_ context.Context, req *doproxyv1.AddCustomCertificateRequest) (*doproxyv1.AddCustomCertificateResponse, error) {
	return &doproxyv1.AddCustomCertificateResponse{Hosts: []string{"*.example.com"}}, f.begin(req)
}

func TestHTTPS(t *testing.T) {
	b := newBench(t)
	b.want(0, "Automatic HTTPS is disabled. To enable it, set ingress.https and run `doproxy apply`.\n", "", "https")
	in := func(days int) *timestamppb.Timestamp {
		return timestamppb.New(epoch.Add(time.Duration(days) * 24 * time.Hour))
	}
	b.fake.sites = []*doproxyv1.SiteCertificate{
		{Host: "*.example.com", Authority: "Let's Encrypt", ExpireTime: in(60), RenewTime: in(30), Nodes: []string{"nodes/lb1", "nodes/lb2"}, Served: true},
		{Host: "a.example.com", Authority: "Let's Encrypt", CoveredBy: "*.example.com"},
		{Host: "b.example.org", Authority: "Let's Encrypt", Reason: "it leads elsewhere"},
		{Host: "c.example.org", Authority: "Let's Encrypt", Ordering: true},
		{Host: "d.example.org", Authority: "Let's Encrypt", ExpireTime: in(-1), Reason: "no"},
		{Host: "e.example.org", Authority: "Let's Encrypt", ExpireTime: in(1)},
	}
	b.want(0, `*.example.com  Let's Encrypt  2026-04-30T12:00:00Z  2026-03-31T12:00:00Z  lb1 lb2  served
a.example.com  Let's Encrypt  -                     -                     -        covered by *.example.com
b.example.org  Let's Encrypt  -                     -                     -        no certificate
c.example.org  Let's Encrypt  -                     -                     -        ordering
d.example.org  Let's Encrypt  2026-02-28T12:00:00Z  -                     -        ended
e.example.org  Let's Encrypt  2026-03-02T12:00:00Z  -                     -        reaching the nodes
b.example.org: it leads elsewhere
d.example.org: no
`, "", "https")
	if got := render.OrdersText([]string{"a.example.com", "b.example.com"}); got != "  certificates to order: a.example.com, b.example.com\n" || render.OrdersText(nil) != "" {
		t.Error(got)
	}
}
