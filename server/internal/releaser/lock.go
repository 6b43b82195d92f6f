package releaser

import (
	"context"
	"fmt"

	"google.golang.org/grpc/codes"

	"github.com/doproxy/doproxy/api"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/server/auth"
)

// guardLocks rejects a release that reaches a pool which another caller has locked. A lock never blocks a rollback.
func (r *Releaser) guardLocks(ctx context.Context, st *inventory.State, kind release.Kind, w release.Writes, tx *inventory.Txn) error {
	beginsRollout := w.Generation != nil
	if !beginsRollout || kind == release.Undo {
		return nil
	}

	caller := auth.FromContext(ctx).Name
	if p := st.Pools.Get(w.Pool.Name); p.Lock.Excludes(caller) {
		return errLocked(p)
	}
	for _, linked := range release.Linked(st, w.Pool.Name) {
		if !release.IsBehind(linked, w.Pool) {
			continue
		}
		if linked.Lock.Excludes(caller) {
			return errLocked(linked)
		}
		r.Store.PutPool(tx, linked, linked) // only a guard, because st may be older than a lock
	}
	return nil
}

func errLocked(p *inventory.Pool) error {
	fix := fmt.Sprintf("retry after %s or an admin has run `doproxy rollout resume %s`", p.Lock.By, p.Name)
	return &api.Error{
		Code: codes.FailedPrecondition, Reason: api.ReasonPoolLocked, Subject: api.PoolName(p.Name), Claim: api.NothingChanged,
		Message:  fmt.Sprintf("pool %s is %s", p.Name, p.Lock),
		Metadata: map[string]string{"pool": p.Name, "caller": p.Lock.By, "fix": fix},
	}
}
