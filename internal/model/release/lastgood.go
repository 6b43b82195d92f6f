package release

import (
	"cmp"
	"slices"

	"github.com/doproxy/doproxy/inventory"
)

// LastGood returns the default target of a rollback, or nil. That is the previous release that has served, unless it is known to fail.
// Commands, fixes, pages and the web UI all take it from here.
func LastGood(st *inventory.State, r *inventory.Rollout) *inventory.Generation {
	previous := Predecessor(st, r)
	if previous == nil || KnownFailure(st, previous) == "" {
		return previous
	}

	earlier := lastAlternative(st, r, func(g *inventory.Generation) bool { return IsRejected(st, g) })
	isUnfinished := IsInProgress(r) && !IsReopened(st, r)
	if earlier == nil && isUnfinished { // abandoning a rollout only keeps the droplets that serve
		return previous
	}
	return earlier
}

// Predecessor returns the release that a rollout replaces, whether it worked or not, or nil. Complete restarts count as no release.
func Predecessor(st *inventory.State, r *inventory.Rollout) *inventory.Generation {
	latest := lastServedBefore(st, r.Pool, r.Generation)
	if IsInProgress(r) {
		return latest
	}
	return cmp.Or(lastServedBefore(st, r.Pool, beforeRestarts(st, r)), latest)
}

// ReturnTarget returns the way back from a rollback that has made things worse, or nil. A linked pool follows its source instead.
func ReturnTarget(st *inventory.State, r *inventory.Rollout) *inventory.Generation {
	undone := st.Generation(r.Pool, r.Generation-1)
	switch {
	case !IsRollback(st, r), undone == nil:
		return nil
	case undone.Failure != "", undone.Template.Source() != "":
		return nil
	case KnownFailure(st, undone) == "":
		return undone
	}
	return lastAlternativeToSuggest(st, r)
}

// lastAlternativeToSuggest also accepts a release that an operator has rolled back although it worked. That is never a default.
func lastAlternativeToSuggest(st *inventory.State, r *inventory.Rollout) *inventory.Generation {
	return cmp.Or(lastAlternative(st, r, func(g *inventory.Generation) bool { return IsRejected(st, g) }),
		lastAlternative(st, r, func(g *inventory.Generation) bool { return g.Failure != "" }))
}

// KnownFailure says how an earlier generation has failed, in its pool or a linked one. It is empty unless a rollback should avoid it.
func KnownFailure(st *inventory.State, g *inventory.Generation) string {
	if own := cmp.Or(g.Failure, faultOf(g)); own != "" {
		return own
	}
	for _, linked := range Linked(st, g.Pool) {
		if hasRejectedRelease(st, linked, g.Template.Container) {
			return "linked pool " + linked.Name + " rejected it"
		}
	}
	return ""
}

// IsWorthOffering reports whether a list of releases should offer a rollback to one: it has served, its template has not failed
// since, and it differs from the pool's in more than its secrets.
func IsWorthOffering(st *inventory.State, p *inventory.Pool, g *inventory.Generation) bool {
	switch {
	case g.Completed.IsZero(), LeavesSource(p, g):
		return false
	case g.Template.IsEquivalent(&p.Template), UndoesOnlySecrets(p, g):
		return false
	}

	return !slices.ContainsFunc(st.PoolGenerations(p.Name), func(later *inventory.Generation) bool {
		isSame := later.Number >= g.Number && later.Template.IsEquivalent(&g.Template)
		return isSame && KnownFailure(st, later) != ""
	})
}

// beforeRestarts returns the number of the generation that introduced a rollout's template. Only restarts have followed it.
func beforeRestarts(st *inventory.State, r *inventory.Rollout) int64 {
	for number := r.Generation; ; number-- {
		if g := st.Generation(r.Pool, number); g == nil || g.Trigger != inventory.TriggerRestart {
			return number
		}
	}
}

// lastServedBefore returns the latest generation before a number that has served, and was not rejected since, or nil.
func lastServedBefore(st *inventory.State, pool string, number int64) *inventory.Generation {
	for _, g := range st.PoolGenerations(pool) {
		if g.Number < number && !g.Completed.IsZero() && !IsRejected(st, g) {
			return g
		}
	}
	return nil
}

// lastAlternative returns the latest generation that has served with another template than the rollout's, or nil. No later one with that
// template may be known to fail or be excluded, and returning to it must not link or unlink the pool.
func lastAlternative(st *inventory.State, r *inventory.Rollout, isExcluded func(*inventory.Generation) bool) *inventory.Generation {
	current := st.Generation(r.Pool, r.Generation)
	if current == nil {
		return nil
	}

	excluded := []*inventory.Template{&current.Template}
	for _, g := range st.PoolGenerations(r.Pool) {
		if g.Template.Source() != current.Template.Source() {
			return nil
		}
		if KnownFailure(st, g) != "" || isExcluded(g) {
			excluded = append(excluded, &g.Template)
		}
		if !g.Completed.IsZero() && !slices.ContainsFunc(excluded, g.Template.IsEquivalent) {
			return g
		}
	}
	return nil
}

// hasRejectedRelease reports whether a linked pool has tried a release of its source, and never completed it because it failed.
func hasRejectedRelease(st *inventory.State, linked *inventory.Pool, c *inventory.Container) bool {
	hasFailed := false
	for _, g := range st.PoolGenerations(linked.Name) {
		if !Same(g.Template.Container, c) {
			continue
		}
		if !g.Completed.IsZero() {
			return false
		}
		hasFailed = hasFailed || (g.Failure != "" && Reason(g.FailureReason) != OutageLasted)
	}
	return hasFailed
}
