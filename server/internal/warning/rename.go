package warning

import (
	"fmt"

	"github.com/doproxy/doproxy/internal/model/rename"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// NoteHeldRedirect says that the new redirect of a renamed pool waits. planned are all pools of the transaction.
func NoteHeldRedirect(st *inventory.State, next *inventory.Pool, planned []*inventory.Pool) []string {
	pools := st.Pools
	for _, p := range planned {
		pools.Set(p.Name, p)
	}
	if !rename.IsHeld(pools, next) {
		return nil
	}
	return []string{fmt.Sprintf("%s keeps serving until the application accepts %s, and is then redirected", next.Rename.From, next.Rename.To)}
}

// ForRollbackOfRename warns of a rollback to a release that may not accept the name that a pool has got since.
func ForRollbackOfRename(st *inventory.State, p *inventory.Pool, target *inventory.Generation) []*pb.PoolWarning {
	r := rename.Of(p)
	if r == nil || r.IsSwap && rename.IsHeld(st.Pools, p) { // no client is sent to the new name
		return nil
	}

	var risk string
	switch {
	case rename.RejectsIn(r, &target.Template):
		risk = fmt.Sprintf("rejects the host name %s, whose clients will get errors", r.To)
	case rename.MayRejectIn(r, target):
		risk = fmt.Sprintf("is older than the host name %s, and may reject it", r.To)
	default:
		return nil
	}
	return []*pb.PoolWarning{{Field: "backend.hosts", Disruptive: true, Message: fmt.Sprintf(
		"the rollback keeps backend.hosts, but generation %d %s; apply a file with the earlier image that allows this name instead",
		target.Number, risk)}}
}
