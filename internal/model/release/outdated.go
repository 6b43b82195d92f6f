package release

import (
	"slices"

	"github.com/doproxy/doproxy/inventory"
)

// Outdated returns the names of the droplets that a rollout replaces now, as far as the pool can spare them.
func Outdated(o Observation, t Target) []string {
	m := newMachine(o)
	m.permit = t.Permit
	hashes := stableHashes(o.State, o.Rollout)
	isStable := func(d Droplet) bool { return slices.Contains(hashes, d.TemplateHash) }

	var all []Droplet
	switch {
	case m.isReplacing():
		all = slices.DeleteFunc(m.staying(), func(d Droplet) bool { return !d.IsOutdated })
	case t.Canaries == 0, m.isHalted(), len(hashes) == 0:
		return nil
	default:
		all = m.superseded(isStable)
	}

	isEmpty := !m.Pool.Worker && m.count(Droplet.isServing) == 0
	// In a pool that grew from zero, only the new template is known to work once it is proven.
	isOvertaken := !m.servesOld() && m.isProven()
	isSpared := func(d Droplet) bool {
		switch {
		case d.isServing():
			return false
		case d.Adopted: // it may already have clients
			return true
		case isEmpty && d.MayServe:
			return true
		case isOvertaken && d.Health == inventory.Down:
			return false
		}
		return isStable(d) // it is known to work
	}
	return names(slices.DeleteFunc(all, isSpared))
}

// superseded returns the droplets of unfinished rollouts that leave while a canary is analyzed. Those that have replaced stable droplets
// stay unless they were rejected, so that the pool does not buy the release before theirs again.
func (m *machine) superseded(isStable func(Droplet) bool) (all []Droplet) {
	rejections := RejectionsOf(m.State, m.Pool, m.Rollout)
	isBaseline := func(d Droplet) bool { return isStable(d) || d.TemplateHash == "" }
	lacksBaseline := m.Rollout.IsStableBroken || m.countStaying(isBaseline) < m.size()
	for _, d := range m.staying() {
		isNeeded := lacksBaseline && d.isServing()
		switch {
		case isBaseline(d), d.Generation == m.Rollout.Generation:
		case !isNeeded, rejections.Has(d.Droplet):
			all = append(all, d)
		}
	}
	return all
}

// servesOld reports whether a droplet of an earlier generation serves.
func (m *machine) servesOld() bool {
	return slices.ContainsFunc(m.Droplets, func(d Droplet) bool { return d.isServing() && d.Generation != m.Rollout.Generation })
}
