package release

import "github.com/doproxy/doproxy/inventory"

// AsServing returns a pool with the release that serves its clients, which is what a backup needs. That is p itself, unless a rollout has
// yet to replace the stable release. A linked pool gets the release that serves in its source, as it would from a restore.
func AsServing(st *inventory.State, p *inventory.Pool) *inventory.Pool {
	serving := withServingTemplate(st, p)
	source := st.Pools.Get(p.Template.Source())
	if source == nil {
		return serving
	}

	source = withServingTemplate(st, source)
	if !IsBehind(serving, source) {
		return serving
	}
	linked := *serving
	linked.PoolSpec = Inherit(serving.PoolSpec, source.Template.Container)
	return &linked
}

// withServingTemplate is AsServing without regard to a pool's source.
func withServingTemplate(st *inventory.State, p *inventory.Pool) *inventory.Pool {
	stable := Fallback(st, p)
	if stable == nil || isStableReplaced(st, p) || breaksLinks(st, p, &stable.Template) {
		return p
	}

	serving := *p
	AbandonRelease(st, &serving, stable)
	return &serving
}

// isStableReplaced reports whether clients no longer depend on a pool's stable release, although its rollout has not completed.
func isStableReplaced(st *inventory.State, p *inventory.Pool) bool {
	r := CurrentRollout(st, p)
	switch {
	case r.IsUntried: // no release serves, so the last deploy stands
		return true
	case r.IsStableBroken && ServesLatest(st, r):
		return true
	}
	return hasTakenOver(st, p, r) || servesUnfinishedFix(st, p)
}

// breaksLinks reports whether an earlier template of a pool does not fit the links that exist now.
func breaksLinks(st *inventory.State, p *inventory.Pool, earlier *inventory.Template) bool {
	if earlier.Source() != p.Template.Source() {
		return true
	}
	return !CanShare(earlier) && len(Linked(st, p.Name)) > 0
}
