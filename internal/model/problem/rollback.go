package problem

import (
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
)

// RollbackCommand returns the command that undoes a pool's last deploy. It names the pool's source if the release came from there.
func RollbackCommand(st *inventory.State, p *inventory.Pool) string {
	pool := p.Name
	if target := release.LastGood(st, release.CurrentRollout(st, p)); target != nil && release.LeavesSource(p, target) {
		pool = p.Template.Source()
	}
	return "`doproxy rollback " + pool + "`" + release.UndoCaveat(st, release.CurrentRollout(st, p))
}

// RollbackAlternative returns a further fix for a release whose command needs an operator, or "" if a rollback would not help.
func RollbackAlternative(st *inventory.State, p *inventory.Pool) string {
	r := release.CurrentRollout(st, p)
	if release.Fallback(st, p) == nil || release.IsRollback(st, r) {
		return ""
	}
	if target := release.LastGood(st, r); target == nil || release.LeavesSource(p, target) {
		return ""
	}
	return "or roll back with " + RollbackCommand(st, p)
}
