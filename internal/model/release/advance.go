package release

import (
	"time"

	"github.com/doproxy/doproxy/fleet/analysis"
	"github.com/doproxy/doproxy/inventory"
)

// Clock interprets stored timestamps, which an earlier leader with a wrong clock may have written.
type Clock interface {
	RecordedTime(time.Time) time.Time
	Deadline(since time.Time, within time.Duration) time.Time
}

// Observation is what the leader knows about one pool.
type Observation struct {
	Now   time.Time
	Clock Clock
	State *inventory.State
	// Pool and Rollout may be newer than State. Rollout is never nil: see CurrentRollout.
	Pool    *inventory.Pool
	Rollout *inventory.Rollout
	// Fallback is the result of the function of that name.
	Fallback *inventory.Generation
	Droplets []Droplet
	// Watch has the requests and probes. It is nil unless IsWatched.
	Watch *Watch
	// Canary has the samples for canary analysis. It is nil until a canary serves.
	Canary *analysis.History
	// IsFrozen means that an operator has paused the pool or the cluster, so that a failure could not be repaired.
	IsFrozen bool
	// IsAtLimit means that a limit of the cluster or the account keeps the pool from creating a droplet that it needs.
	IsAtLimit bool
}

// Step is the result of Advance.
type Step struct {
	Writes
	Target   Target
	Decision Decision
	// Accepted names the replacements for max_age or rebalancing that have passed their trial.
	Accepted []string
	// WakeAt is when the result may differ although the observation does not, or zero.
	WakeAt time.Time
	// Wait is what to tell those who follow the rollout, or nil.
	Wait *inventory.Wait
}

// Advance judges a pool's new droplets, makes the transition that follows from the decision, and returns the pool's target after it.
func Advance(o Observation) Step {
	m := newMachine(o)
	switch m.state() {
	case Untried, Held, AwaitingStart, Failed: // there is nothing to judge
	case Complete:
		m.advanceComplete()
	case Paused, Inconclusive:
		m.guardSuspended()
	default:
		m.advanceRollout()
	}

	if isRolledBack := m.step.Ended != nil; isRolledBack { // the next step has the rollback's full target
		m.step.Target = Target{Permit: Permit{WaivesProof: true}}
		return m.step
	}
	m.step.Target = m.target()
	m.step.WakeAt = m.nextDeadline()
	m.step.Wait = m.wait()
	return m.step
}

// machine is one run of Advance. Its Observation has the changes so far.
type machine struct {
	Observation

	policy inventory.RolloutPolicy
	resize Resize
	permit Permit
	step   Step
}

func newMachine(o Observation) *machine {
	m := &machine{Observation: o, policy: o.Pool.RolloutWithDefaults()}
	m.permit.WaivesProof = m.isReplacing() && IsRestoring(o.State, o.Rollout, o.Fallback)
	m.resize = m.planResize()
	return m
}

func (m *machine) isReplacing() bool { return IsReplacing(m.Pool, m.Rollout) }

func (m *machine) state() State { return StateWith(m.State, m.Pool, m.Rollout) }

func (m *machine) isRollingBack() bool {
	return m.state() != Complete && IsRollback(m.State, m.Rollout)
}

// redeploysStable reports whether a deploy abandons an unfinished rollout, as a rollback does.
func (m *machine) redeploysStable() bool {
	begun := m.State.Generation(m.Pool.Name, m.Rollout.Generation)
	if begun == nil || begun.Trigger != inventory.TriggerTemplate {
		return false
	}
	return IsInProgress(m.Rollout) && m.isLatestStable()
}

// isLatestStable reports whether the pool's template is that of its stable generation.
func (m *machine) isLatestStable() bool {
	stable := m.State.Generation(m.Pool.Name, m.Rollout.Stable)
	return stable != nil && stable.Template.IsEquivalent(&m.Pool.Template)
}

// baseline returns how the pool worked before its new droplets. A replacement for max_age or rebalancing starts only while it works.
func (m *machine) baseline() inventory.Baseline {
	if m.state() == Complete {
		return inventory.Baseline{}
	}
	return m.Rollout.Baseline
}

// advanceRollout has the transitions of a rollout that is in progress.
func (m *machine) advanceRollout() {
	if IsReopened(m.State, m.Rollout) {
		m.advanceReopened()
		return
	}

	m.recordPeakSize()
	m.recordErrors()
	decision := m.judgeStop(m.decide())
	m.step.Decision = decision
	switch decision.Verdict {
	case Bad:
		m.reject(decision)
		return
	case Outage:
		m.awaitOutage(decision)
		return
	}

	m.endOutage()
	if AwaitsCanary(m.Rollout) {
		m.advanceCanary(decision)
	}
	m.permit = m.permitFor(decision)
	if m.isReplacing() {
		m.recordProof(decision)
		m.completeIfDone(decision)
	}
}

// guardSuspended rejects a release that fails its clients while the rollout waits for an operator. A droplet that fails its health check
// gets no requests, and is left to healing.
func (m *machine) guardSuspended() {
	m.recordErrors()
	m.step.Decision = m.judgeTraffic()
	if m.step.Decision.Verdict == Bad {
		m.reject(m.step.Decision)
	}
}

// permitFor returns what a release that is not bad may do.
func (m *machine) permitFor(decision Decision) Permit {
	permit := Permit{StopsSurge: yieldsToSource(m.State, m.Pool)}
	switch {
	case IsRestoring(m.State, m.Rollout, m.Fallback): // the operator chose it, or the leader had to
		permit.WaivesProof = true
	case decision.Verdict == Pending, AwaitsSource(m.State, m.Pool):
		permit.KeepsOld = true
		permit.RestartsKept = decision.NeedsKept
	case decision.isRepair():
		permit.WaivesProof = true
	}
	return permit
}

// recordProof records that the release has served. From then on, new droplets have its template and linked pools may follow it.
func (m *machine) recordProof(decision Decision) {
	if !m.Rollout.Proven.IsZero() || decision.Verdict == Pending {
		return
	}
	for _, d := range m.staying() {
		if m.isNew(d) && m.isAvailable(d) {
			m.editRollout().Proven = m.Now
			return
		}
	}
}

// editRollout returns the rollout for modification, and makes it part of the step.
func (m *machine) editRollout() *inventory.Rollout {
	if m.step.Rollout == nil {
		m.Rollout = new(*m.Rollout)
		m.step.Rollout = m.Rollout
	}
	return m.Rollout
}

// editPool is editRollout for the pool.
func (m *machine) editPool() *inventory.Pool {
	if m.step.Pool == nil {
		m.Pool = new(*m.Pool)
		m.step.Pool = m.Pool
	}
	return m.Pool
}

// editGeneration is editRollout for the rollout's generation. Edits have no effect if that record is lost.
func (m *machine) editGeneration() *inventory.Generation {
	if m.step.Generation == nil {
		stored := m.State.Generation(m.Pool.Name, m.Rollout.Generation)
		if stored == nil {
			return new(inventory.Generation)
		}
		m.step.Generation = new(*stored)
	}
	return m.step.Generation
}
