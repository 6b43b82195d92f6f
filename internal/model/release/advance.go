package release

import (
	"time"

	"github.com/doproxy/doproxy/fleet/analysis"
	"github.com/doproxy/doproxy/internal/model/timing"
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
	// Pool and Rollout may be newer than State. Rollout is never nil: see inventory.CurrentRollout.
	Pool    *inventory.Pool
	Rollout *inventory.Rollout
	// Fallback is the stable generation, while new droplets that are not on trial use it. See inventory.State.StableGeneration.
	Fallback *inventory.Generation
	Droplets []Droplet
	// Watch has the requests and probes. It is nil unless IsWatched.
	Watch *Watch
	// Canary has the samples for canary analysis. It is nil until a canary serves.
	Canary *analysis.History
	// IsFrozen means that an operator has paused the pool or the cluster, so that a failure could not be repaired.
	IsFrozen bool
}

// Permit says what package fleet may do for a rollout that replaces droplets. The zero value lets it proceed. A rollout that is Held or
// needs an operator replaces none, and a droplet on trial displaces none until it is accepted.
type Permit struct {
	Removal Removal
	// StopsSurge means that no replacement is created. The pool still keeps its desired size.
	StopsSurge bool
}

// Removal says when old droplets that pass their health check may leave.
type Removal int

// The kinds of removal.
const (
	WhenProven  Removal = iota // once their replacements have served for min_healthy_time without a failed check
	WhenHealthy                // as soon as their replacements pass the health check
	NotYet                     // the judge or the pool's source still needs them
)

// Step is the result of Advance.
type Step struct {
	Writes
	Permit   Permit
	Decision Decision
	// Accepted names the replacements for max_age or rebalancing that have passed their trial.
	Accepted []string
	// WakeAt is when the result may differ although the observation does not, or zero.
	WakeAt time.Time
}

// Advance judges a pool's new droplets, and makes the transition that follows from the decision.
func Advance(o Observation) Step {
	m := newMachine(o)
	switch state := m.state(); {
	case state == Complete:
		m.advanceTrial()
	case state == Untried, state == Held, state.NeedsOperator():
	default:
		m.advanceRollout()
	}
	return m.step
}

// machine is one run of Advance. Its Observation has the changes so far.
type machine struct {
	Observation

	policy inventory.RolloutPolicy
	step   Step
}

func newMachine(o Observation) *machine {
	return &machine{Observation: o, policy: o.Pool.RolloutWithDefaults()}
}

func (m *machine) state() State { return StateWith(m.State, m.Pool, m.Rollout) }

func (m *machine) isRollingBack() bool {
	return m.state() != Complete && IsRollback(m.State, m.Rollout)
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
	decision := m.decide()
	switch decision.Verdict {
	case Bad:
		m.reject(decision)
		return
	case Outage:
		m.awaitOutage(decision)
		return
	}

	m.endOutage()
	m.step.Permit = Permit{Removal: m.removal(decision), StopsSurge: yieldsToSource(m.State, m.Pool)}
	if m.Rollout.Phase == inventory.RolloutCanary {
		m.advanceCanary(decision)
	}
	if m.Rollout.Phase == inventory.RolloutProgressing && m.Rollout.Paused == nil {
		m.recordProof(decision)
		m.completeIfDone(decision)
	}
}

// removal returns when old droplets may leave, for a release that is not bad.
func (m *machine) removal(decision Decision) Removal {
	switch {
	case IsRestoring(m.State, m.Rollout, m.Fallback): // the operator chose it, or the leader had to
		return WhenHealthy
	case decision.Verdict == Pending, AwaitsSource(m.State, m.Pool):
		return NotYet
	case decision.Verdict == Proven && decision.AreOldBroken:
		return WhenHealthy
	}
	return WhenProven
}

// recordProof records that the release has served. From then on, new droplets have its template and linked pools may follow it.
func (m *machine) recordProof(decision Decision) {
	if !m.Rollout.Proven.IsZero() || decision.Verdict == Pending {
		return
	}
	for _, d := range m.Droplets {
		if m.isNew(d) && d.Presence == Staying && m.isAvailable(d) {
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
	if len(m.step.Generations) == 0 {
		stored := m.State.Generation(m.Pool.Name, m.Rollout.Generation)
		if stored == nil {
			return new(inventory.Generation)
		}
		m.step.Generations = []*inventory.Generation{new(*stored)}
	}
	return m.step.Generations[0]
}

// hasPassed reports whether a time has come. If it has not, the step wakes then.
func (m *machine) hasPassed(t time.Time) bool {
	if t.After(m.Now) {
		m.step.WakeAt = timing.Sooner(m.step.WakeAt, t)
		return false
	}
	return true
}

func (m *machine) wakeAt(t time.Time) { _ = m.hasPassed(t) }
