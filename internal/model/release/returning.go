package release

import (
	"fmt"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/internal/model/rename"
	"github.com/doproxy/doproxy/internal/model/withdrawn"
	"github.com/doproxy/doproxy/inventory"
)

// Returning returns the credentials that a rollback of p to a template brings back.
func Returning(st *inventory.State, p *inventory.Pool, earlier *inventory.Template) withdrawn.List {
	spec := p.PoolSpec
	spec.Template = earlier.WithCredentialsOf(&p.Template)
	return withdrawn.Returning(st, p, &spec, nil)
}

// returnsRemovedAccess reports whether only an admin may give p a template, because of a key or script in it.
func returnsRemovedAccess(st *inventory.State, p *inventory.Pool, earlier *inventory.Template) bool {
	return slices.ContainsFunc(Returning(st, p, earlier), withdrawn.Credential.NeedsAdmin)
}

// RollbackCaveat says what a rollback to a generation brings back or breaks, to follow the command in a fix. It is empty if there is
// nothing, or if p or target is nil.
func RollbackCaveat(st *inventory.State, p *inventory.Pool, target *inventory.Generation) string {
	if p == nil || target == nil {
		return ""
	}
	next := RolledBackPool(st, Intent{Kind: Undo, Pool: p, Target: target, WithSecrets: UndoesOnlySecrets(p, target)})

	var effects []string
	if found := Returning(st, p, &next.Template); len(found) > 0 {
		effects = append(effects, fmt.Sprintf("brings back %s", found))
	}
	if risk := rename.RollbackRisk(st.Pools, p, target); risk != "" {
		effects = append(effects, "restores a release that "+risk)
	}
	if len(effects) == 0 {
		return ""
	}
	return " (which " + strings.Join(effects, ", and ") + ")"
}

// UndoCommand returns the command that undoes a pool's last release, with its caveat. It names the source if the release came from there.
func UndoCommand(st *inventory.State, p *inventory.Pool) string {
	r := CurrentRollout(st, p)
	target := LastGood(st, r)
	if source := st.Pools.Get(p.Template.Source()); source != nil && target != nil && LeavesSource(p, target) {
		return UndoCommand(st, source)
	}
	if !IsRollback(st, r) {
		return rollbackCommand(st, p, target, "")
	}

	if target = ReturnTarget(st, r); target != nil { // a second rollback must name its target
		return RollbackCommand(st, p, target)
	}
	return "`doproxy rollback " + p.Name + " --to N`"
}

// RollbackCommand returns the command that names a generation, with its caveat.
func RollbackCommand(st *inventory.State, p *inventory.Pool, target *inventory.Generation) string {
	return rollbackCommand(st, p, target, fmt.Sprint(" --to ", target.Number))
}

func rollbackCommand(st *inventory.State, p *inventory.Pool, target *inventory.Generation, flags string) string {
	if UndoesOnlySecrets(p, target) {
		flags += " --with-secrets"
	}
	return "`doproxy rollback " + p.Name + flags + "`" + RollbackCaveat(st, p, target)
}

// ReturnedText says what the rollback of a generation has brought back, as the end of a message. It is empty if nothing returned.
func ReturnedText(st *inventory.State, undone, by *inventory.Generation) string {
	found := Returning(st, &inventory.Pool{PoolSpec: inventory.PoolSpec{Template: undone.Template}}, &by.Template)
	if len(found) == 0 {
		return ""
	}
	return "; the rollback brought back " + found.String()
}

// ChangesOnlySecrets reports whether two templates have containers, and differ in nothing but their secrets.
func ChangesOnlySecrets(before *inventory.Template, after inventory.Template) bool {
	if before.Container == nil || after.Container == nil {
		return false
	}
	after.Container = new(*after.Container)
	after.Container.Secrets = before.Container.Secrets
	return after.IsEquivalent(before)
}

// UndoesOnlyJobs reports whether a rollback to a generation, which may be nil, would change a pool's scheduled jobs and nothing else.
// That cannot help its clients, and may remove a schedule, so no fix recommends it.
func UndoesOnlyJobs(st *inventory.State, p *inventory.Pool, target *inventory.Generation) bool {
	if target == nil || target.Template.Container == nil || p.Template.Container == nil {
		return false
	}
	restored := RolledBackPool(st, Intent{Kind: Undo, Pool: p, Target: target, WithSecrets: UndoesOnlySecrets(p, target)}).Template
	if restored.IsEquivalent(&p.Template) {
		return false
	}

	restored.Container = new(*restored.Container)
	restored.Container.Jobs = p.Template.Container.Jobs
	return restored.IsEquivalent(&p.Template)
}

// OnlyJobsAdvice replaces the advice to make a rollback that UndoesOnlyJobs.
const OnlyJobsAdvice = "a rollback would change only the scheduled jobs, " +
	"so check the application, its secrets and the services that it uses"
