package release

import "github.com/doproxy/doproxy/inventory"

// accessField copies a field of a container pool's template that ChangedAccess compares.
type accessField func(to, from *inventory.Template)

var accessFields = []accessField{
	func(to, from *inventory.Template) { to.Tags = from.Tags },
	func(to, from *inventory.Template) { to.SSHKeys = from.SSHKeys },
	func(to, from *inventory.Template) { // a VPC is in one region, and variants have their own
		to.VPC = from.VPC
		to.Region = from.Region
		to.Variants = from.Variants
	},
	func(to, from *inventory.Template) {
		if to.Container != nil && from.Container != nil {
			to.Container = new(*to.Container)
			to.Container.HostScripts = from.Container.HostScripts
		}
	},
}

func (copyField accessField) differs(a, b *inventory.Template) bool {
	mixed := *a
	copyField(&mixed, b)
	return ChangedAccess(a, &mixed) != ""
}

// accessChange describes how a field got its current value. It is zero if the history does not say.
type accessChange struct {
	isSeparate   bool // the image, variables and secrets stayed the same
	isSuperseded bool // another generation has begun since
	isComplete   bool // a rollout with the value has completed, or had no droplet to replace
	isRemoval    bool // an admin has removed a key or script
}

func lastAccessChange(st *inventory.State, p *inventory.Pool, field accessField) accessChange {
	change := accessChange{isComplete: IsUntried(st, p)}
	history := st.PoolGenerations(p.Name) // the newest first
	for i := 1; i < len(history); i++ {
		newer := history[i-1]
		older := history[i]
		if !newer.Completed.IsZero() || newer.LastState == string(Untried) {
			change.isComplete = true
		}
		if field.differs(&older.Template, &newer.Template) {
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
	for _, field := range accessFields {
		if !field.differs(&p.Template, &current.Template) {
			continue
		}
		withEarlierField := current.Template
		field(&withEarlierField, &p.Template)
		change := lastAccessChange(st, p, field)
		change.isRemoval = returnsRemovedAccess(st, &current, &withEarlierField)
		if stays(change) {
			field(&p.Template, &current.Template)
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
