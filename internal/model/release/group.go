package release

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/doproxy/doproxy/inventory"
)

// A group is a source and the pools linked to it. The source's template alone says which release the group runs, so a request changes
// only the source, and the linked pools follow:
//
//  1. A linked pool takes the release, and is Held until the source's release command has succeeded and its canary has passed. Its new
//     droplets boot meanwhile, once the source has one.
//  2. They start. Its old droplets stay until the source has served the release.
//  3. If the release is bad in any pool, the source rolls back, and the others follow that too. An outage rolls back no pool.

// Follow returns a pool's next step toward one release in its group. The writes are empty if none is due.
func Follow(st *inventory.State, p *inventory.Pool, now time.Time) Writes {
	if source := st.Pools.Get(p.Template.Source()); IsBehind(p, source) {
		return followSource(st, p, source, now)
	}
	if target, failed := GroupFailure(st, p); failed != nil {
		message := "in pool " + failed.Pool + ", " + failed.Failure
		decision := Decision{Reason: Reason(failed.FailureReason), Message: message, Log: failed.FailureLog}
		return revert(st, p, target, decision, now)
	}
	if mustHoldAgain(st, p) {
		next := *p
		next.Awaits = inventory.AwaitedRelease{Pool: p.Template.Source(), Digest: p.Template.Container.Digest}
		return Writes{Pool: &next}
	}
	if w := shareSkippedGuard(st, p); !w.IsEmpty() {
		return w
	}
	return endHold(st, p, now)
}

// followSource begins the rollout of the source's release in a linked pool.
func followSource(st *inventory.State, p, source *inventory.Pool, now time.Time) Writes {
	rollout := inventory.CurrentRollout(st, source)
	intent := Intent{Kind: FollowSource, Pool: p, Source: source, SkipsGuard: rollout.SkipsGuard}
	if g := st.Generation(source.Name, rollout.Generation); g != nil {
		intent.Cause = g.Cause
	}

	w := Begin(st, intent, now)
	if len(w.Generations) > 0 && w.Generations[0].Trigger == inventory.TriggerRevert && w.Generations[1].Failure == "" {
		recordFailure(w.Generations[1], Decision{Reason: SourceReverted, Message: "pool " + source.Name + " was rolled back"})
	}
	w.addEvent(EventInherited, p.Name, "took the release of pool "+source.Name+": "+source.Template.Container.Image, "")
	return w
}

// takeRelease gives a linked pool its source's release. After a rollback, it also gets the command and size that it had with it.
func takeRelease(st *inventory.State, next, source *inventory.Pool) origin {
	current, shared := st.Pools.Get(next.Name), source.Template.Container
	result := origin{trigger: inventory.TriggerTemplate}
	begun := st.Generation(source.Name, inventory.CurrentRollout(st, source).Generation)

	switch earlier := lastWithRelease(st, current, source); {
	case Same(current.Template.Container, shared):
	case isRollback(begun) && earlier != nil:
		next.RestoreTemplate(earlier)
		next.Awaits = inventory.AwaitedRelease{}
		result = origin{begun.Trigger, earlier.Number}
	default:
		next.Awaits = inventory.AwaitedRelease{Pool: source.Name, Digest: shared.Digest}
		if stable := st.StableGeneration(current); isAbandonedFor(current, stable, source) {
			next.RestoreTemplate(stable) // the serving image may lack the commands that came with the awaited one
		}
	}

	next.PoolSpec = Inherit(next.PoolSpec, shared)
	next.Template = st.WithRuntimeVersion(current, next.Template, false)
	return result
}

// lastWithRelease returns the latest complete generation in which a linked pool had its source's current release, or nil.
func lastWithRelease(st *inventory.State, p, source *inventory.Pool) *inventory.Generation {
	for _, g := range st.PoolGenerations(p.Name) {
		if !g.Completed.IsZero() && g.Template.Source() == source.Name && Same(g.Template.Container, source.Template.Container) {
			return g
		}
	}
	return nil
}

// isAbandonedFor reports whether the source gave up the image that a linked pool awaits, for that of the pool's stable generation.
func isAbandonedFor(p *inventory.Pool, stable *inventory.Generation, source *inventory.Pool) bool {
	digest := source.Template.Container.Digest
	isAbandoned := p.IsAwaiting() && p.Awaits.Digest != digest
	return isAbandoned && stable != nil && stable.Template.Source() == source.Name && stable.Template.Container.Digest == digest
}

