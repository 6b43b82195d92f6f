package api

import (
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// LockToProto converts a pool's lock. It returns nil for nil.
func LockToProto(l *inventory.PoolLock) *pb.PoolLock {
	if l == nil {
		return nil
	}
	return &pb.PoolLock{Caller: l.By, StartTime: Timestamp(l.Since), Reason: l.Reason}
}

// LockFromProto is the inverse of LockToProto.
func LockFromProto(m *pb.PoolLock) *inventory.PoolLock {
	if m == nil {
		return nil
	}
	return &inventory.PoolLock{By: m.GetCaller(), Since: m.GetStartTime().AsTime(), Reason: m.GetReason()}
}

// lockChanges has the beginning or end of a pool's lock. before is nil for a new pool.
func lockChanges(before, after *inventory.Pool) []*pb.FieldChange {
	describe := func(p *inventory.Pool) string {
		if p == nil || p.Lock == nil {
			return "unlocked"
		}
		return p.Lock.String()
	}
	if describe(before) == describe(after) {
		return nil
	}
	return []*pb.FieldChange{{Field: "lock", Before: describe(before), After: describe(after)}}
}
