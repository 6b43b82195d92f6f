package storeservice

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/grpc/codes"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/raft/pki"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

const joinTokenFolder = "joinTokens/"

func (s *Service) joinTokens(ctx context.Context, admin StoreAdmin) (tokens []inventory.JoinToken, err error) {
	err = s.Store.Call(ctx, func(ctx context.Context) error {
		tokens, err = admin.Tokens(ctx)
		return err
	})
	return tokens, adminError("store", err)
}

// ListJoinTokens implements pb.StoreServiceServer.
func (s *Service) ListJoinTokens(ctx context.Context, _ *pb.ListJoinTokensRequest) (*pb.ListJoinTokensResponse, error) {
	admin, err := s.requireAdmin()
	if err != nil {
		return nil, err
	}
	tokens, err := s.joinTokens(ctx, admin)
	return &pb.ListJoinTokensResponse{JoinTokens: joinTokensToProto(tokens)}, err
}

// RevokeJoinTokens implements pb.StoreServiceServer. An id may be the token itself.
func (s *Service) RevokeJoinTokens(ctx context.Context, req *pb.RevokeJoinTokensRequest) (*pb.RevokeJoinTokensResponse, error) {
	admin, err := s.requireAdmin()
	if err != nil {
		return nil, err
	}
	if req.GetAll() == (len(req.GetNames()) > 0) {
		return nil, api.Invalid("names", len(req.GetNames()), "set either names or all")
	}
	var ids []string
	for i, name := range req.GetNames() {
		id, ok := strings.CutPrefix(name, joinTokenFolder)
		if token, err := pki.ParseToken(id); err == nil {
			id = token.ID
		}
		if !ok || id == "" {
			return nil, api.Invalid(fmt.Sprintf("names[%d]", i), name,
				`must be "`+joinTokenFolder+`" and the token's id (doproxy cluster token list)`)
		}
		ids = append(ids, id)
	}
	known, err := s.joinTokens(ctx, admin)
	if err != nil {
		return nil, err
	}
	for _, id := range ids {
		if !slices.ContainsFunc(known, func(t inventory.JoinToken) bool { return t.ID == id }) {
			return nil, &api.Error{Code: codes.NotFound, Reason: api.ReasonTokenNotFound, Missing: []string{joinTokenFolder + id},
				Message: fmt.Sprintf("no valid join token %s was found, and nothing was revoked: list valid tokens with doproxy cluster "+
					"token list", id)}
		}
	}
	var revoked []inventory.JoinToken
	const look = "check doproxy cluster token list before retrying"
	err = changeStore(ctx, storeTimeout, "store", look, func(ctx context.Context) (err error) {
		revoked, err = admin.RevokeTokens(ctx, ids...)
		return err
	})
	return &pb.RevokeJoinTokensResponse{JoinTokens: joinTokensToProto(revoked)}, err
}

func joinTokensToProto(tokens []inventory.JoinToken) (out []*pb.JoinToken) {
	for _, t := range tokens {
		m := &pb.JoinToken{Name: joinTokenFolder + t.ID, ExpireTime: api.Timestamp(t.Expires)}
		if t.Node != "" {
			m.Node = api.NodeName(t.Node)
		}
		out = append(out, m)
	}
	return out
}
