package release

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/doproxy/doproxy/inventory"
)

// checkpointInterval is how often a canary's analysis is stored for the next leader.
const checkpointInterval = 10 * time.Second

// withCanary adds the analysis of a serving canary to a decision.
func (m *machine) withCanary(decision Decision) Decision {
	if m.Rollout.Phase != inventory.RolloutCanary || m.policy.Canary == nil || m.Canary == nil || m.IsFrozen {
		return decision
	}
	m.wakeAt(m.Now.Add(AnalysisInterval))

	result := m.analyzeCanary()
	if result.Verdict == inventory.VerdictFailed {
		return Decision{Verdict: Bad, Reason: CanaryIsWorse, Message: "the canary is worse: " + DescribeAnalysis(result), Analysis: &result}
	}
	decision.Analysis = &result
	return decision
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

// DescribeAnalysis lists the failed metrics with their baselines.
func DescribeAnalysis(a inventory.Analysis) string {
	var all []string
	for _, m := range a.Measures {
		if m.Verdict == inventory.VerdictFailed {
			all = append(all, fmt.Sprintf("%s %.4g, baseline %.4g", m.Name, m.Canary, m.Stable))
		}
	}
	return strings.Join(all, "; ")
}

// advanceCanary has the transitions of a canary that is not bad.
func (m *machine) advanceCanary(decision Decision) {
	result, policy := decision.Analysis, m.policy.Canary
	switch {
	case m.IsFrozen:
	case policy == nil, m.lacksBaseline():
		m.endCanary()
	case result == nil:
		start, isSuspended := DeadlineStart(m.State, m.Pool, m.Rollout)
		if !isSuspended && m.hasPassed(m.Clock.Deadline(start, time.Duration(policy.Deadline))) {
			m.pauseInconclusive(fmt.Sprintf("no canary became healthy within %s", policy.Deadline))
		}
	case result.Verdict == inventory.VerdictPassed:
		m.endCanary()
		m.editRollout().Analysis = result
		m.editGeneration().Analysis = result
		m.step.addEvent(EventCanaryPassed, m.Pool.Name, fmt.Sprintf("the canary of generation %d is no worse than the others",
			m.Rollout.Generation), "")
	case result.Verdict == inventory.VerdictInconclusive:
		m.editRollout().Analysis = result
		m.pauseInconclusive(fmt.Sprintf("not enough data was collected within %s", policy.Deadline))
	default:
		m.checkpoint(result)
	}
}

// lacksBaseline reports whether there is nothing to compare a canary with: no old droplet serves, and the stable template is rejected or
// fails to boot. The rollout then continues without analysis, like one that begins without a healthy droplet.
func (m *machine) lacksBaseline() bool {
	servesOld := slices.ContainsFunc(m.Droplets, func(d Droplet) bool { return d.Phase == inventory.Serving && !m.isNew(d) })
	failsToBoot := slices.ContainsFunc(m.Droplets, func(d Droplet) bool {
		return d.ReasonType == inventory.ReasonUnhealthy && d.Generation <= m.Rollout.Stable
	})
	return !servesOld && (m.Rollout.IsStableRejected || failsToBoot)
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
	m.step.addEvent(EventInconclusive, m.Pool.Name,
		fmt.Sprintf("the canary analysis of generation %d is inconclusive: %s", m.Rollout.Generation, why),
		fmt.Sprintf("continue with `doproxy rollout promote %s`, or roll back with `doproxy rollback %[1]s`", m.Pool.Name))
}
