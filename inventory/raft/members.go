package raft

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/raft/membership"
	"github.com/doproxy/doproxy/inventory/raft/pki"
	storev1 "github.com/doproxy/doproxy/proto/doproxy/store/v1"
)

// Members returns the servers of the store, and all others who may speak to it, as the leader sees them.
func (n *Node) Members(ctx context.Context) (inventory.Membership, error) {
	var all inventory.Membership
	err := n.retry(ctx, "listing members", func(ctx context.Context, r *replica) (err error) {
		var response *storev1.ListMembersResponse
		if t := r.term.Load(); t != nil {
			response = t.admin.List(ctx)
		} else {
			list := func(ctx context.Context, leader storev1.MemberServiceClient) (*storev1.ListMembersResponse, error) {
				return leader.ListMembers(ctx, &storev1.ListMembersRequest{})
			}
			response, _, err = callLeader(ctx, r, list)
		}
		if err != nil {
			return err
		}
		all = inventory.Membership{Cluster: r.id.Cluster, Tolerates: int(response.Tolerates)}
		for _, m := range response.Members {
			member := inventory.StoreMember{
				ID: m.Id, Node: m.Node, Address: m.Address, Version: m.Version, Leader: m.Leader, Voter: m.Voter,
				Healthy: m.Healthy, Behind: m.Behind, Absent: m.Absent,
			}
			if m.SinceMs != 0 {
				member.Since = time.UnixMilli(m.SinceMs)
			}
			if len(m.Key) > 0 {
				member.Key, member.KeySince = pki.Fingerprint(m.Key), time.UnixMilli(m.KeySinceMs)
			}
			all.Members = append(all.Members, member)
		}
		return nil
	})
	return all, err
}

// Remove removes a node's member for good. It is refused, unless forced, if those that are
// left would be no quorum.
func (n *Node) Remove(ctx context.Context, node string, force bool) error {
	isSelf, isAsked := false, false // the leader may have been asked
	err := n.retry(ctx, "removing member "+node, func(ctx context.Context, r *replica) error {
		isSelf = node == r.id.Node || node == r.id.ID
		if isAsked && !isSelf { // its answer was lost
			if all, err := n.Members(ctx); err != nil || !hasMember(all, node) {
				return err
			}
		}
		if t := r.term.Load(); t != nil {
			return t.admin.Remove(ctx, node, force)
		}
		_, sent, err := callLeader(ctx, r, func(ctx context.Context, leader storev1.MemberServiceClient) (*storev1.RemoveMemberResponse, error) {
			return leader.RemoveMember(ctx, &storev1.RemoveMemberRequest{Node: node, Force: force})
		})
		isAsked = isAsked || sent
		return err
	})
	if errors.Is(err, inventory.ErrUnavailable) && isSelf && isAsked && n.awaitExpulsion(ctx) {
		return nil
	}
	return err
}

func hasMember(all inventory.Membership, node string) bool {
	return slices.ContainsFunc(all.Members, func(m inventory.StoreMember) bool { return m.Node == node || m.ID == node })
}

// awaitExpulsion waits until this node knows that the others go on without it: they end its connections before that, and with
// these the answer to a request for its own removal. It says whether it came to know.
func (n *Node) awaitExpulsion(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, 2*membership.RegisterEvery)
	defer cancel()
	for {
		changed := n.changed.next()
		if n.state.Load().phase == expelled {
			return true
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return false
		}
	}
}

// StepDown hands the store's leadership to another member, preferably to one whose agent
// may act as leader.
func (n *Node) StepDown(ctx context.Context) error {
	return n.retry(ctx, "stepping down", func(ctx context.Context, r *replica) error {
		if t := r.term.Load(); t != nil {
			return t.admin.HandOver(false)
		}
		_, _, err := callLeader(ctx, r, func(ctx context.Context, leader storev1.MemberServiceClient) (*storev1.StepDownResponse, error) {
			return leader.StepDown(ctx, &storev1.StepDownRequest{})
		})
		return err
	})
}

// Yield hands the store's leadership, if this node has it, to a node that may act as
// leader. It is refused if there is none.
func (n *Node) Yield() error {
	r, err := n.currentReplica()
	if err != nil {
		return err
	}
	if t := r.term.Load(); t != nil {
		return t.admin.HandOver(true)
	}
	return nil
}

// YieldTo is Yield to the first of the named nodes that is a voter and up to date.
func (n *Node) YieldTo(nodes ...string) error {
	r, err := n.currentReplica()
	if err != nil {
		return err
	}
	if t := r.term.Load(); t != nil {
		return t.admin.HandOverTo(nodes)
	}
	return nil
}
