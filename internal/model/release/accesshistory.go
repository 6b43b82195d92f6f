package release

import (
	"github.com/doproxy/doproxy/internal/model/withdrawn"
	"github.com/doproxy/doproxy/inventory"
)

// copyChangesAccess reports whether copying a field from b would change the access of a. Unlike Field.Differs, it ignores what cannot be
// copied, such as host scripts when only one template has a container.
func copyChangesAccess(field *withdrawn.Field, a, b *inventory.Template) bool {
	if field.Copy == nil {
		return false
	}
	mixed := *a
	field.Copy(&mixed, b)
	return ChangedAccess(a, &mixed) != ""
}

// accessChange describes how a field got its current value. It is zero if the history does not say.
type accessChange struct {
	isSeparate   bool // the image, variables and secrets stayed the same
	isSuperseded bool // another generation has begun since
	isComplete   bool // a rollout with the value has completed, or had no droplet to replace
	isRemoval    bool // an admin has removed a key or script
}

func lastAccessChange(st *inventory.State, p *inventory.Pool, field *withdrawn.Field) accessChange {
	change := accessChange{isComplete: IsUntried(st, p)}
	history := st.PoolGenerations(p.Name) // the newest first
	for i := 1; i < len(history); i++ {
		newer := history[i-1]
		older := history[i]
		if !newer.Completed.IsZero() || newer.LastState == string(Untried) {
			change.isComplete = true
		}
		if copyChangesAccess(field, &older.Template, &newer.Template) {
			change.isSeparate = Same(older.Template.Container, newer.Template.Container)
			return change
		}
		change.isSuperseded = true
	}
	return accessChange{}
}

// restoreKeeping gives a pool the template of a generation, except for the changes of access that stay.
func restoreKeeping(st *inventory.State, p *inventory.Pool, g *inventory.Generation, stays func(accessChange) bool) {
	current := *p
	p.RestoreTemplate(g)
	for _, field := range withdrawn.Fields {
		if !copyChangesAccess(&field, &p.Template, &current.Template) {
			continue
		}
		withEarlierField := current.Template
		field.Copy(&withEarlierField, &p.Template)
		change := lastAccessChange(st, p, &field)
		change.isRemoval = returnsRemovedAccess(st, &current, &withEarlierField)
		if stays(change) {
			field.Copy(&p.Template, &current.Template)
		}
	}
}

// AbandonRelease gives a container pool the template that still serves. A change of access stays, unless it came with the abandoned
// release, whose failure it may have caused. A removal always stays.
func AbandonRelease(st *inventory.State, p *inventory.Pool, serving *inventory.Generation) {
	restoreKeeping(st, p, serving, func(c accessChange) bool { return c.isSeparate || c.isSuperseded || c.isRemoval })
}

// followRollback gives a linked pool an earlier template. A change of access that has succeeded on its own is no part of the source's
// release, and stays. So does a removal if the rollback is automatic. The API checks who requests any other.
func followRollback(st *inventory.State, p *inventory.Pool, earlier *inventory.Generation, isAutomatic bool) {
	restoreKeeping(st, p, earlier, func(c accessChange) bool {
		hasSucceededAlone := c.isSeparate && c.isComplete
		return hasSucceededAlone || isAutomatic && c.isRemoval
	})
}
