package accessservice

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/auth"
	"github.com/doproxy/doproxy/server/internal/apierror"
	"github.com/doproxy/doproxy/server/internal/txn"
)

// maxTokens limits API tokens, because every node keeps them in memory.
const maxTokens = 1000

// keepExpired is how long a token's record outlives the token.
const keepExpired = 30 * 24 * time.Hour

// GetIdentity implements pb.AccessServiceServer.
func (s *Service) GetIdentity(ctx context.Context, _ *pb.GetIdentityRequest) (*pb.Identity, error) {
	identity := auth.FromContext(ctx)
	return &pb.Identity{
		Name: identity.Name, Role: auth.RoleToProto(identity.Role), Pools: poolNames(identity.Pools), AllowApply: identity.AllowApply,
		ClusterHosts: clusterHosts(s.Store.Mirror.State(), len(identity.Pools) == 0),
	}, nil
}

// CreateToken implements pb.AccessServiceServer.
func (s *Service) CreateToken(ctx context.Context, req *pb.CreateTokenRequest) (*pb.CreateTokenResponse, error) {
	now := timing.StampNow()
	token, err := newToken(req.GetToken(), now)
	if err != nil {
		return nil, err
	}
	identity := auth.FromContext(ctx)
	token.Creator = identity.Name
	value, hash := auth.NewToken(token.Name)
	if req.GetToken().GetInvitation() {
		token.InvitationHash = hash
	} else {
		token.Hash = hash
	}
	m := txn.Mutation{Target: "create token " + token.Name}
	out, err := txn.Run(ctx, s.Store, m, func(st *inventory.State) (d txn.Decision[*pb.Token], err error) {
		for _, pool := range token.Pools {
			if st.Pools.Get(pool) == nil {
				return d, apierror.PoolNotFound(pool)
			}
		}
		valid := s.pruneTokens(&d.Txn, st, token.Name, now)
		token.Mod = 0
		switch known := st.Tokens.Get(token.Name); {
		case known != nil && known.InvitationHash != "" && token.InvitationHash != "":
			token.Mod = known.Mod
		case known != nil:
			return d, &api.Error{Code: codes.AlreadyExists, Reason: api.ReasonTokenExists, Metadata: map[string]string{"token": token.Name},
				Message: fmt.Sprintf("token %s already exists: use another name, or revoke it first (doproxy token revoke %[1]s)", token.Name)}
		case valid >= maxTokens:
			return d, &api.Error{Code: codes.FailedPrecondition, Reason: api.ReasonInventoryFull, Subject: "tokens",
				Message: fmt.Sprintf("the limit of %d tokens is reached: revoke unused tokens (doproxy token list)", maxTokens)}
		}
		d.Txn.Add(inventory.Put(s.Store.Keys, token))
		d.Result = tokenToProto(token)
		d.Event = &inventory.Event{Type: condition.AccessTokenCreated,
			Message: fmt.Sprintf("token %s was created by %s: role %s%s", token.Name, token.Creator,
				token.Role, limitedTo(token.Pools)+describeUse(token))}
		return d, nil
	})
	if err != nil {
		return nil, err
	}
	return &pb.CreateTokenResponse{Token: out.Result, Value: value}, nil
}

// pruneTokens adds the deletion of expired tokens, except the one named next, and counts the valid ones. Recently expired tokens stay
// while there is room, so that their users get a precise error.
func (s *Service) pruneTokens(tx *inventory.Txn, st *inventory.State, next string, now time.Time) (valid int) {
	isFull := st.Tokens.Len() >= maxTokens
	for token := range st.Tokens.Values() {
		switch {
		case !token.HasExpired(now):
			valid++
		case (isFull || token.HasExpired(now.Add(-keepExpired))) && token.Name != next && len(tx.Ops) < txn.MaxPruned:
			tx.Add(inventory.Delete(s.Store.Keys, token))
		}
	}
	return valid
}

// newToken returns the record that a request describes.
func newToken(m *pb.Token, now time.Time) (*inventory.Token, error) {
	var v api.Violations
	name, isName := strings.CutPrefix(m.GetName(), "tokens/")
	v.Check(isName && inventory.ValidName(name) == nil, "token.name", m.GetName(),
		`must be "tokens/" and 1 to 40 of a-z, 0-9 and inner hyphens`)
	role, pools, err := parseGrant(&v, "token", m.GetRole(), m.GetPools())
	if err != nil {
		return nil, err
	}
	token := &inventory.Token{Name: name, Role: role, Pools: pools, Created: now, AllowApply: m.GetAllowApply()}
	if m.GetExpireTime() != nil {
		token.Expires = m.GetExpireTime().AsTime().Truncate(time.Millisecond)
		v.Check(token.Expires.After(now), "token.expire_time", token.Expires.Format(time.RFC3339), "must be in the future")
	}
	isPoolOperator := role == inventory.RoleOperator && len(pools) > 0
	v.Check(!token.AllowApply || isPoolOperator, "token.allow_apply", true,
		"requires the operator role and a pool: add --role operator --pool NAME")
	v.Check(!m.GetInvitation() || !token.Expires.IsZero() && token.Expires.Sub(now) <= maxInvitationLife, "token.expire_time",
		token.Expires.Format(time.RFC3339), "must be within 7 days for an invitation")
	return token, v.Err()
}

