package release

import (
	"fmt"
	"math"
	"time"

	"github.com/doproxy/doproxy/inventory"
)

// A canary that cannot get its requests by its deadline would only pause the rollout then. The pool's rate shows that at the start of the
// analysis, and the release is then judged like one without a canary. If clients leave later, the analysis stays inconclusive.

// isTooQuiet reports whether a canary that is being analyzed will not get the requests that it needs, and the guard can judge instead.
func (m *machine) isTooQuiet() bool {
	if m.Pool.Worker || !hasGuard(m.Pool, m.Rollout) || !m.isRateKnown() {
		return false
	}
	end := m.Canary.Since.Add(max(time.Duration(m.policy.Canary.Duration), MixedReportTime))
	if last := m.Rollout.Analysis; last != nil && !last.Time.Before(end) { // it was stored with a rate that sufficed
		return false
	}

	requests := m.poolRequests()
	if !m.hasPassed(end) { // a small count may be two standard deviations too low
		requests = math.Pow(math.Sqrt(requests)+1, 2)
	}
	return m.expectedRequests(requests) < requestsToPass
}

// isRateKnown reports whether the analysis has lasted long enough to show the pool's rate, and has the samples of every node.
func (m *machine) isRateKnown() bool {
	for name := range m.State.Nodes.All() {
		if _, isCounted := m.Canary.Nodes[name]; !isCounted {
			return false
		}
	}
	return len(m.Canary.Nodes) > 0 && m.hasPassed(m.Canary.Since.Add(MixedReportTime))
}

func (m *machine) poolRequests() float64 {
	return float64(m.Canary.Stable.Requests + m.Canary.Canary.Requests)
}

// expectedRequests returns how many requests the canaries get by their deadline, from those of the whole pool so far. Their own would
// show too few while their weight still rises.
func (m *machine) expectedRequests(soFar float64) int {
	canaries := m.firstRound()
	old := m.countStaying(func(d Droplet) bool { return d.isServing() && !m.isNew(d) })
	share := float64(canaries) / float64(max(1, canaries+old))

	rate := soFar / m.Now.Sub(m.Canary.Since).Seconds()
	return int(rate * share * m.analysisTime().Seconds())
}

func (m *machine) analysisTime() time.Duration {
	return m.Canary.Deadline(*m.policy.Canary).Sub(m.Canary.Since)
}

func (m *machine) skipCanary() {
	r := m.editRollout()
	r.Analysis = nil
	r.SkippedCanary = fmt.Sprintf("the canary would get about %d requests within %s, and needs %d, so the guard alone judges the release",
		m.expectedRequests(m.poolRequests()), inventory.Duration(m.analysisTime()), requestsToPass)
	m.endCanary()
}
