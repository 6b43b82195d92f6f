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
	case m.hasFailedCanary():
		return m.namesOf(func(d Droplet) bool { return m.isNew(d) && d.isServing() })
	case m.isHalted():
		return m.stranded()
	case m.isReplacing():
		all = slices.DeleteFunc(m.staying(), func(d Droplet) bool { return !d.IsOutdated })
	case t.Canaries > 0 && len(hashes) > 0:
		all = m.superseded(isStable)
	}

	if !m.Pool.Worker && m.count(Droplet.isServing) == 0 {
		all = m.spareFirstToServe(all, t, isStable)
	}
	return names(m.spareBooting(all, isStable))
}

// spareBooting drops the booting droplets that are known to work, or may already have clients.
func (m *machine) spareBooting(all []Droplet, isStable func(Droplet) bool) []Droplet {
	// In a pool that grew from zero, only the new template is known to work once it is proven.
	isOvertaken := !m.servesOld() && m.isProven() && !m.permit.RestartsKept
	return slices.DeleteFunc(all, func(d Droplet) bool {
		switch {
		case d.isServing():
			return false
		case d.Adopted:
			return true
		case isOvertaken && d.Health == inventory.Down:
			return false
		}
		return isStable(d)
	})
}

// spareFirstToServe drops the booting droplets that may end the outage of a pool in which none serves.
func (m *machine) spareFirstToServe(all []Droplet, t Target, isStable func(Droplet) bool) []Droplet {
	all = slices.DeleteFunc(all, func(d Droplet) bool { return d.MayServe })
	bootsStable := m.countStaying(func(d Droplet) bool { return d.exists() && isStable(d) }) > 0
	if bootsStable || t.Probes == 0 { // without a probe, the new release needs their places
		return all
	}
	rejections := RejectionsOf(m.State, m.Pool, m.Rollout)
	return slices.DeleteFunc(all, func(d Droplet) bool { return !rejections.Has(d.Droplet) && !m.failsToStart(d) })
}

// hasFailedCanary reports whether a canary has failed without a rollback, and stable droplets can take its place.
func (m *machine) hasFailedCanary() bool {
	if m.Fallback == nil || m.Rollout.IsStableBroken {
		return false
	}
	return m.state() == Failed && AwaitsCanary(m.Rollout)
}

// stranded returns the droplets that cannot start until a pause ends, if the pool needs their places for stable ones.
func (m *machine) stranded() []string {
	awaitsResume := m.state() == Paused && m.Pool.CurrentRelease().State == inventory.ReleasePending
	if !awaitsResume || m.Fallback == nil {
		return nil
	}
	waiting := m.namesOf(m.isNew)
	if hasOthers := len(m.staying())-len(waiting) >= m.size(); hasOthers || AwaitsCanary(m.Rollout) { // canaries take no place
		return nil
	}
	return waiting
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
