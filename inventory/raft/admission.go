package raft

import (
	"context"
	"errors"
	"time"

	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/raft/consensus"
	"github.com/doproxy/doproxy/inventory/raft/membership"
	"github.com/doproxy/doproxy/inventory/raft/pki"
	storev1 "github.com/doproxy/doproxy/proto/doproxy/store/v1"
)

// Token makes a token that lets one node join, once, until it expires.
func (n *Node) Token(ctx context.Context, ttl time.Duration) (token string, expires time.Time, err error) {
	if ttl < time.Minute || ttl > 30*24*time.Hour {
		return "", time.Time{}, inventory.Refuse("invalid token lifetime %s: use 1m to 720h", ttl)
	}
	var t pki.Token
	err = n.retry(ctx, "creating a token", func(ctx context.Context, r *replica) (err error) {
		if err := r.catchUp(ctx); err != nil {
			return err
		}
		t, err = r.registry.NewToken(r.id.Cluster, consensus.Servers(r.raft), time.Now().Add(ttl).Truncate(time.Second))
		if err != nil {
			return err
		}
		return r.createToken(ctx, t)
	})
	if err != nil {
		return "", time.Time{}, err
	}
	return t.String(), t.Expires, nil
}

// createToken has the leader make a token good.
func (r *replica) createToken(ctx context.Context, t pki.Token) error {
	record := &storev1.TokenRecord{Hash: t.Hash(), ExpiresMs: t.Expires.UnixMilli(), Creator: r.id.ID}
	if leading := r.term.Load(); leading != nil {
		return leading.admin.CreateToken(ctx, r.id.ID, t.ID, record)
	}
	_, _, err := callLeader(ctx, r, func(ctx context.Context, leader storev1.MemberServiceClient) (*storev1.CreateTokenResponse, error) {
		return leader.CreateToken(ctx, &storev1.CreateTokenRequest{Id: t.ID, Token: record})
	})
	return err
}

// joinService answers nodes that are no members yet.
type joinService struct {
	storev1.UnimplementedJoinServiceServer
	replica *replica
}

func (s joinService) Join(ctx context.Context, r *storev1.JoinRequest) (*storev1.JoinResponse, error) {
	response, err := s.replica.forwardJoin(ctx, r)
	s.replica.node.recordAccess(ctx, AccessAttempt{Member: r.GetId(), Node: r.GetNode(), IsJoin: true, Err: err})
	return respond(response, err)
}

// forwardJoin has the leader admit a node.
func (r *replica) forwardJoin(ctx context.Context, request *storev1.JoinRequest) (response *storev1.JoinResponse, err error) {
	err = r.node.retry(ctx, "joining", func(ctx context.Context, r *replica) error {
		if r.term.Load() != nil {
			response, err = r.letJoin(ctx, request)
			return err
		}
		response, _, err = callLeader(ctx, r, func(ctx context.Context, leader storev1.MemberServiceClient) (*storev1.JoinResponse, error) {
			return leader.Join(ctx, request)
		})
		return err
	})
	return response, err
}

// letJoin trades a token for a place in the store, if this member leads.
func (r *replica) letJoin(ctx context.Context, request *storev1.JoinRequest) (*storev1.JoinResponse, error) {
	n := r.node
	if err := r.catchUp(ctx); err != nil {
		return nil, err
	}
	// A leader that has just begun the store may have no record yet, and the new member would
	// not know it.
	if err := r.registrar.Admit(ctx, r.registrar.Member); err != nil {
		return nil, err
	}
	if err := r.registry.CheckToken(request.TokenId, request.Secret, time.Now()); err != nil {
		return nil, err
	}
	if own := n.opts.Inventory; request.Inventory != own && request.Inventory != "" && own != "" {
		return nil, inventory.Refuse("node %s is configured for cluster %q, but this store belongs to cluster %q: set `cluster: %[3]s` in "+
			"the node's doproxy.yml and restart its agent", request.Node, request.Inventory, own)
	}
	servers := consensus.Servers(r.raft)
	if err := r.registry.CheckNewID(request, servers); err != nil {
		return nil, err
	}
	if err := r.prober.CheckNodeName(ctx, request.Node, servers, r.registry.NodeOf); err != nil {
		return nil, err
	}
	response, txn, err := r.registry.Admission(request, time.Now())
	if err != nil {
		return nil, err
	}
	if _, err = n.Commit(ctx, txn); errors.Is(err, inventory.ErrConflict) {
		return nil, membership.ErrUnknownToken // another has used it
	}
	return response, err
}
