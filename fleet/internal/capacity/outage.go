package capacity

import (
	"github.com/doproxy/doproxy/fleet/internal/draft"
	"github.com/doproxy/doproxy/fleet/internal/observe"
	"github.com/doproxy/doproxy/fleet/internal/rollout"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
)

// countStranded counts the droplets in failed regions that need a substitute elsewhere. While nothing serves elsewhere it is at most
// one: if that fails too, the application is the cause.
func countStranded(p *draft.Pool) (n int) {
	if len(p.Record().Outages) == 0 {
		return 0
	}
	for _, m := range p.Droplets() {
		if isStranded(p, m) {
			n++
		}
	}
	if p.Regions.Elsewhere == observe.ElsewhereUnknown {
		return min(n, 1+max(0, n-p.Record().Desired)) // a stranded surplus must not take the place of that one
	}
	if p.Regions.Elsewhere == observe.ElsewhereDown {
		return substitutesWhileDown(p, n)
	}
	return n
}

// substitutesWhileDown returns how many stranded droplets may have a substitute while the other regions are down too. New ones would fail
// as well, until a new release works. Those that exist must not take the surge that this release needs.
func substitutesWhileDown(p *draft.Pool, stranded int) int {
	switch {
	case !release.IsRunning(p.Rollout()):
		return 0
	case p.IsRolling() && p.CountLatest(p.IsAvailable) > 0:
		return stranded
	}
	return min(stranded, max(0, p.Count().Staying-p.CountLatest(nil)-p.Record().Desired))
}

// isStranded reports whether a droplet cannot serve because its region has failed.
func isStranded(p *draft.Pool, m *draft.Droplet) bool {
	o := p.OutageOf(m.Region)
	if o == nil || !o.EndedAt.IsZero() || !p.AwaitsRegion(m) {
		return false
	}
	return o.BackSince.IsZero() || m.Phase != inventory.Serving || !m.UnhealthySince.IsZero()
}

// countStrandedLatest counts the droplets of the rollout's generation that get a substitute. It must have their generation, because the
// rollout would remove a stable one as soon as it serves.
func countStrandedLatest(p *draft.Pool) int {
	if p.Regions.Elsewhere != observe.ElsewhereUp {
		return 0
	}
	return p.CountLatest(func(m *draft.Droplet) bool { return isStranded(p, m) })
}

// isSubstituting reports whether the next droplet substitutes for one in a failed region.
func isSubstituting(p *draft.Pool, target rollout.Target) bool {
	return countStranded(p) > 0 && p.Count().Staying >= target.Desired(p)
}
