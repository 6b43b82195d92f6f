package release

import (
	"math"

	"github.com/doproxy/doproxy/inventory"
)

// A Held pool boots its new droplets beside its source's, so that a deploy takes one boot. They pull the image, and start the
// application only when the hold ends. The source gets room under the limits first.

// BootsEarly reports whether a Held pool may have droplets of the release that it awaits.
func BootsEarly(st *inventory.State, p *inventory.Pool) bool {
	switch hold := HoldOf(st, p); {
	case !p.IsAwaiting(), hold.NeedsOperator(), hold.Reason == SourceChanged, StateOf(st, p).NeedsOperator():
		return false
	default: // also if Follow has yet to record the end of the hold
		return true
	}
}

// MayCreateLatest reports whether a new droplet of a pool's latest template could start, or run or await a release command.
func MayCreateLatest(st *inventory.State, p *inventory.Pool) bool {
	if state := p.CurrentRelease().State; state.NeedsOperator() || state == inventory.ReleaseUnverified {
		return false
	}
	return !p.IsAwaiting() || BootsEarly(st, p)
}

// MustWait reports whether a new droplet with this container, of one of the pool's templates, may start it only when the leader says so.
func MustWait(st *inventory.State, p *inventory.Pool, c *inventory.Container) bool {
	switch stable := Fallback(st, p); {
	case !p.IsReleased(c):
		return true
	case stable != nil && Same(c, stable.Template.Container):
		return false
	case Same(c, p.Template.Container):
		return p.IsAwaiting()
	}
	return c.From != "" || p.Awaits.Pool != "" // it was superseded during its create, perhaps because its release command failed
}

// RoomForSource returns how many droplets a pool leaves to its source under the cluster's limits, before it creates one of the release
// that the source has yet to serve. That is all of them until the source has one, because the account's own limit is not known.
func RoomForSource(st *inventory.State, p *inventory.Pool) int {
	source := st.Pools.Get(p.Template.Source())
	if p.IsAwaiting() {
		source = st.Pools.Get(p.Awaits.Pool)
	} else if !AwaitsSource(st, p) {
		return 0
	}
	if source == nil {
		return 0
	}

	latest, outdated := countByRelease(st, source)
	if latest == 0 {
		return math.MaxInt
	}
	firstRound := source.Desired
	if outdated > 0 {
		firstRound = min(firstRound, source.RolloutWithDefaults().MaxSurge.Of(source.Desired))
	}
	return max(0, firstRound-latest)
}

// countByRelease counts a pool's existing droplets that have its template, and those that its rollout replaces.
func countByRelease(st *inventory.State, p *inventory.Pool) (latest, outdated int) {
	r := CurrentRollout(st, p)
	hashes := p.Template.Hashes()
	for _, d := range st.PoolDroplets(p.Name) {
		switch {
		case d.ID == 0, d.Phase.Leaving():
		case r.IsOutdated(d, hashes):
			outdated++
		case !d.Adopted:
			latest++
		}
	}
	return latest, outdated
}
