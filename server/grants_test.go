package server_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/doproxy/doproxy/api"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server"
	"github.com/doproxy/doproxy/server/auth/authority"
)

// TestApplyGrant checks that the grant deploys its own pool and nothing else, and that other tokens gain nothing.
func TestApplyGrant(t *testing.T) {
	c, r, operator := twoPools(t)
	token := &pb.Token{Name: "tokens/deploy", Role: pb.Role_ROLE_OPERATOR, AllowApply: true}
	if _, err := r.access.CreateToken(t.Context(), &pb.CreateTokenRequest{Token: token}); status.Code(err) != codes.InvalidArgument {
		t.Errorf("a grant without a pool: %v", err)
	}
	token.Pools = []string{"pools/web"}
	granted := bearer(t.Context(), must(r.access.CreateToken(t.Context(), &pb.CreateTokenRequest{Token: token})).Value)
	apply := func(ctx context.Context, reqs ...*pb.ApplyRequest) error {
		stream := must(pb.NewClusterServiceClient(r.tcp).Apply(ctx))
		for _, req := range reqs {
			stream.Send(req)
		}
		stream.CloseSend()
		_, err := stream.Recv()
		return err
	}
	changed := func(text string) *pb.ApplyRequest {
		pool, change := webPool(), new(pb.Pool)
		if err := protojson.Unmarshal([]byte(text), change); err != nil {
			t.Fatal(err)
		}
		proto.Merge(pool, change)
		return wants(pool)[0]
	}
	before := c.pool("web").Mod
	for field, change := range map[string]string{
		"backend.hosts":                      `{"backend": {"hosts": ["a.example.com"]}}`,
		"backend.paths":                      `{"backend": {"paths": ["/login"]}}`,
		"backend.tcp_port":                   `{"backend": {"tcp_port": 5432}}`,
		"backend.variables":                  `{"backend": {"variables": {"a": "b"}}}`,
		"template.tags":                      `{"template": {"tags": ["db"]}}`,
		"template.vpc":                       `{"template": {"vpc": "5a4981aa-9653-4bd1-bef5-d6bff52042e4"}}`,
		"template.user_data_source":          `{"template": {"user_data_source": "file:shop"}}`,
		"template.variants.user_data_source": `{"template": {"variants": [{"user_data_source": "file:shop"}]}}`,
		"autoscaling.metrics.url":            `{"autoscaling": {"metrics": [{"type": "prometheus", "target": 1, "url": "http://a.test", "query": "up"}]}}`,
		"may only access pool web":           `{"name": "pools/shop"}`,
	} {
		if err := apply(granted, changed(change)); status.Code(err) != codes.PermissionDenied || !strings.Contains(err.Error(), field) {
			t.Errorf("%s: %v", field, err)
		}
	}
	release := changed(`{"max": 12, "template": {"user_data": "#!/bin/sh"}, "backend": {"health_path": "/up"}}`)
	settings := &pb.ApplyRequest{Object: &pb.ApplyRequest_Settings{Settings: &pb.Settings{}}}
	wantProblem(t, apply(granted, release, settings), codes.PermissionDenied, api.ReasonRoleMissing)
	wantProblem(t, apply(operator, release), codes.PermissionDenied, api.ReasonRoleMissing)
	_, err := pb.NewPoolServiceClient(r.tcp).UpdatePool(granted, replacing(release.GetPool()))
	wantProblem(t, err, codes.PermissionDenied, api.ReasonRoleMissing)
	if c.pool("web").Mod != before {
		t.Error("a denied request changed the pool")
	}
	if err := apply(granted, release); err != nil || c.pool("web").Max != 12 {
		t.Errorf("the release was not applied: %v", err)
	}
}

// TestInvitation checks that an invitation yields one certificate with the inviter's choice of name and role, and nothing else.
func TestInvitation(t *testing.T) {
	_, r := newRemote(t)
	invite := func() context.Context {
		return bearer(t.Context(), must(r.access.CreateToken(t.Context(), &pb.CreateTokenRequest{Token: &pb.Token{
			Name: "tokens/alice", Role: pb.Role_ROLE_OPERATOR, Invitation: true, ExpireTime: timestamppb.New(time.Now().Add(time.Hour)),
		}})).Value)
	}
	_, request := newKey()
	join := func(ctx context.Context) (*pb.IssueCertificateResponse, error) {
		return pb.NewAccessServiceClient(r.tcp).IssueCertificate(ctx, &pb.IssueCertificateRequest{
			Certificate: &pb.Certificate{Subject: "root", Role: pb.Role_ROLE_ADMIN}, Request: request,
		})
	}
	replaced, invited := invite(), invite()
	if r.mirror.State().Tokens.Get("alice").Hash != "" {
		t.Error("older versions would accept the invitation as a token")
	}
	methods(func(m protoreflect.MethodDescriptor) {
		if _, err := call(invited, r.tcp, m); m.Name() != "IssueCertificate" && status.Code(err) != codes.PermissionDenied {
			t.Errorf("%s: %v", m.Name(), err)
		}
	})
	_, err := join(replaced)
	wantProblem(t, err, codes.Unauthenticated, api.ReasonTokenInvalid)
	if issued := must(join(invited)).Certificate; issued.Subject != "alice" || issued.Role != pb.Role_ROLE_OPERATOR {
		t.Errorf("issued %v", issued)
	}
	_, err = join(invited)
	wantProblem(t, err, codes.Unauthenticated, api.ReasonTokenInvalid)
}

// TestNodeCertificateCoversIngress checks that clients can verify a node at the addresses that outlive it.
func TestNodeCertificateCoversIngress(t *testing.T) {
	_, s := newSecured(t, server.Options{})
	must(s.applyAll(t, &pb.ApplyRequest{Object: &pb.ApplyRequest_Settings{Settings: &pb.Settings{Ingress: &pb.Ingress{
		ReservedIps: []string{"203.0.113.9"}, Dns: []*pb.DnsName{{Domain: "example.com", Name: "lb"}},
	}}}}))
	eventually(t, "the certificate covers the new names", func() bool {
		leaf := must(authority.OpenNodeCertificate(s.file)).TLS().Leaf
		return leaf.VerifyHostname("203.0.113.9") == nil && leaf.VerifyHostname("lb.example.com") == nil
	})
}
