// Package cloudtokenservice implements CloudTokenService.
package cloudtokenservice

import (
	"context"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/nocloud"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/secret"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/internal/txn"
)

// Tokens gives access to a node's DigitalOcean token.
type Tokens interface {
	// CloudToken returns the token in use.
	CloudToken() string
	// CheckCloudToken returns why the cluster cannot use a token, or "". It fails if it cannot tell.
	CheckCloudToken(ctx context.Context, st *inventory.State, token string) (problem string, err error)
}

// Service implements pb.CloudTokenServiceServer.
type Service struct {
	pb.UnimplementedCloudTokenServiceServer

	Store  *txn.Store
	Tokens Tokens // nil on a node without a token
}

// RotateCloudToken implements pb.CloudTokenServiceServer.
func (s *Service) RotateCloudToken(ctx context.Context, req *pb.RotateCloudTokenRequest) (*pb.RotateCloudTokenResponse, error) {
	if s.Tokens == nil {
		return nil, status.Errorf(codes.FailedPrecondition, "%s has no DigitalOcean token to replace: choose another node with --server; %s",
			s.Store.Node, nocloud.Fix)
	}
	st, err := s.Store.State()
	if err != nil {
		return nil, err
	}
	if st.Meta == nil {
		return nil, status.Error(codes.Unavailable, "this node has not loaded the inventory yet")
	}
	isNew := req.GetToken() != s.Tokens.CloudToken()
	if isNew && secret.IsOAuthToken(req.GetToken()) && !req.GetAllowOauthToken() {
		return nil, api.Invalid("token", "***", secret.OAuthProblem+": "+secret.PersonalTokenFix+", "+secret.AllowOAuthFix+" (allow_oauth_token)")
	}
	problem, err := s.Tokens.CheckCloudToken(ctx, st, req.GetToken())
	if err != nil {
		return nil, err
	}
	if problem != "" {
		return nil, api.Invalid("token", "***", problem)
	}
	fingerprint := inventory.CloudFingerprint(req.GetToken())
	m := txn.For(req, "rotate the DigitalOcean token")
	out, err := txn.Run(ctx, s.Store, m, func(st *inventory.State) (d txn.Decision[bool], err error) {
		current := st.CloudToken.Resolve(s.Tokens.CloudToken())
		if d.Result = current != req.GetToken(); !d.Result {
			return d, nil
		}
		chain, err := st.CloudToken.Rotate(current, req.GetToken())
		if err != nil {
			return d, err
		}
		d.Txn.Add(inventory.Put(s.Store.Keys, chain))
		d.Event = &inventory.Event{
			Type: condition.TokenRotated, Message: "the DigitalOcean token was replaced; its fingerprint is " + fingerprint,
		}
		return d, nil
	})
	return &pb.RotateCloudTokenResponse{Fingerprint: fingerprint, Changed: out.Result}, err
}