// mustHoldAgain reports whether a linked pool's new droplets must leave too, because its source has failed without a rollback.
func mustHoldAgain(st *inventory.State, p *inventory.Pool) bool {
	source := st.Pools.Get(p.Template.Source())
	return source != nil && !p.IsAwaiting() && StateOf(st, source) == Failed && AwaitsSource(st, p)
}

// shareSkippedGuard turns off the guard of a linked pool's rollout, if that of its source was turned off after both had begun.
func shareSkippedGuard(st *inventory.State, p *inventory.Pool) Writes {
	source := st.Rollouts.Get(p.Template.Source())
	isSkipped := source != nil && source.SkipsGuard && source.Phase != inventory.RolloutComplete
	return Writes{Rollout: join(st, Intent{Pool: p, SkipsGuard: isSkipped})}
}

// endHold lets a held pool begin, once nothing is left to wait for. A pool that never wakes with its previous release needs no trial.
func endHold(st *inventory.State, p *inventory.Pool, now time.Time) Writes {
	r := st.Rollouts.Get(p.Name)
	skipsTrial := r != nil && r.IsUntried && p.WakesWithLatest()
	if HoldOf(st, p).Reason != NotHeld || (p.Awaits.Pool == "" && !skipsTrial) {
		return Writes{}
	}

	w := Writes{Pool: WithoutHold(p)}
	if r == nil {
		return w
	}
	w.Rollout = new(*r)
	w.Rollout.Since = now // the wait does not count toward deadlines
	if r.Paused == nil {
		w.Rollout.Outage = nil // its new droplets have left
		w.Rollout.Crashes = nil
	}
	if r.IsUntried && w.Pool.WakesWithLatest() {
		w.Rollout.IsUntried = false
		w.Rollout.Stable = r.Generation
	}
	return w
}

// WithoutHold returns a pool as it is once it is no longer Held.
func WithoutHold(p *inventory.Pool) *inventory.Pool {
	next := *p
	next.Awaits = inventory.AwaitedRelease{}
	return &next
}

// GroupFailure returns the generation that a source must return to, because its release is bad in it or in a linked pool, and the
// generation that failed. Both are nil otherwise. A failed release command needs no rollback, because no pool has begun.
func GroupFailure(st *inventory.State, source *inventory.Pool) (target, failed *inventory.Generation) {
	if source == nil || !source.CurrentRelease().State.IsDone() {
		return nil, nil
	}
	linked := Linked(st, source.Name)
	if len(linked) == 0 || IsRollback(st, inventory.CurrentRollout(st, source)) { // a rollback is not rolled back
		return nil, nil
	}
	for _, p := range append(linked, source) {
		failed = cmp.Or(blamedGeneration(st, p, source), failed)
	}
	if failed == nil {
		return nil, nil
	}

	for _, g := range st.PoolGenerations(source.Name) {
		isGood := !g.Completed.IsZero() && !IsRejected(st, g)
		if isGood && CanShare(&g.Template) && !Same(g.Template.Container, source.Template.Container) {
			return g, failed
		}
	}
	return nil, nil
}

// blamedGeneration returns the generation in which a pool of a group has found the source's release to be bad, or nil.
func blamedGeneration(st *inventory.State, p, source *inventory.Pool) *inventory.Generation {
	survivor := Survivor(st, p)
	if survivor == nil || st.Rollouts.Get(p.Name).Outage != nil {
		return nil
	}
	if isOfRelease := p == source || (LeavesSource(p, survivor) && !IsBehind(p, source)); !isOfRelease {
		return nil
	}
	return st.Generation(p.Name, st.Rollouts.Get(p.Name).Generation)
}

// AwaitsSource reports whether a linked pool keeps its old droplets, because its source has not served their successor's release yet.
// A source without droplets cannot, and holds it only for its release command.
func AwaitsSource(st *inventory.State, p *inventory.Pool) bool {
	source := st.Pools.Get(p.Template.Source())
	if source == nil || source.Desired == 0 || StateOf(st, p).HasEnded() {
		return false
	}
	stable := st.Generation(p.Name, st.Rollouts.Get(p.Name).Stable)
	isSameRelease := stable != nil && Same(stable.Template.Container, p.Template.Container)
	if isSameRelease || IsRollback(st, st.Rollouts.Get(p.Name)) {
		return false
	}
	return IsBehind(p, source) || !hasServedRelease(st, source)
}

