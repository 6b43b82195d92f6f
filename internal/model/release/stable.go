package release

import (
	"slices"
	"strings"

	"github.com/doproxy/doproxy/inventory"
)

// The stable release is the newest one that has replaced its predecessor in service. A pool grows with it while a newer one is on trial,
// and returns to it if that fails.

// stableOf returns the stable generation of a pool, or nil if none is stored.
func stableOf(st *inventory.State, p *inventory.Pool) *inventory.Generation {
	return st.Generation(p.Name, CurrentRollout(st, p).Stable)
}

// isStableRelease reports whether a pool's stable generation has the image, environment and secrets of a container.
func isStableRelease(st *inventory.State, p *inventory.Pool, c *inventory.Container) bool {
	stable := stableOf(st, p)
	return stable != nil && Same(stable.Template.Container, c)
}

// hasStableTemplate reports whether a droplet was created from the stable template of a rollout.
func hasStableTemplate(st *inventory.State, r *inventory.Rollout, d *inventory.Droplet) bool {
	return slices.Contains(stableHashes(st, r), d.TemplateHash)
}

func stableHashes(st *inventory.State, r *inventory.Rollout) []string {
	stable := st.Generation(r.Pool, r.Stable)
	if stable == nil {
		return nil
	}
	return stable.Template.Hashes()
}

// hasTakenOver reports whether a rollout's release is proven and gets all new requests, although old droplets may still drain.
func hasTakenOver(st *inventory.State, p *inventory.Pool, r *inventory.Rollout) bool {
	if r.Proven.IsZero() || hasFatalCrash(r) {
		return false
	}
	if p.IsAwaiting() { // its source has failed since
		return false
	}
	hashes := p.Template.Hashes()
	return !slices.ContainsFunc(st.PoolDroplets(p.Name), func(d *inventory.Droplet) bool {
		isReplaceable := d.Phase == inventory.Serving && !d.Protected
		return isReplaceable && r.IsOutdated(d, hashes)
	})
}

// servesUnfinishedFix reports whether the stable release is broken, and droplets of a superseded one serve in its place. A rollback would
// remove those.
func servesUnfinishedFix(st *inventory.State, p *inventory.Pool) bool {
	r := CurrentRollout(st, p)
	if !r.IsStableBroken {
		return false
	}
	rejections := RejectionsOf(st, p, r)
	return slices.ContainsFunc(st.PoolDroplets(p.Name), func(d *inventory.Droplet) bool {
		isOld := d.Phase == inventory.Serving && !IsNew(st, r, d)
		isOtherRelease := isOld && !hasStableTemplate(st, r, d)
		return isOtherRelease && rejections.Rank(d) == RankSuperseded
	})
}

// restoredBy returns the generation that a rollback returns to, if that has served before. Otherwise it returns nil.
func restoredBy(st *inventory.State, r *inventory.Rollout) *inventory.Generation {
	begun := st.Generation(r.Pool, r.Generation)
	if begun == nil {
		return nil
	}
	restored := st.Generation(r.Pool, begun.Restored)
	if restored == nil || restored.Completed.IsZero() {
		return nil
	}
	return restored
}

// Fallback returns the stable generation, if a pool can use it in place of its latest template. Otherwise it returns nil.
// Target.Fallback says whether new droplets do so now.
func Fallback(st *inventory.State, p *inventory.Pool) *inventory.Generation {
	r := st.Rollouts.Get(p.Name)
	if IsRolledOut(r) {
		return nil
	}
	stable := st.Generation(p.Name, r.Stable)
	if stable == nil || stable.Template.IsEquivalent(&p.Template) {
		return nil
	}

	isRejectedNow := p.IsFailing(r.Stable) && strings.HasPrefix(p.RefusedField, "template.")
	isRejected := r.IsStableRejected || isRejectedNow
	switch {
	case !p.IsReleased(stable.Template.Container): // its droplets would never start
		return nil
	case isRejected && isUnobstructed(r): // as when its image was deleted
		return nil
	case p.IsFailing(r.Generation):
		return stable
	case restoredBy(st, r) != nil && p.IsReleased(p.Template.Container): // a rollback needs no trial
		return nil
	}
	return stable
}

// HoldsGrowthBack reports whether failed creates keep a pool below its size, as opposed to delaying a generation that it can do without.
func HoldsGrowthBack(st *inventory.State, p *inventory.Pool) bool {
	r := st.Rollouts.Get(p.Name)
	if p.FailedGeneration == 0 || !IsInProgress(r) {
		return true
	}
	switch stable := Fallback(st, p); {
	case stable == nil:
		return p.FailedGeneration == r.Generation
	case p.FailedGeneration == stable.Number:
		return !isUnobstructed(r) || !ServesLatest(st, r)
	case !isUnobstructed(r):
		return false
	}

	missing := p.Desired
	for _, d := range st.PoolDroplets(p.Name) {
		if !d.Phase.Leaving() && d.Generation != r.Generation {
			missing--
		}
	}
	// The places that max_unavailable has freed are for the latest generation.
	return missing > 0 && missing <= p.Rollout.WithDefaults().MaxUnavailable.Of(p.Desired)
}

// GenerationOnTrial returns the latest generation while its droplets do not count toward the pool's size, and otherwise zero.
func GenerationOnTrial(st *inventory.State, p *inventory.Pool) int64 {
	if Fallback(st, p) == nil {
		return 0
	}
	r := st.Rollouts.Get(p.Name)
	if ServesLatest(st, r) && !p.IsFailing(r.Generation) {
		return 0
	}
	return r.Generation
}

// ServesLatest reports whether a droplet of a rollout's generation is in service.
func ServesLatest(st *inventory.State, r *inventory.Rollout) bool {
	return slices.ContainsFunc(st.PoolDroplets(r.Pool), func(d *inventory.Droplet) bool {
		return d.Generation == r.Generation && d.Phase == inventory.Serving
	})
}

// IsAbandoned reports whether a generation's failures say nothing about the droplets that a pool can still create: its rollout was
// superseded, or DigitalOcean rejects its template. r may be nil.
func IsAbandoned(r *inventory.Rollout, generation int64) bool {
	switch {
	case r == nil, generation == 0, generation == r.Generation:
		return false
	case generation == r.Stable:
		return r.IsStableRejected
	}
	return true
}
