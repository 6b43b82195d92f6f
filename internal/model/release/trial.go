package release

import (
	"slices"

	"github.com/doproxy/doproxy/internal/model/verdict"
	"github.com/doproxy/doproxy/inventory"
)

// A replacement for max_age or rebalancing has the pool's template, but boots today's build of its image, or in another region. It is
// therefore on trial like the droplet of a rollout: see inventory.Droplet.IsOnTrial. Healing is not on trial.

// TrialGeneration takes the place of such a droplet's generation in the nodes' samples.
const TrialGeneration int64 = -1

// IsOnTrial reports whether such a replacement is being judged. A rollout interrupts that. r may be nil.
func IsOnTrial(r *inventory.Rollout, d *inventory.Droplet) bool {
	return d.IsOnTrial && !IsInProgress(r)
}

// HasTrial reports whether a pool without a rollout in progress has a replacement to judge.
func HasTrial(st *inventory.State, p *inventory.Pool) bool {
	if !replacesRoutinely(p) || AreReplacementsStopped(st.Rollouts.Get(p.Name)) {
		return false
	}
	return slices.ContainsFunc(st.PoolDroplets(p.Name), func(d *inventory.Droplet) bool { return d.IsOnTrial })
}

func replacesRoutinely(p *inventory.Pool) bool { return p.Policy.MaxAge != 0 || p.Rebalance != nil }

// AreReplacementsStopped reports whether a bad replacement has stopped those for max_age and rebalancing. r may be nil.
func AreReplacementsStopped(r *inventory.Rollout) bool { return r != nil && r.ReplacementStop != nil }

// MayStartReplacement reports whether a pool works well enough to start a replacement for max_age or rebalancing. While its requests
// fail, there would be nothing to compare the new droplet with. A pool at zero fails every request, and has nothing to lose.
func MayStartReplacement(st *inventory.State, p *inventory.Pool) bool {
	r := st.Rollouts.Get(p.Name)
	if AreReplacementsStopped(r) || IsInOutage(r) {
		return false
	}
	return p.Desired <= 0 || !verdict.ReportOf(st, p.Name).IsBad(verdict.Health)
}

// advanceTrial accepts the replacements that have proved themselves, or stops further ones.
func (m *machine) advanceTrial() {
	if AreReplacementsStopped(m.Rollout) {
		return
	}
	if !slices.ContainsFunc(m.Droplets, m.isNew) {
		m.endTrial()
		return
	}

	switch decision := m.decide(); decision.Verdict {
	case Bad:
		m.stopReplacements(decision)
	case Outage:
		m.recordOutage(decision)
		m.permit.StopsSurge = true
		if m.isOutageOverdue() {
			m.stopReplacements(m.overdue(decision))
		}
	case Pending:
		m.endOutage()
	case Proven, Unknown:
		m.endOutage()
		m.concludeTrial(decision)
	}
}

// concludeTrial accepts the replacements that have served long enough. A deploy would report ones that are only worse, and continue. No
// operator waits for this result, so they stop the replacements.
func (m *machine) concludeTrial(decision Decision) {
	served := m.namesOf(func(d Droplet) bool { return m.isNew(d) && m.hasServedLongEnough(d) })
	if len(served) > 0 && decision.AreNewWorse {
		m.stopReplacements(decision)
		return
	}
	m.step.Accepted = served
}

// stopReplacements stores the stop, so that no later leader buys the same droplet again. Those on trial are then the first to be removed.
func (m *machine) stopReplacements(decision Decision) {
	m.endTrial()
	m.editRollout().ReplacementStop = &inventory.RolloutPause{Since: m.Now, Reason: inventory.PausedFailed, Message: decision.Message}
}

// endTrial drops the evidence about a trial.
func (m *machine) endTrial() {
	m.endOutage()
	if len(m.Rollout.Crashes) > 0 {
		m.editRollout().Crashes = nil
	}
}

// HasEvidence reports whether a rollout, which may be nil, has stored failures that Advance must judge or drop.
func HasEvidence(r *inventory.Rollout) bool {
	if r == nil {
		return false
	}
	return r.Outage != nil || len(r.Crashes) > 0
}
