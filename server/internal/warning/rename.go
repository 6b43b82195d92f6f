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
	risk := rename.RollbackRisk(st.Pools, p, target)
	if risk == "" {
		return nil
	}
	return []*pb.PoolWarning{{Field: "backend.hosts", Disruptive: true, Message: fmt.Sprintf(
		"the rollback keeps backend.hosts, but generation %d %s; to keep that name working, deploy only the earlier image",
		target.Number, risk)}}
}