func describeUse(t *inventory.Token) string {
	switch {
	case t.AllowApply && t.InvitationHash != "":
		return ", may apply, as an invitation"
	case t.AllowApply:
		return ", may apply"
	case t.InvitationHash != "":
		return ", as an invitation"
	}
	return ""
}

// parseGrant validates the role and pools of a credential. message is the request's field that holds them.
func parseGrant(v *api.Violations, message string, m pb.Role, names []string) (role inventory.Role, pools []string, err error) {
	role = auth.RoleFromProto(m)
	v.Check(role != inventory.RoleNone && role != inventory.RoleNode, message+".role", m.String(),
		"must be ROLE_VIEWER, ROLE_OPERATOR or ROLE_ADMIN")
	for i, name := range names {
		pool, err := api.ParsePool(fmt.Sprintf("%s.pools[%d]", message, i), name)
		if err != nil {
			return role, nil, err
		}
		if !slices.Contains(pools, pool) {
			pools = append(pools, pool)
		}
	}
	v.Check(role != inventory.RoleAdmin || len(pools) == 0, message+".pools", strings.Join(names, ", "),
		"cannot restrict the admin role: use the operator or viewer role")
	return role, pools, nil
}

func limitedTo(pools []string) string {
	if len(pools) == 0 {
		return ""
	}
	return ", for " + strings.Join(pools, ", ") + " only"
}

// ListTokens implements pb.AccessServiceServer.
func (s *Service) ListTokens(context.Context, *pb.ListTokensRequest) (*pb.ListTokensResponse, error) {
	st, err := s.Store.State()
	if err != nil {
		return nil, err
	}
	response := &pb.ListTokensResponse{}
	for _, name := range slices.Sorted(st.Tokens.Keys()) {
		response.Tokens = append(response.Tokens, tokenToProto(st.Tokens.Get(name)))
	}
	return response, nil
}

// RevokeToken implements pb.AccessServiceServer. The name may be the token itself.
func (s *Service) RevokeToken(ctx context.Context, req *pb.RevokeTokenRequest) (*pb.RevokeTokenResponse, error) {
	name, hash := strings.TrimPrefix(req.GetName(), "tokens/"), req.GetSecretHash()
	if named, given, isToken := auth.ParseToken(name); isToken {
		name, hash = named, given
	}
	if inventory.ValidName(name) != nil {
		return nil, api.Invalid("name", req.GetName(), `must be "tokens/" and the token's name`)
	}
	identity := auth.FromContext(ctx)
	m := txn.Mutation{Target: "revoke token " + name}
	out, err := txn.Run(ctx, s.Store, m, func(st *inventory.State) (d txn.Decision[*pb.Token], err error) {
		token := st.Tokens.Get(name)
		if token == nil {
			return d, &api.Error{Code: codes.NotFound, Reason: api.ReasonTokenNotFound, Missing: []string{"tokens/" + name},
				Message: fmt.Sprintf("token %s not found: list tokens with doproxy token list", name)}
		}
		if hash != "" && hash != cmp.Or(token.InvitationHash, token.Hash) {
			return d, &api.Error{Code: codes.NotFound, Reason: api.ReasonTokenNotFound, Missing: []string{"tokens/" + name},
				Message: fmt.Sprintf("this token is no longer valid; a different token is now named %s and was not revoked: revoke it by "+
					"name (doproxy token revoke %[1]s)", name)}
		}
		d.Txn.Add(inventory.Delete(s.Store.Keys, token))
		d.Result = tokenToProto(token)
		d.Event = &inventory.Event{Type: condition.AccessTokenRevoked, Message: fmt.Sprintf("token %s was revoked by %s", name, identity.Name)}
		return d, nil
	})
	return &pb.RevokeTokenResponse{Token: out.Result}, err
}

func tokenToProto(t *inventory.Token) *pb.Token {
	m := &pb.Token{Name: "tokens/" + t.Name, Role: auth.RoleToProto(t.Role), Pools: poolNames(t.Pools),
		CreateTime: timestamppb.New(t.Created), Creator: t.Creator, AllowApply: t.AllowApply, Invitation: t.InvitationHash != ""}
	if !t.Expires.IsZero() {
		m.ExpireTime = timestamppb.New(t.Expires)
	}
	return m
}

func poolNames(pools []string) []string {
	return lists.Map(pools, api.PoolName)
}
