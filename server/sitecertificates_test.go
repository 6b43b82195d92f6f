package server_test

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

func hostPool(name string, hosts ...string) *pb.Pool {
	p := pathPool(name, "/")
	p.Backend = &pb.Backend{Hosts: hosts}
	return p
}

// TestSiteCertificates: the list has hosts with and without a certificate, no key, and for a role that is limited to pools the hosts of
// these alone.
func TestSiteCertificates(t *testing.T) {
	c, r := newRemote(t)
	c.apply(hostPool("web", "www.example.com", "a.shop.example.com"))
	c.apply(hostPool("api", "api.example.com"))
	names := []string{"www.example.com", "*.shop.example.com", "api.example.com"}
	ends := time.Date(2027, 3, 1, 0, 0, 0, 0, time.UTC)
	c.write(func(txn *inventory.Txn) {
		for _, record := range []inventory.Record{
			&inventory.Settings{Ingress: inventory.Ingress{HTTPS: &inventory.HTTPS{Names: names}}},
			&inventory.SiteCertificate{Name: names[0], Chain: "PEM", Key: []byte("a secret"), Number: 3, First: 3, Ends: ends, IsServed: true},
			&inventory.SiteCertificate{Name: names[2], Failures: 1, Reason: "it leads elsewhere"},
			&inventory.Report{Conditions: []inventory.Condition{
				{Key: "k", Type: "https.self_signed", Message: "no reason", Parameters: map[string]string{"host": names[1]}},
			}},
			&inventory.Node{Name: "lb2", HAProxy: "running", SiteCertificates: 3},
			&inventory.Node{Name: "lb3", HAProxy: "running", SiteCertificates: 2},
		} {
			txn.Ops = append(txn.Ops, inventory.Overwrite(keys, record, 0))
		}
	})
	list := func(ctx context.Context) string {
		var all []string
		for _, x := range must(pb.NewClusterServiceClient(r.tcp).ListSiteCertificates(ctx, &pb.ListSiteCertificatesRequest{})).GetCertificates() {
			all = append(all, strings.Join([]string{x.GetHost(), strings.Join(x.GetNodes(), ","), x.GetReason()}, "|"))
			if strings.Contains(x.String(), "secret") {
				t.Errorf("the answer has a key: %s", x)
			}
		}
		return strings.Join(all, " ")
	}
	if got, want := list(r.as(t, "all", pb.Role_ROLE_VIEWER)), "*.shop.example.com|| api.example.com||it leads elsewhere www.example.com|nodes/lb2|"; got != want {
		t.Errorf("a viewer sees %s, want %s", got, want)
	}
	if got, want := list(r.as(t, "web", pb.Role_ROLE_VIEWER, "pools/web")), "*.shop.example.com|| www.example.com|nodes/lb2|"; got != want {
		t.Errorf("a viewer of a pool sees %s, want %s", got, want)
	}
}

// TestDryRunNamesCertificates: a dry run says for which hosts certificates would be ordered.
func TestDryRunNamesCertificates(t *testing.T) {
	c := newCluster(t, 1)
	n := c.nodes[0]
	c.apply(hostPool("web", "www.example.com"))
	settings := &pb.ApplyRequest{Object: &pb.ApplyRequest_Settings{Settings: &pb.Settings{Ingress: &pb.Ingress{Https: &pb.Https{Email: "ops@example.com"}}}}}
	settings.ValidateOnly = true
	answers := must(n.applyAll(t, settings))
	if got := answers[0].GetSettings().GetCertificateHosts(); !slices.Equal(got, []string{"www.example.com"}) {
		t.Errorf("HTTPS brings orders for %q", got)
	}
	settings.ValidateOnly = false
	must(n.applyAll(t, settings))
	reqs := wants(hostPool("web", "www.example.com", "shop.example.com"))
	reqs[0].ValidateOnly = true
	if got := must(n.applyAll(t, reqs...))[0].GetPool().GetCertificateHosts(); !slices.Equal(got, []string{"shop.example.com"}) {
		t.Errorf("another host brings orders for %q", got)
	}
}
