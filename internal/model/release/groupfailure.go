package release

import (
	"fmt"
	"slices"

	"github.com/doproxy/doproxy/internal/model/judge"
	"github.com/doproxy/doproxy/inventory"
)

// GroupFailure returns the generation that a source must return to, because its release is bad in it or in a linked pool, and the
// generation that failed. Both are nil otherwise. source may be nil.
func GroupFailure(st *inventory.State, source *inventory.Pool) (target, failed *inventory.Generation) {
	if source == nil || !mayRollBackGroup(st, source) {
		return nil, nil
	}
	target = previousRelease(st, source)
	if target == nil {
		return nil, nil
	}
	if failed = blamedGeneration(st, source); failed != nil {
		return target, failed
	}
	if wouldRollbackHarm(st, source) {
		return nil, nil
	}
	for _, p := range Linked(st, source.Name) {
		if failed = blamedGeneration(st, p); failed != nil && isRepairedBy(st, p, source, target) {
			return target, failed
		}
	}
	return nil, nil
}

// wouldRollbackHarm reports whether clients would fare worse with a group's previous release, as when a migration has broken it.
func wouldRollbackHarm(st *inventory.State, source *inventory.Pool) bool {
	if CurrentRollout(st, source).IsStableBroken {
		return true
	}
	return slices.ContainsFunc(append(Linked(st, source.Name), source), func(p *inventory.Pool) bool {
		r := CurrentRollout(st, p)
		hasServed := IsRolledOut(r) || HasNewServed(st, r) // a complete rollout has no new droplets
		servesRelease := !IsBehind(p, st.Pools.Get(p.Template.Source())) && hasServed && StateOf(st, p) != Failed
		return servesRelease && judge.IsWorse(float64(r.Errors.OldPercent)/allFail, r.Errors.NewPercent)
	})
}

func mayRollBackGroup(st *inventory.State, source *inventory.Pool) bool {
	switch {
	case len(Linked(st, source.Name)) == 0:
		return false
	case !source.CurrentRelease().State.IsDone(): // no pool has begun
		return false
	case IsRollback(st, CurrentRollout(st, source)), servesUnfinishedFix(st, source), CarriesAccessChange(st, source):
		return false
	}
	hasServed := hasServedRelease(st, source) || wasRolledOutBefore(st, source)
	isFinal := hasServed && isStableRelease(st, source, source.Template.Container)
	return !isFinal || hasReopenedLinkedPool(st, source)
}

// wasRolledOutBefore reports whether a source's release has replaced its predecessor in an earlier generation, as before a restart. A
// generation that had no droplet to replace is complete from its creation.
func wasRolledOutBefore(st *inventory.State, source *inventory.Pool) bool {
	for _, g := range st.PoolGenerations(source.Name) { // the newest first
		if g.Completed.IsZero() { // it has replaced nothing
			continue
		}
		if !Same(g.Template.Container, source.Template.Container) {
			return false
		}
		if g.Completed.After(g.Created) {
			return true
		}
	}
	return false
}

// previousRelease returns the latest generation in which a source has served another release that was not rejected, or nil.
func previousRelease(st *inventory.State, source *inventory.Pool) *inventory.Generation {
	for _, g := range st.PoolGenerations(source.Name) {
		isGood := !g.Completed.IsZero() && !IsRejected(st, g)
		isOtherRelease := CanShare(&g.Template) && !Same(g.Template.Container, source.Template.Container)
		if isGood && isOtherRelease {
			return g
		}
	}
	return nil
}

// blamedGeneration returns a pool's latest generation if it has failed because of its release, and otherwise nil.
func blamedGeneration(st *inventory.State, p *inventory.Pool) *inventory.Generation {
	r := st.Rollouts.Get(p.Name)
	if Survivor(st, p) == nil || r.Outage != nil {
		return nil
	}
	return st.Generation(p.Name, r.Generation)
}

// isRepairedBy reports whether rolling a source back to a target would help a linked pool that has failed.
func isRepairedBy(st *inventory.State, p, source *inventory.Pool, target *inventory.Generation) bool {
	survivor := Survivor(st, p)
	if !LeavesSource(p, survivor) || IsBehind(p, source) { // it did not fail with this release
		return false
	}
	// If only secrets or variables have changed, they are not the cause in a pool that has never run the image.
	image := target.Template.Container.Digest
	return image != source.Template.Container.Digest || image == survivor.Template.Container.Digest
}

// ownerOfFailure returns the pool whose rollback ends a pool's failed rollout: its source, if the release came from there.
func ownerOfFailure(st *inventory.State, p *inventory.Pool) string {
	if stable := stableOf(st, p); stable != nil && LeavesSource(p, stable) {
		return p.Template.Source()
	}
	return p.Name
}

// DescribeSplit says that a linked pool has failed with a release that its source keeps, and how to end that. Both are "" otherwise.
func DescribeSplit(st *inventory.State, p *inventory.Pool) (message, fix string) {
	source := st.Pools.Get(p.Template.Source())
	survivor := Survivor(st, p)
	if source == nil || survivor == nil || !LeavesSource(p, survivor) {
		return "", ""
	}
	if StateOf(st, source) != Complete || hasSourceNoWayBack(st, p) {
		return "", ""
	}

	message = fmt.Sprintf("pool %s runs %s, and pool %s keeps %s", source.Name, source.Template.Container.Image,
		p.Name, survivor.Template.Container.Image)
	if source.Template.Container.Image == survivor.Template.Container.Image {
		message = fmt.Sprintf("pool %s runs the new release, and pool %s keeps the previous one", source.Name, p.Name)
	}
	return message, "or roll both back with " + UndoCommand(st, source)
}
