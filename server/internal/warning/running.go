package warning

import (
	"github.com/doproxy/doproxy/internal/container"
	"github.com/doproxy/doproxy/internal/model/running"
	"github.com/doproxy/doproxy/inventory"
	pb "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// ForRunning warns when a change leaves a pool with another release than its adopted droplets run.
func ForRunning(st *inventory.State, next *inventory.Pool) (all []*pb.PoolWarning) {
	for _, c := range running.Compare(st, next).Conditions() {
		all = append(all, &pb.PoolWarning{Field: "template", Message: c.Message + "; " + c.Fix})
	}
	return all
}

// ForRecovery warns of what a file or a backup that is older than the droplets would mix or revert. before is nil for a new pool.
func ForRecovery(st *inventory.State, before, next *inventory.Pool, isFromBackup bool) []*pb.PoolWarning {
	switch {
	case before == nil:
		return nil
	case isFromBackup, before.AwaitsSpec() || before.Template.IsEquivalent(&next.Template):
		return ForRunning(st, next)
	}
	// The change replaces the adopted droplets.
	old, c := running.Compare(st, before), running.Compare(st, next)
	if len(c.Diverged) > 0 && (old.Image && c.Image || old.Secrets && c.Secrets || old.Settings && c.Settings) {
		return []*pb.PoolWarning{{Field: "template", Disruptive: true, Message: c.Message() + ". This change replaces that release"}}
	}
	if before.Template.Container == nil && len(c.Unknown) > 0 { // these stay, because they may have been imported
		return ForRunning(st, next)
	}
	return nil
}

// ForLostUnitToken warns when a pool's adopted containers cannot be queried, because the cluster was rebuilt without its key.
func ForLostUnitToken(st *inventory.State, next *inventory.Pool) []*pb.PoolWarning {
	if st.Meta == nil || !st.Meta.AwaitsRestore || next.Template.Container == nil || !st.HasAdopted(next.Name) {
		return nil
	}
	return []*pb.PoolWarning{{Field: "template.container", Message: "the adopted droplets reject this cluster's new token, so " +
		"`doproxy logs --app` fails and their containers cannot be stopped gracefully: " + container.TokenFix}}
}
