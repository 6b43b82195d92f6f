package release

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/internal/model/verdict"
	"github.com/doproxy/doproxy/inventory"
)

// recountInterval is how often the counts in a wait's message are renewed, which costs a write to the store.
const recountInterval = 10 * time.Second

// WaitOf returns what the leader reports that a rollout waits for, or nil.
func WaitOf(st *inventory.State, r *inventory.Rollout) *inventory.Wait {
	if st.Report == nil || !IsRunning(r) {
		return nil
	}
	for i := range st.Report.Waits {
		if w := &st.Report.Waits[i]; w.Pool == r.Pool && w.Generation == r.Generation {
			return w
		}
	}
	return nil
}

// wait returns the wait of a running rollout that ends last, or nil. It has no effect on the rollout.
func (m *machine) wait() *inventory.Wait {
	if !IsRunning(m.Rollout) || m.IsFrozen || m.step.Decision.isFailing() {
		return nil
	}
	var last *inventory.Wait
	for _, w := range []*inventory.Wait{m.healthCommandWait(), m.connectionWait(), m.canaryWait(), m.healthyWait(), m.evidenceWait()} {
		if w != nil && (last == nil || w.Until.After(last.Until)) {
			last = w
		}
	}
	if last = cmp.Or(last, m.linkedWait()); last == nil {
		return nil
	}

	last.Pool = m.Pool.Name
	last.Generation = m.Rollout.Generation
	last.Counted = m.Now.Truncate(recountInterval).UTC()
	last.Until = last.Until.Round(0).UTC() // as it is read back from the store
	if reported := WaitOf(m.State, m.Rollout); reported != nil && isUpToDate(reported, last) {
		return reported
	}
	return last
}

// isUpToDate reports whether a reported wait differs from the present one at most in counts that are recent.
func isUpToDate(reported, present *inventory.Wait) bool {
	if reported.Reason != present.Reason || !reported.Until.Equal(present.Until) {
		return false
	}
	return reported.Message == present.Message || reported.Counted.Equal(present.Counted)
}

func (m *machine) evidenceWait() *inventory.Wait {
	decision := m.step.Decision
	if decision.Verdict != Pending || decision.Message == "" {
		return nil
	}
	message := decision.Message
	if decision.Until.IsZero() { // only a probe is awaited without a deadline
		message += fmt.Sprintf(", which times out after at most %s of silence", inventory.Duration(verdict.MaxProbeSilence))
	}
	return &inventory.Wait{Reason: inventory.WaitEvidence, Message: message, Until: decision.Until}
}

// healthyWait returns the wait for min_healthy_time. While a new droplet still starts, its end is not known.
func (m *machine) healthyWait() *inventory.Wait {
	latest := slices.DeleteFunc(m.staying(), func(d Droplet) bool { return !m.isNew(d) })
	var until time.Time
	for _, d := range latest {
		if !d.isServing() {
			return nil
		}
		if at, isHealthy := m.provenAt(d); isHealthy && !m.isShownToWork(d) {
			until = timing.Later(until, at)
		}
	}
	if m.hasPassed(until) || m.hasCanary() {
		return nil
	}
	message := fmt.Sprintf("the new droplets to stay healthy (rollout.min_healthy_time is %s)", m.policy.MinHealthyTime)
	return &inventory.Wait{Reason: inventory.WaitMinHealthyTime, Message: message, Until: until}
}

// canaryWait returns the wait for the duration of a canary, and after that for the data that its analysis lacks.
func (m *machine) canaryWait() *inventory.Wait {
	if !m.hasAnalysis() {
		return nil
	}
	policy := m.policy.Canary
	if end := m.Canary.Since.Add(time.Duration(policy.Duration)); !m.hasPassed(end) {
		message := fmt.Sprintf("the canary to serve clients (rollout.canary.duration is %s)", policy.Duration)
		return &inventory.Wait{Reason: inventory.WaitCanary, Message: message, Until: end}
	}

	wait := &inventory.Wait{Reason: inventory.WaitCanary, Message: "enough data to compare the canary with the old droplets"}
	wait.Until = m.Canary.Deadline(*policy)
	requests := m.Canary.Canary.Requests - m.Canary.Canary.Unfinished
	switch {
	case m.Pool.Worker, m.hasOpenCrash():
		wait.Message = "the canary to stay up"
	case requests < int64(policy.MinRequests):
		wait.Reason = inventory.WaitCanaryRequests
		wait.Message = fmt.Sprintf("the canary to get %d requests (rollout.canary.min_requests); it has had %d", policy.MinRequests, requests)
	}
	return wait
}

// connectionWait returns the wait for new workers to connect. It outlasts connectionDeadline while the old ones are cut off too.
func (m *machine) connectionWait() *inventory.Wait {
	var unconnected []Droplet
	var until time.Time
	for _, d := range m.staying() {
		if crash := m.Rollout.Crashes[d.Name]; crash.IsUnconnected && !crash.IsFatal {
			unconnected = append(unconnected, d)
			until = timing.Later(until, m.Clock.Deadline(d.Served, connectionDeadline))
		}
	}
	if len(unconnected) == 0 {
		return nil
	}
	message := listNames(unconnected) + " to connect to a server, as the old workers did"
	return &inventory.Wait{Reason: inventory.WaitConnection, Message: message, Until: until}
}
