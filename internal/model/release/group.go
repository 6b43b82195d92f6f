package release

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/running"
	"github.com/doproxy/doproxy/inventory"
)

// A group is a source and the pools linked to it. The source's template alone says which release the group runs, so a request changes
// only the source, and the linked pools follow:
//
//  1. A linked pool takes the release, and is Held until the source's release command has succeeded, a droplet of the source has
//     passed its health check, and its canary has passed. Its new droplets boot meanwhile, once the source has one.
//  2. They start. Its old droplets stay until the source has served the release.
//  3. The source replaces its droplets as usual, and completes only once each linked pool that can start has its verdict.
//  4. If the release is bad in any pool until then, the source rolls back, and the others follow that too. No pool is rolled back for an
//     outage, or for a linked pool if clients would fare worse.

// Group returns the pools that share a pool's release, including itself. The source is the first, if it exists.
func Group(st *inventory.State, p *inventory.Pool) []*inventory.Pool {
	name := cmp.Or(p.Template.Source(), p.Name)
	if source := st.Pools.Get(name); source != nil {
		return append([]*inventory.Pool{source}, Linked(st, name)...)
	}
	return Linked(st, name)
}

// Follow returns a pool's next step toward one release in its group. The writes are empty if none is due.
func Follow(st *inventory.State, p *inventory.Pool, now time.Time) Writes {
	if source := st.Pools.Get(p.Template.Source()); IsBehind(p, source) {
		return followSource(st, p, source, now)
	}
	if w := followWorkStop(st, p); !w.IsEmpty() {
		return w
	}
	if target, failed := GroupFailure(st, p); failed != nil {
		return revertGroup(st, p, target, failed, now)
	}
	if mustHoldAgain(st, p) {
		next := *p
		next.Awaits = inventory.AwaitedRelease{Pool: p.Template.Source(), Digest: p.Template.Container.Digest}
		return Writes{Pool: &next}
	}
	if w := shareSkippedGuard(st, p); !w.IsEmpty() {
		return w
	}
	if w := endHold(st, p, now); !w.IsEmpty() {
		return w
	}
	return forwardWhileEmpty(st, p)
}

// revertGroup rolls a source back to a target because a generation in its group has failed. The source keeps that generation's log.
func revertGroup(st *inventory.State, source *inventory.Pool, target, failed *inventory.Generation, now time.Time) Writes {
	message := groupFailurePrefix + failed.Pool + ", " + failed.Failure
	w := revert(st, source, target, Decision{Reason: Reason(failed.FailureReason), Message: message, Log: failed.FailureLog}, now)
	w.Ended.FailedPool = failed.Pool
	return w
}

// groupFailurePrefix precedes the name of the pool that failed in the Failure of its source. It must stay while aa59ee90 may run beside
// this version: that one does not know Generation.FailedPool, and decides by these words who may read the log.
const groupFailurePrefix = "in pool "

// FailedPool returns the pool that a generation's Failure and FailureLog are from: its own, or a linked one.
func FailedPool(g *inventory.Generation) string {
	return cmp.Or(g.FailedPool, legacyFailedPool(g), g.Pool)
}

// legacyFailedPool returns the pool that aa59ee90 has named in a group's failure, or "". Its records say nowhere else whose log they have.
func legacyFailedPool(g *inventory.Generation) string {
	rest, isOfGroup := strings.CutPrefix(g.Failure, groupFailurePrefix)
	if !isOfGroup {
		return ""
	}
	pool, _, _ := strings.Cut(rest, ",")
	return pool
}

// followSource begins the rollout of the source's release in a linked pool.
func followSource(st *inventory.State, p, source *inventory.Pool, now time.Time) Writes {
	rollout := CurrentRollout(st, source)
	intent := Intent{Kind: FollowSource, Pool: p, Source: source, SkipsGuard: rollout.SkipsGuard}
	if g := st.Generation(source.Name, rollout.Generation); g != nil {
		intent.Cause = g.Cause
	}

	w := Begin(st, intent, now)
	isReverted := w.Generation != nil && w.Generation.Trigger == inventory.TriggerRevert
	if isReverted && w.Ended.Failure == "" {
		recordFailure(w.Ended, Decision{Reason: SourceReverted, Message: "pool " + source.Name + " was rolled back"})
	}
	w.addEvent(condition.ReleaseInherited, p.Name, "took the release of pool "+source.Name+": "+source.Template.Container.Image, "")
	return w
}

