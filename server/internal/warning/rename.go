package warning

import (
	"fmt"
	"slices"

	"github.com/doproxy/doproxy/internal/model/conflict"
	"github.com/doproxy/doproxy/internal/model/rename"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// NoteHeldRedirect says that the new redirect of a renamed pool waits. pools are those after the transaction.
func NoteHeldRedirect(pools inventory.Pools, next *inventory.Pool) []string {
	if !rename.IsHeld(pools, next) {
		return nil
	}
	r := next.Rename
	return []string{fmt.Sprintf("%s keeps serving until the application accepts %s, and is then redirected", r.From, r.To)}
}

// earlyRedirects names the new redirects that cannot wait for the application. One needs confirmation if its target was rejected.
func earlyRedirects(st *inventory.State) (all []conflict.Conflict) {
	for _, p := range st.SortedPools() {
		if !rename.CannotWait(st.Pools, p) {
			continue
		}
		isRejected := slices.ContainsFunc(rename.Group(st.Pools, p), func(member *inventory.Pool) bool {
			return rename.RejectsIn(member.Rename, &member.Template)
		})
		all = append(all, conflict.Conflict{
			Pool: p.Name, Field: "backend.redirect_hosts", Value: "the redirect of " + p.Rename.From, IsDisruptive: isRejected,
			Message: "starts immediately, because waiting would bypass an access rule or a denial: the application must already accept " +
				p.Rename.To,
		})
	}
	return all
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
