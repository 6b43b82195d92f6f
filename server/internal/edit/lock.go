package edit

import (
	"context"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
	"github.com/doproxy/doproxy/server/auth"
	"github.com/doproxy/doproxy/server/internal/apierror"
)

// restoredLock validates and returns the restored_lock of a request, or nil if it has none.
func restoredLock(v *api.Violations, req *pb.ApplyRequest) *inventory.PoolLock {
	saved := req.GetRestoredLock()
	if saved == nil {
		return nil
	}

	const maxCaller, fix = 300, ": use an unchanged backup"
	field := req.GetPool().GetName() + ".restored_lock"
	caller := saved.GetCaller()
	v.Check(caller != "" && len(caller) <= maxCaller, field+".caller", caller, "must be an identity, such as token:ci"+fix)
	v.Check(saved.GetStartTime().IsValid(), field+".start_time", "", "must be a time"+fix)
	v.Check(len(saved.GetReason()) <= apierror.MaxReason, field+".reason", "", "is too long"+fix)
	hasReleases := req.GetPool().GetMembers() == nil
	v.Check(hasReleases && req.GetFromBackup(), field, "", "applies only to the restore of a pool that has a template"+fix)
	return api.LockFromProto(saved)
}

// withRestoredLock returns a pool with the lock of the request's backup. Later commands win: a pool keeps the lock that it has, and does
// not get back one that was ended.
func (w *PoolRequest) withRestoredLock(ctx context.Context, p *inventory.Pool) (*inventory.Pool, error) {
	if w.lock == nil || p.Lock != nil {
		return p, nil
	}
	if !w.lock.Since.After(p.Unlocked) {
		return p, nil
	}

	identity := auth.FromContext(ctx)
	if err := identity.CheckRestoredLock(); err != nil {
		return nil, err
	}
	next := *p
	next.Lock = w.lock
	return &next, nil
}