// yieldsToSource reports whether a linked pool creates no replacement yet, because its source has no droplet of the release. It could
// otherwise take the last room under a limit, and then wait for a source that has none.
func yieldsToSource(st *inventory.State, p *inventory.Pool) bool {
	if !AwaitsSource(st, p) {
		return false
	}
	latest, _ := countByRelease(st, st.Pools.Get(p.Template.Source()))
	return latest == 0
}

// hasServedRelease reports whether a droplet of a source has proved its current release.
func hasServedRelease(st *inventory.State, source *inventory.Pool) bool {
	r := inventory.CurrentRollout(st, source)
	if StateOf(st, source) == Complete { // a rollout with nothing to replace is complete before any droplet serves
		isServing := func(d *inventory.Droplet) bool { return d.Phase == inventory.Serving }
		return !r.Proven.IsZero() || slices.ContainsFunc(st.PoolDroplets(source.Name), isServing)
	}
	stable := st.Generation(source.Name, r.Stable)
	isSameRelease := stable != nil && Same(stable.Template.Container, source.Template.Container)
	return isSameRelease || (!r.Proven.IsZero() && r.Outage == nil)
}

// HoldReason is what a Held pool waits for in another pool.
type HoldReason int

// The reasons of a hold. The last four need an operator.
const (
	NotHeld HoldReason = iota
	SourceChanged
	SourceMigrates
	SourceHasCanary
	SourceHasOtherImage
	SourceCommandFailed
	SourceIsPaused
	SourceIsEmpty
)

// Hold says why a pool must still await another's release.
type Hold struct {
	Reason       HoldReason
	pool, source *inventory.Pool
}

// HoldOf returns what a pool waits for.
func HoldOf(st *inventory.State, p *inventory.Pool) Hold {
	source := st.Pools.Get(p.Awaits.Pool)
	if !p.IsAwaiting() || source == nil || source.Template.Container == nil {
		return Hold{}
	}

	hold := Hold{pool: p, source: source}
	switch run, r := source.CurrentRelease(), inventory.CurrentRollout(st, source); {
	case p.Template.Source() != "" && IsBehind(p, source):
		hold.Reason = SourceChanged
	case source.Template.Container.Digest != p.Awaits.Digest:
		hold.Reason = SourceHasOtherImage
	case run.State.NeedsOperator():
		hold.Reason = SourceCommandFailed
	case r.Paused != nil:
		hold.Reason = SourceIsPaused
	case !run.State.IsDone() && source.Desired == 0:
		hold.Reason = SourceIsEmpty
	case !run.State.IsDone():
		hold.Reason = SourceMigrates
	case r.Phase == inventory.RolloutCanary:
		hold.Reason = SourceHasCanary
	}
	return hold
}

// NeedsOperator reports whether only a command ends the hold.
func (h Hold) NeedsOperator() bool { return h.Reason >= SourceHasOtherImage }

// Message describes the hold, or is empty without one.
func (h Hold) Message() string {
	if h.Reason == NotHeld {
		return ""
	}
	return fmt.Sprintf("pool %s waits for pool %s, %s", h.pool.Name, h.source.Name, map[HoldReason]string{
		SourceChanged:       "whose release has changed",
		SourceMigrates:      "which runs the release command first",
		SourceHasCanary:     "whose canary must pass first",
		SourceHasOtherImage: "which now has another image",
		SourceCommandFailed: "where " + h.source.CurrentRelease().Message,
		SourceIsPaused:      "whose rollout is paused",
		SourceIsEmpty:       "which has no droplet for its release command",
	}[h.Reason])
}

// Fix says how to end a hold that needs an operator.
func (h Hold) Fix() string {
	switch h.Reason {
	case SourceHasOtherImage:
		return fmt.Sprintf("run `doproxy deploy %s %s`", h.pool.Name, h.source.Template.Container.Image)
	case SourceIsEmpty:
		return "run `doproxy scale " + h.source.Name + "=1`"
	}
	return "see `doproxy rollout status " + h.source.Name + "`"
}
