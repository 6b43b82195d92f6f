package release

import (
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/doproxy/doproxy/fleet/analysis"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
)

// checkpointInterval is how often a canary's analysis is stored for the next leader.
const checkpointInterval = 10 * time.Second

func (m *machine) hasCanary() bool { return AwaitsCanary(m.Rollout) && m.policy.Canary != nil }

// hasAnalysis reports whether a canary serves, and its analysis counts.
func (m *machine) hasAnalysis() bool {
	if m.IsFrozen || m.Rollout.SkipsGuard {
		return false
	}
	return m.hasCanary() && m.Canary != nil
}

// IsAnalyzed reports whether a rollout's canary is compared with the old droplets, once it serves. r may be nil.
func IsAnalyzed(r *inventory.Rollout) bool {
	isJudged := IsRunning(r) || isSuspended(r)
	// The analysis begins again after a stop, because only the old droplets would have the failures of that time.
	return isJudged && AwaitsCanary(r) && !hasStop(r.Outage)
}

// BeginAnalysis returns the history with which the analysis of a serving canary starts or continues. The time during a pause is analyzed
// apart, and can only fail the canary.
func BeginAnalysis(st *inventory.State, r *inventory.Rollout, now time.Time) analysis.History {
	var history analysis.History
	if isSuspended(r) || json.Unmarshal(r.History, &history) != nil {
		history = analysis.Begin(now, r.Generation)
	}
	if p := st.Pools.Get(r.Pool); p != nil {
		history.SlowStart = p.Backend.SlowStart
	}
	return history
}

// undecidedVerdict returns the verdict on a canary that has neither passed nor failed.
func (m *machine) undecidedVerdict() inventory.Verdict {
	if m.hasPassed(m.Canary.Deadline(*m.policy.Canary)) {
		return inventory.VerdictInconclusive
	}
	return inventory.VerdictPending
}

func (m *machine) analyzeCanary() inventory.Analysis {
	result := m.Canary.Judge(*m.policy.Canary, m.Now)
	if m.Pool.Worker { // it has no requests to compare, so it passes by not crashing
		result.Measures = nil
		result.Verdict = inventory.VerdictPending
		if m.Now.Sub(m.Canary.Since) >= time.Duration(m.policy.Canary.Duration) {
			result.Verdict = inventory.VerdictPassed
		}
	}
	if result.Verdict == inventory.VerdictPassed && m.hasOpenCrash() { // a canary that is down gets no requests that could fail
		result.Verdict = inventory.VerdictPending
	}
	return result
}

// advanceCanary has the transitions of a canary that is not bad.
func (m *machine) advanceCanary(decision Decision) {
	result := decision.Analysis
	policy := m.policy.Canary
	switch {
	case m.IsFrozen:
	case policy == nil, m.Rollout.SkipsGuard, m.lacksBaseline(), decision.isRepair():
		m.endCanary()
	case m.Pool.Desired == 0:
		m.postponeCanary()
	case result == nil:
		if deadline, applies := m.canaryDeadline(); applies && m.hasPassed(deadline) {
			m.pauseInconclusive(fmt.Sprintf("no canary became healthy within %s", policy.Deadline))
		}
	case result.Verdict == inventory.VerdictPassed:
		m.endCanary()
		m.editRollout().Analysis = result
		m.editGeneration().Analysis = result
		m.step.addEvent(condition.RolloutPassed, m.Pool.Name, fmt.Sprintf("the canary of generation %d is no worse than the others",
			m.Rollout.Generation), "")
	case m.isTooQuiet():
		m.skipCanary()
	case result.Verdict == inventory.VerdictInconclusive:
		m.editRollout().Analysis = result
		m.pauseInconclusive(DescribeInconclusive(*m.Canary, *policy, m.Now))
	default:
		m.checkpoint(result)
	}
}

// lacksBaseline reports whether there is nothing to compare a canary with: no old droplet serves, and the stable template is rejected or
// fails to boot. The rollout then continues without analysis, like one that begins without a healthy droplet.
func (m *machine) lacksBaseline() bool {
	if m.servesOld() {
		return false
	}
	return m.Rollout.IsStableRejected || slices.ContainsFunc(m.Droplets, func(d Droplet) bool {
		return d.ReasonType == inventory.ReasonUnhealthy && d.Generation <= m.Rollout.Stable
	})
}

// postponeCanary leaves the rollout Untried once its pool is empty. Wake begins the canary again.
func (m *machine) postponeCanary() {
	if !m.isReplaced() {
		return
	}
	m.endCanary()
	m.editRollout().Analysis = nil
	m.complete(Decision{})
}

func (m *machine) endCanary() {
	r := m.editRollout()
	r.Phase = inventory.RolloutProgressing
	r.Since = m.Now
	r.History = nil
}

// checkpoint stores an analysis that continues.
func (m *machine) checkpoint(result *inventory.Analysis) {
	if last := m.Rollout.Analysis; last != nil && m.Now.Before(m.Clock.RecordedTime(last.Time).Add(checkpointInterval)) {
		return
	}
	r := m.editRollout()
	r.Analysis = result
	if history, err := json.Marshal(m.Canary); err == nil {
		r.History = history
	}
}

func (m *machine) pauseInconclusive(why string) {
	m.editRollout().Paused = &inventory.RolloutPause{Since: m.Now, Reason: inventory.PausedInconclusive, Message: why}
	m.step.addEvent(condition.RolloutInconclusive, m.Pool.Name,
		fmt.Sprintf("the canary analysis of generation %d is inconclusive: %s", m.Rollout.Generation, why),
		"continue with `doproxy rollout promote "+m.Pool.Name+"`, or roll back with "+UndoCommand(m.State, m.Pool))
}
