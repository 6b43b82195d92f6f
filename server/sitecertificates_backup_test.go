package server_test

import (
	"context"
	"crypto/x509"
	"encoding/json"
	"math/big"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/proto"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/testutil/testcert"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// siteBackup returns a certificate for 90 days that was issued some days ago.
func siteBackup(host string, days int) *pb.SiteCertificateBackup {
	starts := time.Now().AddDate(0, 0, -days)
	pair := testcert.New(&x509.Certificate{
		SerialNumber: big.NewInt(1), DNSNames: []string{host}, NotBefore: starts, NotAfter: starts.AddDate(0, 0, 90),
	}, nil)
	return &pb.SiteCertificateBackup{
		Host: host, Directory: inventory.LetsEncrypt, Chain: string(pair.CertPEM()), PrivateKey: string(pair.KeyPEM()),
	}
}

// TestRestoreSiteCertificates: what is restored is exported again, to administrators who ask for it. An older or expired certificate is
// skipped, and the audit trail has no key.
func TestRestoreSiteCertificates(t *testing.T) {
	c, r := newRemote(t)
	service, admin := pb.NewClusterServiceClient(r.tcp), r.as(t, "admin", pb.Role_ROLE_ADMIN)
	account := &pb.AcmeAccountBackup{PrivateKey: siteBackup("key.example.com", 0).PrivateKey}
	restore := func(isDry, wantsAccount bool, wantsHosts []string, all ...*pb.SiteCertificateBackup) {
		t.Helper()
		res := must(service.RestoreSiteCertificates(admin,
			&pb.RestoreSiteCertificatesRequest{AcmeAccount: account, SiteCertificates: all, ValidateOnly: isDry}))
		if res.AcmeAccountRestored != wantsAccount || !slices.Equal(res.RestoredHosts, wantsHosts) {
			t.Errorf("restored %v, want %t and %v", res, wantsAccount, wantsHosts)
		}
	}
	a, newer := siteBackup("a.example.com", 10), siteBackup("a.example.com", 1)
	restore(true, true, []string{a.Host}, a)
	restore(false, true, []string{a.Host}, a, siteBackup("expired.example.com", 91))
	restore(false, false, nil, a)
	restore(false, false, []string{a.Host}, newer)
	restore(false, false, nil, a)
	if trail := string(must(json.Marshal(c.trail.take()))); !strings.Contains(trail, a.Host) || strings.Contains(trail, "PRIVATE KEY") {
		t.Errorf("the audit trail is %s", trail)
	}

	export := func(ctx context.Context, req *pb.ExportRequest) (found []proto.Message) {
		for stream := must(service.Export(ctx, req)); ; {
			switch m, err := stream.Recv(); {
			case err != nil:
				return found
			case m.GetAcmeAccount() != nil:
				found = append(found, m.GetAcmeAccount())
			case m.GetSiteCertificate() != nil:
				found = append(found, m.GetSiteCertificate())
			}
		}
	}
	all := &pb.ExportRequest{Secrets: true, SiteCertificates: true}
	if got := export(admin, all); !slices.EqualFunc(got, []proto.Message{account, newer}, proto.Equal) {
		t.Errorf("exported %v", got)
	}
	if got := slices.Concat(export(admin, &pb.ExportRequest{Secrets: true}), export(admin, &pb.ExportRequest{SiteCertificates: true}),
		export(r.as(t, "operator", pb.Role_ROLE_OPERATOR), all)); len(got) > 0 {
		t.Errorf("exported without both flags or the role: %v", got)
	}

	for _, bad := range []*pb.RestoreSiteCertificatesRequest{
		{AcmeAccount: &pb.AcmeAccountBackup{PrivateKey: "none"}},
		{SiteCertificates: []*pb.SiteCertificateBackup{a, newer}},
		{SiteCertificates: []*pb.SiteCertificateBackup{{Host: a.Host, Chain: a.Chain, PrivateKey: newer.PrivateKey}}},
		{SiteCertificates: []*pb.SiteCertificateBackup{{Host: "b.example.com", Chain: a.Chain, PrivateKey: a.PrivateKey}}},
		{SiteCertificates: []*pb.SiteCertificateBackup{{Host: "../meta"}}},
	} {
		_, err := service.RestoreSiteCertificates(admin, bad)
		wantProblem(t, err, codes.InvalidArgument, api.ReasonInvalid)
	}
}
