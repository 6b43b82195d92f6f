// Package etcd keeps the inventory in etcd. It owns the connection to it, the tokens of
// its authentication, and what etcd's errors mean to the inventory.
package etcd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"

	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory"
)

// DefaultTimeout bounds one call that is not a watch.
const DefaultTimeout = 3 * time.Second

// Store implements inventory.Store and inventory.Leaser.
type Store struct {
	client  *clientv3.Client
	timeout time.Duration
	close   func() error // nil if the client is the caller's
	budget  hedgeBudget
	cluster atomic.Uint64 // etcd's cluster id as of the last List

	// renewalBudget is separate, so that slow lists cannot use it up.
	renewalBudget hedgeBudget

	connections *connections // nil if the client is the caller's

	endpointsMu sync.Mutex
	endpoints   []endpoint
}

var (
	_ inventory.Store  = (*Store)(nil)
	_ inventory.Leaser = (*Store)(nil)
)

// New returns a Store on a client that the caller made and closes. A timeout of
// zero is DefaultTimeout.
func New(client *clientv3.Client, timeout time.Duration) *Store {
	return &Store{client: client, timeout: cmp.Or(timeout, DefaultTimeout)}
}

// Close ends the connections that Dial made, and every call under way.
func (s *Store) Close() error {
	if s.close == nil {
		return nil
	}
	if err := s.close(); !errors.Is(err, context.Canceled) {
		return err
	}
	return nil
}

// noLeaderPause is the wait before a call is repeated that a member has rejected for lack of a leader.
const noLeaderPause = 25 * time.Millisecond

// call runs one bounded call and translates its error. A member without a leader would hold the call until its timeout, so it is told
// to reject it. It does that before it proposes anything, which makes even a transaction safe to repeat.
func (s *Store) call(ctx context.Context, op string, do func(context.Context, *clientv3.Client) error) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	callCtx, cancel := context.WithTimeout(clientv3.WithRequireLeader(ctx), s.timeout)
	defer cancel()

	err := do(callCtx, s.client)
	for hasNoLeader(err) && timing.Sleep(callCtx, noLeaderPause) == nil {
		err = do(callCtx, s.client)
	}
	return s.addConnectionError(translate(ctx, op, err))
}

// List implements inventory.Store. It reads everything in one answer: neither etcd nor its
// client limits the size of an answer.
func (s *Store) List(ctx context.Context, prefix string) (inventory.Listing, error) {
	var l inventory.Listing
	err := s.call(ctx, "listing "+prefix, func(ctx context.Context, c *clientv3.Client) error {
		resp, err := hedge(ctx, &s.budget, func(ctx context.Context) (*clientv3.GetResponse, error) {
			return c.Get(ctx, prefix, clientv3.WithPrefix())
		})
		if err != nil {
			return err
		}
		s.cluster.Store(resp.Header.ClusterId)
		l.Revision = inventory.Revision(resp.Header.Revision)
		l.KVs = make([]inventory.KV, len(resp.Kvs))
		for i, kv := range resp.Kvs {
			l.KVs[i] = kvOf(kv)
		}
		return nil
	})
	return l, err
}

// Commit implements inventory.Store. The client sends a transaction again only
// if it never left this machine, or a member without a leader rejected it.
func (s *Store) Commit(ctx context.Context, txn inventory.Txn) (inventory.Revision, error) {
	if len(txn.Ops) > inventory.MaxOps || len(txn.Guards) > inventory.MaxOps {
		return 0, fmt.Errorf("a transaction of %d operations and %d guards: at most %d of each", len(txn.Ops), len(txn.Guards), inventory.MaxOps)
	}
	cmps := make([]clientv3.Cmp, len(txn.Guards))
	for i, g := range txn.Guards {
		if g.Created != 0 {
			cmps[i] = clientv3.Compare(clientv3.CreateRevision(g.Key), "=", int64(g.Created))
		} else {
			cmps[i] = clientv3.Compare(clientv3.ModRevision(g.Key), "=", int64(g.Mod))
		}
	}
	ops := make([]clientv3.Op, len(txn.Ops))
	for i, op := range txn.Ops {
		if op.Delete {
			ops[i] = clientv3.OpDelete(op.Key)
		} else {
			ops[i] = clientv3.OpPut(op.Key, string(op.Value), clientv3.WithLease(clientv3.LeaseID(op.Lease)))
		}
	}
	var rev inventory.Revision
	err := s.call(ctx, "committing", func(ctx context.Context, c *clientv3.Client) error {
		resp, err := c.Txn(ctx).If(cmps...).Then(ops...).Commit()
		if err != nil {
			return err
		}
		if !resp.Succeeded {
			return inventory.ErrConflict
		}
		rev = inventory.Revision(resp.Header.Revision)
		return nil
	})
	return rev, err
}

// Grant implements inventory.Leaser.
func (s *Store) Grant(ctx context.Context, ttl time.Duration) (inventory.LeaseID, error) {
	var id inventory.LeaseID
	err := s.call(ctx, "granting a lease", func(ctx context.Context, c *clientv3.Client) error {
		resp, err := c.Grant(ctx, int64((ttl+time.Second-1)/time.Second))
		if err != nil {
			return err
		}
		id = inventory.LeaseID(resp.ID)
		return nil
	})
	return id, err
}

// Renew implements inventory.Leaser. A renewal without a response is repeated on another member. A lease has time for only three,
// and an etcd leader that hangs can cost two: one that a follower forwards, and one that it gets itself.
func (s *Store) Renew(ctx context.Context, id inventory.LeaseID) error {
	return s.call(ctx, "renewing a lease", func(ctx context.Context, c *clientv3.Client) error {
		_, err := hedge(ctx, &s.renewalBudget, func(ctx context.Context) (struct{}, error) { return struct{}{}, keepAlive(ctx, c, id) })
		return err
	})
}

// keepAlive renews a lease by the protocol itself: the client's KeepAliveOnce retries
// without a pause for as long as no member can be reached.
func keepAlive(ctx context.Context, c *clientv3.Client, id inventory.LeaseID) error {
	ctx, cancel := context.WithCancel(ctx) // ends the stream
	defer cancel()
	stream, err := etcdserverpb.NewLeaseClient(c.ActiveConnection()).LeaseKeepAlive(ctx, grpc.WaitForReady(true))
	if err != nil {
		return err
	}
	// io.EOF says that the stream has ended, and Recv why.
	if err := stream.Send(&etcdserverpb.LeaseKeepAliveRequest{ID: int64(id)}); err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	resp, err := stream.Recv()
	if err != nil {
		return err
	}
	if resp.TTL <= 0 {
		return rpctypes.ErrLeaseNotFound
	}
	return nil
}

// Revoke implements inventory.Leaser.
func (s *Store) Revoke(ctx context.Context, id inventory.LeaseID) error {
	return s.call(ctx, "revoking a lease", func(ctx context.Context, c *clientv3.Client) error {
		_, err := c.Revoke(ctx, clientv3.LeaseID(id))
		return err
	})
}
