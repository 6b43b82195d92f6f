package release

import (
	"slices"

	"github.com/doproxy/doproxy/inventory"
)

// IsWorthKeeping reports whether a rollout keeps the droplets of its stable generation that it replaces, so that returning to them takes
// seconds. A rollback by request keeps them until it has shown that it works.
func IsWorthKeeping(st *inventory.State, r *inventory.Rollout) bool {
	g := st.Generation(r.Pool, r.Generation)
	switch {
	case !isRollback(g):
		return true
	case g.Trigger == inventory.TriggerRevert:
		return false
	case IsInProgress(r):
		return true
	}
	return r.Guard != nil && r.Guard.Verdict == inventory.VerdictFailed
}

// Keeps reports whether a rollout, which may be nil, keeps a droplet that it has replaced.
func Keeps(st *inventory.State, p *inventory.Pool, r *inventory.Rollout, d *inventory.Droplet) bool {
	if r == nil || !IsWorthKeeping(st, r) {
		return false
	}
	if !IsWorthRestoring(d) || slices.Contains(p.Template.Hashes(), d.TemplateHash) { // a restart keeps none
		return false
	}
	return hasStableTemplate(st, r, d)
}

// IsWorthRestoring reports whether a rollout has replaced a droplet whose template and build are known to work. A replacement for max_age
// or rebalancing that never passed its trial may have booted a broken build.
func IsWorthRestoring(d *inventory.Droplet) bool {
	if d.ReasonType != inventory.ReasonOutdated || d.TemplateHash == "" {
		return false
	}
	return !d.Served.IsZero() && !d.IsOnTrial
}

// MayRestore reports whether a rollout, which may be nil, could yet use a droplet that an earlier one has kept.
func MayRestore(st *inventory.State, p *inventory.Pool, r *inventory.Rollout, d *inventory.Droplet) bool {
	if !IsInProgress(r) {
		return false
	}
	if !r.IsOutdated(d, p.Template.Hashes()) {
		return true
	}
	return Fallback(st, p) != nil && hasStableTemplate(st, r, d)
}