// takeRelease gives a linked pool its source's release. After a rollback, it also gets the command and size that it had with it.
func takeRelease(st *inventory.State, next, source *inventory.Pool) origin {
	current := st.Pools.Get(next.Name)
	shared := source.Template.Container
	result := origin{trigger: inventory.TriggerTemplate}
	begun := st.Generation(source.Name, CurrentRollout(st, source).Generation)

	switch earlier := lastWithRelease(st, current, source, begun); {
	case Same(current.Template.Container, shared):
	case isRollback(begun) && earlier != nil:
		followRollback(st, next, earlier, begun.Trigger == inventory.TriggerRevert)
		if HasKeptAdditions(st, begun) {
			next.Template = WithAdditions(next.Template, &current.Template)
		}
		next.Awaits = inventory.AwaitedRelease{}
		result = origin{begun.Trigger, earlier.Number}
	default:
		next.Awaits = inventory.AwaitedRelease{Pool: source.Name, Digest: shared.Digest}
		if stable := Fallback(st, current); isAbandonedFor(current, stable, source) {
			AbandonRelease(st, next, stable) // the serving image may lack the commands that came with the awaited one
		}
	}

	next.PoolSpec = Inherit(next.PoolSpec, shared)
	next.Template = next.Template.WithRuntimeVersion(current)
	return result
}

// lastWithRelease returns the latest complete generation in which a linked pool had its source's current release, or nil. If that began
// with a rollback, it may have had earlier secrets.
func lastWithRelease(st *inventory.State, p, source *inventory.Pool, begun *inventory.Generation) *inventory.Generation {
	var restored *inventory.Container
	if isRollback(begun) {
		restored = cmp.Or(st.Generation(source.Name, begun.Restored), begun).Template.Container
	}

	for _, g := range st.PoolGenerations(p.Name) {
		hasRelease := Same(g.Template.Container, source.Template.Container) || Same(g.Template.Container, restored)
		if hasRelease && g.Template.Source() == source.Name && !g.Completed.IsZero() {
			return g
		}
	}
	return nil
}

// isAbandonedFor reports whether the source gave up the image that a linked pool awaits, for that of the pool's stable generation.
func isAbandonedFor(p *inventory.Pool, stable *inventory.Generation, source *inventory.Pool) bool {
	digest := source.Template.Container.Digest
	isAbandoned := p.IsAwaiting() && p.Awaits.Digest != digest
	if !isAbandoned || stable == nil {
		return false
	}
	return stable.Template.Source() == source.Name && stable.Template.Container.Digest == digest
}

// mustHoldAgain reports whether a linked pool's new droplets must leave too, because its source is Paused or Failed.
func mustHoldAgain(st *inventory.State, p *inventory.Pool) bool {
	source := st.Pools.Get(p.Template.Source())
	if source == nil || p.IsAwaiting() {
		return false
	}
	state := StateOf(st, source)
	isStopped := state == Failed || state == Paused
	return isStopped && AwaitsSource(st, p)
}

// shareSkippedGuard turns off the guard of a linked pool's rollout, if that of its source was turned off after both had begun.
func shareSkippedGuard(st *inventory.State, p *inventory.Pool) Writes {
	source := st.Rollouts.Get(p.Template.Source())
	isSkipped := IsInProgress(source) && source.SkipsGuard
	return Writes{Rollout: join(st, Intent{Pool: p, SkipsGuard: isSkipped})}
}

// AwaitsSource reports whether a linked pool keeps its old droplets, because its source has not served their successor's release yet.
// A source without droplets cannot, and holds it only for its release command.
func AwaitsSource(st *inventory.State, p *inventory.Pool) bool {
	source := st.Pools.Get(p.Template.Source())
	r := st.Rollouts.Get(p.Name)
	switch {
	case source == nil, source.Desired == 0, !IsInProgress(r):
		return false
	case isStableRelease(st, p, p.Template.Container), IsRollback(st, r): // the release has served before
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
	r := CurrentRollout(st, source)
	if StateOf(st, source) == Complete { // a rollout with nothing to replace is complete before any droplet serves
		return !r.Proven.IsZero() || servesOwnRelease(st, source)
	}
	if isStableRelease(st, source, source.Template.Container) {
		return true
	}
	return !r.Proven.IsZero() && r.Outage == nil
}

// servesOwnRelease reports whether a droplet serves that is not known to run another release than its pool's. A rollout completes without
// replacing such droplets if their records are lost meanwhile.
func servesOwnRelease(st *inventory.State, p *inventory.Pool) bool {
	diverged := running.Compare(st, p).Diverged
	return slices.ContainsFunc(st.PoolDroplets(p.Name), func(d *inventory.Droplet) bool {
		return d.Phase == inventory.Serving && !slices.Contains(diverged, d)
	})
}
