package problem

import (
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
)

// RollbackAlternative returns a further fix for a release whose command needs an operator, or "" if a rollback would not help.
func RollbackAlternative(st *inventory.State, p *inventory.Pool) string {
	r := release.CurrentRollout(st, p)
	if release.Fallback(st, p) == nil || release.IsRollback(st, r) {
		return ""
	}
	if target := release.LastGood(st, r); target == nil || release.LeavesSource(p, target) {
		return ""
	}
	return "or roll back with " + release.UndoCommand(st, p)
}
