package release

import (
	"slices"

	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
)

// doubt returns why a pending release must not run without an operator, or "". In most cases, the record of its run may have been lost.
func (in input) doubt(r inventory.Release) string {
	st, p := in.state, in.pool
	rollout := release.CurrentRollout(st, p)
	g, isRetry := st.Generation(p.Name, rollout.Generation), !r.Since.IsZero()
	requested, mayBeCopy := p.Created, p.Created.Before(in.began)
	switch {
	case isRetry:
		requested, mayBeCopy = r.Since, r.Since.Before(in.began)
	case g != nil:
		requested, mayBeCopy = g.Created, g.Mod <= st.ListedAt
	}
	isRebuiltFromTags := !st.Meta.Rebuilt.IsZero() && len(p.Releases) == 0 && !release.IsInProgress(rollout) &&
		slices.ContainsFunc(in.droplets(), func(d *inventory.Droplet) bool { return d.Adopted })
	switch {
	case st.Restored > 0 && mayBeCopy, p.RestoredAt.After(requested), p.AcceptedRestore.After(requested):
		return "the store was restored from an older copy"
	case st.Meta.Rebuilt.After(requested), isRebuiltFromTags:
		return "the inventory was rebuilt"
	case !isRetry && g != nil && (g.Trigger == inventory.TriggerUndo || g.Trigger == inventory.TriggerRevert):
		return "no run is recorded, and a rollback does not start one"
	}
	for _, d := range in.unheardOfRelease() {
		if st.Droplets.Get(d.Name) == nil {
			return d.Name + " was deleted before it reported whether it ran the command"
		}
	}
	return ""
}

// inheritedDroplets returns the new droplets whose records this node did not see being written. They may come from a snapshot whose
// restore no node noticed, and have run the release command since.
func inheritedDroplets(st *inventory.State, p *inventory.Pool) []*inventory.Droplet {
	return slices.DeleteFunc(slices.Clone(st.PoolDroplets(p.Name)), func(d *inventory.Droplet) bool {
		return d.Mod > st.ListedAt || d.Phase == inventory.Serving || isSpent(d) || d.Adopted || d.ID == 0 && d.Asked.IsZero()
	})
}

// unheardOfRelease returns the inherited droplets of the current release that have not responded.
func (in input) unheardOfRelease() []*inventory.Droplet {
	return slices.DeleteFunc(slices.Clone(in.unheard), func(d *inventory.Droplet) bool {
		return in.containerOf(d).ReleaseID() != in.pool.Template.Container.ReleaseID()
	})
}

// witnesses returns the droplets that may know more about the current release than the store does.
func (in input) witnesses() []*inventory.Droplet {
	r := in.pool.CurrentRelease()
	if r.State.IsDone() {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(in.droplets()), func(d *inventory.Droplet) bool {
		return d.Phase == inventory.Deleting || !d.Adopted && (d.Served.IsZero() || in.containerOf(d).ReleaseID() != r.ID)
	})
}

// awaitedWitness returns a droplet that must be asked before the command starts, or nil. One failed request is enough for a witness,
// because imported droplets have no status unit.
func (in input) awaitedWitness() *inventory.Droplet {
	if unheard := in.unheardOfRelease(); len(unheard) > 0 {
		return unheard[0]
	}
	for _, d := range in.witnesses() {
		if o := in.seen[d.Name]; d.PrivateIPv4.IsValid() && o.heard.IsZero() && o.err == nil {
			return d
		}
	}
	return nil
}
