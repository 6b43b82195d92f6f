package raft

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/raft/consensus"
	"github.com/doproxy/doproxy/inventory/raft/membership"
	"github.com/doproxy/doproxy/inventory/raft/pki"
	"github.com/doproxy/doproxy/inventory/raft/transport"
	storev1 "github.com/doproxy/doproxy/proto/doproxy/store/v1"
)

// followerWait bounds how long a member waits for the others to learn its next key.
const followerWait = 10 * time.Second

// RotateKeys has each member change its key, this one last. It is refused if one is not healthy:
// when that one comes back, it would know none of the others.
func (n *Node) RotateKeys(ctx context.Context) error {
	r, err := n.currentReplica()
	if err != nil {
		return err
	}
	all, err := n.Members(ctx)
	if err != nil {
		return err
	}
	for _, m := range all.Members {
		if !m.Healthy && !m.Absent {
			return inventory.Refuse("%s is not healthy and would miss the new keys: repair it first, or run "+
				"`doproxy cluster member delete %[1]s`", m.Node)
		}
	}
	for _, m := range all.Members {
		if m.ID == r.id.ID || m.Absent {
			continue
		}
		if err := n.rotateKeyOf(ctx, m); err != nil {
			return fmt.Errorf("%s: %w", m.Node, err)
		}
	}
	return n.ChangeKey(ctx)
}

// rotateKeyOf has another member change its key, and waits until the store has the new one. The
// connection ends with the key that it began with, so that there may be no answer.
func (n *Node) rotateKeyOf(ctx context.Context, m inventory.StoreMember) error {
	isAsked := false
	limit := followerWait + 3*n.opts.Timeout // the member announces its key, waits for the followers, and registers
	return n.retryFor(ctx, limit, "rotating a key", func(ctx context.Context, r *replica) error {
		if !isAsked {
			peer, err := r.peers.At(m.Address)
			if err != nil {
				return err
			}
			_, err = peer.ChangeKey(ctx, &storev1.ChangeKeyRequest{})
			if err = membership.FromStatus(err); errors.Is(err, inventory.ErrRefused) {
				return err
			}
			isAsked = true
		}
		if err := r.catchUp(ctx); err != nil {
			return err
		}
		if key := r.registry.KeyOf(m.ID); pki.Fingerprint(key) == m.Key {
			return fmt.Errorf("%w: it still has its previous key", inventory.ErrUnavailable)
		}
		return nil
	})
}

// ChangeKey gives this member another key. The store knows it by both until it has used the new
// one, so that it is known whenever it is interrupted.
func (n *Node) ChangeKey(ctx context.Context) error {
	r, err := n.currentReplica()
	if err != nil {
		return err
	}
	if r.id.Plain {
		return inventory.Refuse("members communicate without TLS (raft.plain) and have no keys")
	}
	n.changingKey.Lock()
	defer n.changingKey.Unlock()
	if err := n.dir.CheckKeyAge(); err != nil {
		return err
	}
	key, request, err := pki.NewRequest(r.id.ID)
	if err != nil {
		return err
	}
	next, err := pki.RequestedKey(request, r.id.ID)
	if err != nil {
		return err
	}
	if err := n.retry(ctx, "announcing a key", func(ctx context.Context, r *replica) error { return r.announceKey(ctx, next) }); err != nil {
		return err
	}
	if err := n.awaitFollowers(ctx, r.id.ID); err != nil {
		return err
	}
	if err := n.dir.ReplaceKey(key); err != nil {
		return err
	}
	n.logger.Info("this member has a new key", "fingerprint", pki.Fingerprint(next))
	r.port.Redial()
	return n.retry(ctx, "using a new key", func(ctx context.Context, r *replica) error {
		r.registrar.Register(ctx, consensus.Servers(r.raft))
		if err := r.catchUp(ctx); err != nil {
			return err
		}
		if !bytes.Equal(r.registry.KeyOf(r.id.ID), next) {
			return fmt.Errorf("%w: the leader has not seen the new key yet", inventory.ErrUnavailable)
		}
		return nil
	})
}

// awaitFollowers waits until all members that answer have what the store has now. If the leader died before one knew
// this member's next key, and this one used it already, neither would listen to the other: the store would have no leader.
func (n *Node) awaitFollowers(ctx context.Context, self string) error {
	const (
		rounds  = 2 // an entry takes effect when the next one, or a heartbeat, says that it is committed
		between = 100 * time.Millisecond
	)
	upToDate := map[string]int{}
	for deadline := time.Now().Add(followerWait); time.Now().Before(deadline); { // under many writes one may seem to lag for ever
		all, err := n.Members(ctx)
		if err != nil {
			return err
		}
		isDone := true
		for _, m := range all.Members {
			if m.ID == self || m.Absent || !m.Healthy {
				continue
			}
			if m.Behind == 0 {
				upToDate[m.ID]++
			}
			isDone = isDone && upToDate[m.ID] >= rounds
		}
		if isDone {
			return nil
		}
		if err := timing.Sleep(ctx, between); err != nil {
			return err
		}
	}
	return nil
}

// announceKey has the store know this member's next key.
func (r *replica) announceKey(ctx context.Context, key []byte) error {
	if r.registry.HasAuthority() {
		return inventory.Refuse("some members run an earlier version of doproxy, which would not recognize the new keys: upgrade them first")
	}
	if t := r.term.Load(); t != nil {
		return t.admin.AnnounceKey(ctx, r.id.ID, key)
	}
	_, _, err := callLeader(ctx, r, func(ctx context.Context, leader storev1.MemberServiceClient) (*storev1.AnnounceKeyResponse, error) {
		return leader.AnnounceKey(ctx, &storev1.AnnounceKeyRequest{Key: key})
	})
	return err
}

func (s memberService) AnnounceKey(ctx context.Context, r *storev1.AnnounceKeyRequest) (*storev1.AnnounceKeyResponse, error) {
	t, err := s.leading()
	if err != nil {
		return nil, err
	}
	caller, _ := transport.CallerOf(ctx)
	return respond(&storev1.AnnounceKeyResponse{}, t.admin.AnnounceKey(ctx, caller.ID, r.Key))
}

func (s memberService) ChangeKey(ctx context.Context, _ *storev1.ChangeKeyRequest) (*storev1.ChangeKeyResponse, error) {
	// The caller's connection ends meanwhile, and ctx with it.
	return respond(&storev1.ChangeKeyResponse{}, s.replica.node.ChangeKey(context.WithoutCancel(ctx)))
}
