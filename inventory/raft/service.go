package raft

import (
	"cmp"
	"context"
	"errors"

	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/raft/consensus"
	"github.com/doproxy/doproxy/inventory/raft/membership"
	"github.com/doproxy/doproxy/inventory/raft/transport"
	storev1 "github.com/doproxy/doproxy/proto/doproxy/store/v1"
)

// serve answers what comes in by gRPC.
func (r *replica) serve() {
	members, joining, refused := transport.NewMemberServer(), transport.NewPublicServer(), transport.NewPublicServer()
	storev1.RegisterMemberServiceServer(members, memberService{replica: r})
	storev1.RegisterJoinServiceServer(joining, joinService{replica: r})
	storev1.RegisterMemberServiceServer(refused, refusedService{replica: r})
	r.services = append(r.services, members, joining, refused)
	r.work.Go(func() { _ = refused.Serve(r.port.Listener(transport.KindRefused)) })
	r.work.Go(func() { _ = members.Serve(r.port.Listener(transport.KindMember)) })
	r.work.Go(func() { _ = joining.Serve(r.port.Listener(transport.KindJoin)) })
}

// refusedService tells those who are no members why, and nothing else.
type refusedService struct {
	storev1.UnimplementedMemberServiceServer
	replica *replica
}

func (s refusedService) Register(ctx context.Context, r *storev1.RegisterRequest) (*storev1.RegisterResponse, error) {
	err := s.replica.explainRefusal(ctx)
	s.replica.node.recordAccess(ctx, AccessAttempt{Member: r.GetId(), Node: r.GetNode(), Err: err})
	return nil, membership.ToStatus(err)
}

// explainRefusal returns why the caller is no member.
func (r *replica) explainRefusal(ctx context.Context) error {
	caller, _ := transport.CallerOf(ctx)
	if err := r.registry.Expulsion(caller.ID); err != nil {
		return err
	}
	t := r.term.Load()
	if t == nil {
		return consensus.ErrNoLeader // the leader knows first who is a member
	}
	if err := t.admin.CheckKnown(ctx, caller.ID); err != nil {
		return err
	}
	return cmp.Or(r.registry.Authorize(caller), consensus.ErrNoLeader) // it was admitted meanwhile, and connects again
}

// memberService answers other members.
type memberService struct {
	storev1.UnimplementedMemberServiceServer
	replica *replica
}

// respond returns a response, or the status of an error.
func respond[T any](response *T, err error) (*T, error) {
	if err != nil {
		return nil, membership.ToStatus(err)
	}
	return response, nil
}

// leading returns the term in which this member leads, or an error for the caller.
func (s memberService) leading() (*term, error) {
	if t := s.replica.term.Load(); t != nil {
		return t, nil
	}
	return nil, membership.ToStatus(consensus.ErrNoLeader)
}

func (s memberService) Submit(ctx context.Context, r *storev1.SubmitRequest) (*storev1.SubmitResponse, error) {
	if err := s.replica.registry.CheckCommand(r.GetCommand()); err != nil {
		return nil, membership.ToStatus(err)
	}
	a, sent, err := s.replica.appendHere(ctx, r.GetCommand())
	if err != nil && !sent && !errors.Is(err, inventory.ErrRefused) {
		err = consensus.ErrNoLeader
	}
	return respond(&storev1.SubmitResponse{Answer: a}, err)
}

func (s memberService) Renew(ctx context.Context, r *storev1.RenewRequest) (*storev1.RenewResponse, error) {
	t, err := s.leading()
	if err != nil {
		return nil, err
	}
	lost, err := t.leases.renew(ctx, inventory.LeaseID(r.Lease))
	return respond(&storev1.RenewResponse{Lost: lost}, err)
}

func (s memberService) ReadIndex(ctx context.Context, r *storev1.ReadIndexRequest) (*storev1.ReadIndexResponse, error) {
	t, err := s.leading()
	if err != nil {
		return nil, err
	}
	index, err := t.readIndex(ctx)
	if err == nil && r.GetApplied() < index {
		t.announcer.AnnounceTo(r.GetId(), index)
	}
	return respond(&storev1.ReadIndexResponse{Index: index}, err)
}

func (s memberService) GetProgress(context.Context, *storev1.GetProgressRequest) (*storev1.GetProgressResponse, error) {
	return s.replica.prober.Own(), nil
}

func (s memberService) Register(ctx context.Context, r *storev1.RegisterRequest) (*storev1.RegisterResponse, error) {
	caller, isKnown := transport.CallerOf(ctx)
	if isKnown && caller.ID != r.Id {
		return nil, membership.ToStatus(inventory.Refuse("%s is not %s", caller.ID, r.Id))
	}
	if own := s.replica.id; r.Cluster != own.Cluster { // members that speak plain know each other by address alone
		return nil, membership.ToStatus(inventory.Refuse("%s is a member of store %s, and %s of %s", own.ID, own.Cluster, r.Id, r.Cluster))
	}
	if err := s.replica.registry.Expulsion(r.Id); err != nil {
		return nil, membership.ToStatus(err)
	}
	if s.replica.term.Load() == nil {
		s.replica.transport.SetAddress(r.Id, r.Address)
	}
	return respond(&storev1.RegisterResponse{}, s.replica.admit(ctx, r, caller.Key))
}

func (s memberService) ListKeys(context.Context, *storev1.ListKeysRequest) (*storev1.ListKeysResponse, error) {
	return s.replica.registry.Keys(), nil
}

func (s memberService) CreateToken(ctx context.Context, r *storev1.CreateTokenRequest) (*storev1.CreateTokenResponse, error) {
	t, err := s.leading()
	if err != nil {
		return nil, err
	}
	caller, _ := transport.CallerOf(ctx)
	return respond(&storev1.CreateTokenResponse{}, t.admin.CreateToken(ctx, caller.ID, r.Id, r.Token))
}

func (s memberService) Join(ctx context.Context, r *storev1.JoinRequest) (*storev1.JoinResponse, error) {
	if _, err := s.leading(); err != nil {
		return nil, err
	}
	response, err := s.replica.letJoin(ctx, r)
	return respond(response, err)
}

func (s memberService) ListMembers(ctx context.Context, _ *storev1.ListMembersRequest) (*storev1.ListMembersResponse, error) {
	t, err := s.leading()
	if err != nil {
		return nil, err
	}
	return t.admin.List(ctx), nil
}

func (s memberService) RemoveMember(ctx context.Context, r *storev1.RemoveMemberRequest) (*storev1.RemoveMemberResponse, error) {
	t, err := s.leading()
	if err != nil {
		return nil, err
	}
	return respond(&storev1.RemoveMemberResponse{}, t.admin.Remove(ctx, r.Node, r.Force))
}

func (s memberService) StepDown(context.Context, *storev1.StepDownRequest) (*storev1.StepDownResponse, error) {
	t, err := s.leading()
	if err != nil {
		return nil, err
	}
	return respond(&storev1.StepDownResponse{}, t.admin.HandOver(false))
}
