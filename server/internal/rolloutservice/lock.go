package rolloutservice

import (
	"context"

	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/auth"
	"github.com/doproxy/doproxy/server/internal/txn"
)

// lock reserves an idle pool's releases for the caller. An existing lock keeps its owner and its reason.
func (s *Service) lock(ctx context.Context, c *rolloutChange, reason string) *pb.Rollout {
	next := *c.pool
	if next.Lock == nil {
		next.Lock = &inventory.PoolLock{By: auth.FromContext(ctx).Name, Since: c.now, Reason: reason}
		c.event = &inventory.Event{Type: condition.RolloutLocked, Pool: next.Name, Message: "the pool is " + next.Lock.String(),
			Fix: "`doproxy rollout resume " + next.Name + "` unlocks it"}
	}
	s.Store.PutPool(&c.txn, c.pool, &next)
	return s.Views.Rollout(c.st, &next, c.rollout, c.now)
}

// unlock ends the lock of a locked pool.
func (s *Service) unlock(ctx context.Context, c *rolloutChange) (*pb.Rollout, error) {
	lock := c.pool.Lock
	caller := auth.FromContext(ctx)
	if err := caller.CheckUnlock(lock); err != nil {
		return nil, err
	}

	next := *c.pool
	next.Lock = nil
	// No backup has a later lock, even if the nodes' clocks differ.
	next.Unlocked = timing.Later(c.now, timing.Later(lock.Since, c.pool.Unlocked))
	s.Store.PutPool(&c.txn, c.pool, &next)
	c.operation = txn.Awaiting() // there is nothing to wait for, but clients watch an operation after ResumeRollout
	c.event = &inventory.Event{Type: condition.RolloutUnlocked, Pool: next.Name,
		Message: "the pool is unlocked, by request. It was " + lock.String()}

	m := s.Views.Rollout(c.st, &next, c.rollout, c.now)
	m.Unlocked = true
	return m, nil
}
