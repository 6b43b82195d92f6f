package etcd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/doproxy/doproxy/internal/model/etcdrepair"
	"github.com/doproxy/doproxy/inventory"
)

// These calls are only for an etcd that launch has installed. doproxy never changes the members of another one.

const (
	// membersLockKey is outside every inventory. Its value names whoever is changing the members.
	membersLockKey = "/doproxy-etcd/members-lock"
	// membersLockTTL is how long the lock outlives a holder that has crashed.
	membersLockTTL = 30 * time.Second
)

func (s *Store) listMembers(ctx context.Context) (members []*etcdserverpb.Member, err error) {
	err = s.call(ctx, "listing the members", func(ctx context.Context, c *clientv3.Client) error {
		list, err := c.MemberList(ctx) // it is linearizable
		if err == nil {
			members = list.Members
		}
		return err
	})
	return members, err
}

// FollowMembers makes the members' client URLs the endpoints, and returns them in order. It needs a quorum.
func (s *Store) FollowMembers(ctx context.Context) ([]string, error) {
	members, err := s.listMembers(ctx)
	if err != nil {
		return nil, err
	}
	return s.follow(members)
}

func (s *Store) follow(members []*etcdserverpb.Member) (urls []string, err error) {
	for _, m := range members {
		urls = append(urls, m.GetClientURLs()...)
	}
	if len(urls) == 0 {
		return nil, errors.New("etcd: no member has a client URL")
	}
	slices.Sort(urls)
	return urls, s.setEndpoints(urls)
}

// Survey is what the members of a cluster with a quorum say.
type Survey struct {
	Members etcdrepair.Quorum
	// Endpoints are the members' client URLs.
	Endpoints []string
	// Version is that of a member that responds, such as 3.5.16.
	Version string
}

// Survey lists the members, and asks each of them for its status.
func (s *Store) Survey(ctx context.Context) (found Survey, err error) {
	members, err := s.listMembers(ctx)
	if err != nil {
		return found, err
	}
	if found.Endpoints, err = s.follow(members); err != nil {
		return found, err
	}

	responses := s.askMembers(ctx)
	for _, m := range members {
		response, responds := responses[m.GetID()]
		found.Members = append(found.Members, etcdrepair.ListedMember{
			Member:   etcdrepair.Member{ID: m.GetID(), Name: m.GetName(), PeerURLs: m.GetPeerURLs(), IsLearner: m.GetIsLearner()},
			Responds: responds,
		})
		if responds {
			found.Version = response.GetVersion()
		}
	}
	return found, ctx.Err()
}

// memberResponse is the status of a member that has a leader.
type memberResponse struct {
	*etcdserverpb.StatusResponse
	maintenance etcdserverpb.MaintenanceClient
}

// askMembers returns the responses by the members' IDs.
func (s *Store) askMembers(ctx context.Context) map[uint64]memberResponse {
	ctx, cancel := context.WithTimeout(clientv3.WithRequireLeader(ctx), s.timeout)
	defer cancel()

	responses := map[uint64]memberResponse{}
	var mu sync.Mutex
	var calls sync.WaitGroup
	for _, e := range s.currentEndpoints() {
		calls.Go(func() {
			maintenance := etcdserverpb.NewMaintenanceClient(e.conn)
			if status, err := maintenance.Status(ctx, &etcdserverpb.StatusRequest{}); err == nil {
				mu.Lock()
				defer mu.Unlock()
				responses[status.GetHeader().GetMemberId()] = memberResponse{status, maintenance}
			}
		})
	}
	calls.Wait()
	return responses
}

// AddMember adds a voter unless it is listed. It is no learner at first, because etcd before 3.5.20 does not save a promotion.
func (s *Store) AddMember(ctx context.Context, peerURL string) error {
	members, err := s.listMembers(ctx)
	isListed := slices.ContainsFunc(members, func(m *etcdserverpb.Member) bool { return slices.Contains(m.GetPeerURLs(), peerURL) })
	if err != nil || isListed {
		return err
	}
	return s.call(ctx, "adding the member "+peerURL, func(ctx context.Context, c *clientv3.Client) error {
		_, err := c.MemberAdd(ctx, []string{peerURL})
		return err
	})
}

// RemoveMember removes a member if it is listed.
func (s *Store) RemoveMember(ctx context.Context, id uint64) error {
	members, err := s.listMembers(ctx)
	isListed := slices.ContainsFunc(members, func(m *etcdserverpb.Member) bool { return m.GetID() == id })
	if err != nil || !isListed {
		return err
	}
	if _, err := s.follow(members); err != nil {
		return err
	}
	if err := s.moveLeaderFrom(ctx, id); err != nil {
		return err
	}
	return s.call(ctx, fmt.Sprintf("removing the member %x", id), func(ctx context.Context, c *clientv3.Client) error {
		_, err := c.MemberRemove(ctx, id)
		return err
	})
}

// moveLeaderFrom has a member hand over if it is etcd's leader. Removing the leader would stop all writes until an election has ended.
func (s *Store) moveLeaderFrom(ctx context.Context, id uint64) error {
	responses := s.askMembers(ctx)
	leaving := responses[id]
	if leaving.GetLeader() != id {
		return nil
	}
	for other, response := range responses {
		if other == id || response.GetIsLearner() {
			continue
		}
		return s.call(ctx, "moving etcd's leader", func(ctx context.Context, _ *clientv3.Client) error {
			_, err := leaving.maintenance.MoveLeader(ctx, &etcdserverpb.MoveLeaderRequest{TargetID: other})
			return err
		})
	}
	return nil
}

// MembersLockedError says that someone else is changing the members.
type MembersLockedError struct{ Holder string }

// Error implements error.
func (e *MembersLockedError) Error() string { return e.Holder + " is changing etcd's members" }

// LockMembers takes the lock under which launch and the leader change members, or returns a MembersLockedError. The lock is held for as
// long as the lease's context lasts. The caller releases the lease.
func (s *Store) LockMembers(ctx context.Context, holder string) (*inventory.Lease, error) {
	lease, err := inventory.KeepLease(ctx, s, membersLockTTL)
	if err != nil {
		return nil, err
	}
	_, err = s.Commit(ctx, inventory.Txn{
		Guards: []inventory.Guard{{Key: membersLockKey}},
		Ops:    []inventory.Op{{Key: membersLockKey, Value: []byte(holder), Lease: lease.ID}},
	})
	if err == nil {
		return lease, nil
	}

	_ = lease.Release(ctx) // otherwise it expires
	if other, _ := s.MembersLockHolder(ctx); other != "" {
		return nil, &MembersLockedError{Holder: other}
	}
	return nil, err
}

// MembersLockHolder returns who holds the lock of LockMembers, or "".
func (s *Store) MembersLockHolder(ctx context.Context) (string, error) {
	lock, err := inventory.Get(ctx, s, membersLockKey)
	return string(lock.Value), err
}
