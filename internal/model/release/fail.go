package release

import (
	"fmt"
	"maps"
	"time"

	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
)

// reject ends a rollout whose release is bad. The old droplets stay in either case.
func (m *machine) reject(decision Decision) {
	stable := m.State.Generation(m.Pool.Name, m.Rollout.Stable)
	if m.canReturnTo(stable) && m.isRolledBackFor(decision.Reason) {
		m.revert(stable, decision)
		return
	}
	m.editRollout().Outage = nil // a failure that keeps its outage blames no release
	m.fail(decision)
}

// canReturnTo reports whether the pool alone can be rolled back to a generation, which may be nil.
func (m *machine) canReturnTo(g *inventory.Generation) bool {
	switch {
	case g == nil, g.Template.IsEquivalent(&m.Pool.Template): // a restart has no better template
		return false
	case LeavesSource(m.Pool, g): // Follow rolls back its source, and so the whole group
		return false
	}
	// Linked pools cannot follow to a template without an image, and would start the rejected release.
	return CanShare(&g.Template) || len(Linked(m.State, m.Pool.Name)) == 0
}

// isRolledBackFor reports whether a failure rolls the pool back. Otherwise the rollout pauses, so that an operator can retry it. A group
// must not stay on two releases, so Follow rolls it back from that pause: see GroupFailure.
func (m *machine) isRolledBackFor(reason Reason) bool {
	switch {
	case reason == CommandFailed, servesUnfinishedFix(m.State, m.Pool), CarriesAccessChange(m.State, m.Pool), m.correctsFirstRelease():
		return false
	case reason.IsOfGuard(), m.Rollout.Phase == inventory.RolloutCanary, IsReopened(m.State, m.Rollout):
		return true
	case reason == Crashed:
		return m.policy.Canary != nil && m.Fallback != nil
	}
	return false
}

// revert begins the rollback to a generation.
func (m *machine) revert(target *inventory.Generation, decision Decision) {
	boot := m.Pool.BootFailure
	if hasBootLog := boot != nil && boot.Generation == m.Rollout.Generation; hasBootLog && len(decision.Log) == 0 {
		decision.Log = boot.Log
	}
	m.step.Writes = revert(m.State, m.Pool, target, decision, m.Now)
}

// revert returns the writes that roll a pool back, with the reason in the history of the generation that failed.
func revert(st *inventory.State, p *inventory.Pool, target *inventory.Generation, decision Decision, now time.Time) Writes {
	w := Begin(st, Intent{Kind: Revert, Pool: p, Target: target, Cause: &inventory.Cause{Identity: inventory.CauseRollout}}, now)
	failed := w.Ended
	recordFailure(failed, decision)
	failed.Analysis = nil
	if decision.Reason == CanaryIsWorse || decision.Reason == RequestsFail {
		failed.Analysis = decision.Analysis
	}

	message := fmt.Sprintf("%s was rolled back: %s", Describe(failed), failed.Failure)
	w.addEvent(condition.RolloutReverted, p.Name, message+ReturnedText(st, failed, w.Generation), "")
	return w
}

// fail pauses the rollout. Its droplets now run a rejected release, so they are the first to be removed.
func (m *machine) fail(decision Decision) {
	r := m.editRollout()
	r.Paused = &inventory.RolloutPause{Since: m.Now, Reason: inventory.PausedFailed, Message: decision.Message}
	r.Crashes = nil
	r.Proven = time.Time{}
	recordFailure(m.editGeneration(), decision)
}

func recordFailure(g *inventory.Generation, decision Decision) {
	g.Failure = decision.Message
	g.FailureReason = string(decision.Reason)
	g.LastLines = nil          // those of a failure before a resume
	if len(decision.Log) > 0 { // otherwise RecordExits may have stored one
		g.FailureLog = decision.Log
	}
}

func clearFailure(g *inventory.Generation) {
	g.Failure = ""
	g.FailureReason = ""
	g.FailureLog = nil
	g.LastLines = nil
}

// awaitOutage holds a rollout while its old and new droplets both fail. The release may be the cause, so its droplets may be stopped
// for a while. It fails at healthy_deadline, unless the failure is older than the rollout. No pool is rolled back for that.
func (m *machine) awaitOutage(decision Decision) {
	m.recordOutage(decision)
	if m.isOutageOverdue() {
		m.fail(m.overdue(decision))
		return
	}

	m.advanceStop()
	m.permit.KeepsOld = true
	m.permit.StopsSurge = !m.awaitsReturn() || m.countStaying(m.isNew) >= max(1, m.firstRound())
}

// recordOutage stores the start of an outage. The failures so far say nothing about the release, so they only restart their
// droplets' min_healthy_time.
func (m *machine) recordOutage(decision Decision) {
	if m.Rollout.Outage != nil {
		return
	}
	r := m.editRollout()
	r.Outage = &inventory.RolloutOutage{Since: m.Now, Reason: string(decision.Reason), Message: decision.Message, IsPrior: decision.IsPrior}
	r.Crashes = maps.Clone(r.Crashes)
	for name := range r.Crashes {
		r.Crashes[name] = inventory.Crash{Recovered: m.Now}
	}
	if m.Pool.BootFailure != nil {
		m.editPool().ClearFailures()
	}
}

func (m *machine) isOutageOverdue() bool {
	return !m.Rollout.Outage.IsPrior && m.hasPassed(m.outageDeadline())
}

// overdue returns the decision about an outage that has outlasted healthy_deadline.
func (m *machine) overdue(decision Decision) Decision {
	decision.Reason = OutageLasted
	decision.Message = fmt.Sprintf("%s; that has lasted for %s", m.Rollout.Outage.Message, m.policy.HealthyDeadline)
	return decision
}

// endOutage continues a rollout after an outage, which does not count toward its deadlines.
func (m *machine) endOutage() {
	if m.Rollout.Outage == nil {
		return
	}
	r := m.editRollout()
	r.Outage = nil
	if r.Phase != inventory.RolloutComplete {
		r.Since = m.Now
	}
}
