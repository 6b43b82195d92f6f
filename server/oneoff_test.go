package server_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/timestamppb"

	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server"
)

func TestOneOffCommandIsStoredVerbatimAndAuditedMasked(t *testing.T) {
	s := newShop(t)
	s.trail.take()
	s.do("RunCommand", `{"pool": "pools/web", "command": ["psql", "postgres://app:hunter22@db/shop", "", "$HOME"]}`)

	want := []string{"psql", "postgres://app:hunter22@db/shop", "", "$HOME"}
	if diff := cmp.Diff(want, s.nodes[0].mirror.State().OneOffs("web")[0].OneOff.Command); diff != "" {
		t.Errorf("stored command (-want +got):\n%s", diff)
	}
	entry := s.trail.take()[0]
	logged := string(entry.Request) + fmt.Sprint(entry.Changes)
	if !strings.Contains(logged, "psql") || strings.Contains(logged, "hunter22") {
		t.Errorf("the audit log has %s, want the command without its password", logged)
	}
}

func TestInvitationGrantsCommandsInOnePool(t *testing.T) {
	c, s := newSecured(t, server.Options{})
	c.apply(webPool())
	invitation := must(s.access.CreateToken(t.Context(), &pb.CreateTokenRequest{Token: &pb.Token{
		Name: "tokens/alice", Role: pb.Role_ROLE_OPERATOR, Pools: []string{"pools/web"}, AllowApply: true,
		Invitation: true, ExpireTime: timestamppb.New(time.Now().Add(time.Hour)),
	}}))
	key, request := newKey()
	joined := s.holder(t, key, must(pb.NewAccessServiceClient(s.dial(t, nil, "")).IssueCertificate(bearer(t.Context(), invitation.GetValue()),
		&pb.IssueCertificateRequest{Request: request})))
	s.age(t, c, joined.name)

	for _, h := range []*holder{joined, must(joined.renew(t))} {
		// Only a caller who has the right learns that web has no container.
		for pool, want := range map[string]codes.Code{"pools/web": codes.InvalidArgument, "pools/shop": codes.PermissionDenied} {
			_, err := pb.NewJobServiceClient(h.conn).RunCommand(t.Context(), &pb.RunCommandRequest{Pool: pool, Command: []string{"true"}})
			if status.Code(err) != want {
				t.Errorf("%s in %s: got %v, want %s", h.name, pool, err, want)
			}
		}
	}
}
