package warning

import (
	"slices"

	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
)

// NoteFasterRollback names the rollback that makes the canary of a deploy needless, because the pool still keeps droplets of that
// release. before is nil for a new pool.
func NoteFasterRollback(st *inventory.State, before, next *inventory.Pool) []string {
	if before == nil || next.RolloutWithDefaults().Canary == nil || before.Template.IsEquivalent(&next.Template) {
		return nil
	}

	hashes := next.Template.Hashes()
	for _, d := range st.PoolKept(next.Name) {
		g := st.Generation(next.Name, max(d.Generation, 1))
		if d.IsRestorable() && slices.Contains(hashes, d.TemplateHash) && g != nil && release.IsWorthOffering(st, before, g) {
			return []string{"this release served before, so " + release.RollbackCommand(st, before, g) + " returns to it without a canary"}
		}
	}
	return nil
}
