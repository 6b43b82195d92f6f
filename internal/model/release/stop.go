package release

import (
	"slices"

	"github.com/doproxy/doproxy/internal/model/judge"
	"github.com/doproxy/doproxy/internal/model/trial"
	"github.com/doproxy/doproxy/internal/model/verdict"
	"github.com/doproxy/doproxy/inventory"
)

// A release can take down what it shares with the old droplets, such as a database. If an outage begins just after the new droplets have
// started, they are therefore stopped, once. The release is bad if the outage then ends. Otherwise they return, because they may be the
// only ones that recover. This reads only the records and the nodes' reports, so a new leader has the same answer.

const (
	// suspectStart is for how long after the first new droplet has begun to serve an outage may be its fault.
	suspectStart = wayBackTime
	// stopDelay is how long an outage may take to end without a stop.
	stopDelay = wellServedTime
	// stopTime is how long it may take to end once the new droplets are gone. An unrelated outage that ends meanwhile costs the release.
	stopTime = judge.RecentSpan
)

// MayHaveCausedOutage reports whether a web pool's rollout waits for an outage that a return to its stable release might end.
func MayHaveCausedOutage(st *inventory.State, p *inventory.Pool, r *inventory.Rollout) bool {
	if p.Worker || StateWith(st, p, r) != SharedOutage {
		return false
	}
	return Fallback(st, p) != nil && !IsRollback(st, r) && !r.IsStableBroken
}

// OutageFix adds the rollback to the fix of a pool whose release MayHaveCausedOutage.
func OutageFix(st *inventory.State, p *inventory.Pool, inspect string) string {
	owner := st.Pools.Get(ownerOfFailure(st, p))
	if owner == nil {
		return inspect
	}
	return inspect + ". If the release has caused the outage, roll back with " + UndoCommand(st, owner)
}

func describeOutage(outage *inventory.RolloutOutage) string {
	if outage.StopsNew {
		return outage.Message + "; the new droplets are stopped to see whether that ends it"
	}
	return outage.Message
}

// hasStop reports whether the new droplets are or were stopped for an outage, which may be nil.
func hasStop(outage *inventory.RolloutOutage) bool {
	return outage != nil && (outage.StopsNew || !outage.Stopped.IsZero())
}

// stopsNew reports whether the new droplets must be stopped now.
func (m *machine) stopsNew() bool { return m.state() == SharedOutage && m.Rollout.Outage.StopsNew }

// awaitsReturn reports whether an outage has outlasted the stop, and no new droplet serves again yet.
func (m *machine) awaitsReturn() bool {
	return hasStop(m.Rollout.Outage) && !m.Rollout.Outage.StopsNew && !ServesLatest(m.State, m.Rollout)
}

// judgeStop takes the place of the judge's decision while the new droplets are stopped, because there is no side to compare then.
func (m *machine) judgeStop(compared Decision) Decision {
	if m.Pool.Desired == 0 || !m.stopsNew() && !m.awaitsReturn() {
		return compared
	}

	outage := m.Rollout.Outage
	switch {
	case !m.doOldWorkAgain(), m.IsFrozen:
		return Decision{Verdict: Outage, Reason: Reason(outage.Reason), Message: outage.Message}
	case m.awaitsReturn(), m.isStopOver(): // too late to blame the release
		return compared
	case m.countStaying(m.isNew) > 0: // a limit has delayed the stop
		return Decision{Verdict: Pending}
	}
	return Decision{Verdict: Bad, Reason: Reason(outage.Reason), Message: outage.Message + "; that ended when the new droplets were stopped"}
}

// advanceStop begins and ends the stop during an outage.
func (m *machine) advanceStop() {
	next := *m.Rollout.Outage
	switch {
	case m.isStopDue():
		r := m.editRollout()
		r.WasStopped = true
		r.Analysis = nil
		r.History = nil
		next.StopsNew = true
	case !next.StopsNew:
		return
	case m.isStopOver():
		next.StopsNew = false
	case next.Stopped.IsZero() && !slices.ContainsFunc(m.Droplets, m.mayRunNew):
		next.Stopped = m.Now
	default:
		return
	}
	m.editRollout().Outage = &next
}

func (m *machine) mayRunNew(d Droplet) bool { return m.isNew(d) && d.Presence != Gone }

func (m *machine) isStopOver() bool {
	return !m.Rollout.Outage.Stopped.IsZero() && m.hasPassed(m.returnAt())
}

func (m *machine) isStopDue() bool {
	switch {
	case m.Rollout.WasStopped, !m.hasPassed(m.stopAt()):
		return false
	case m.IsFrozen, !hasGuard(m.Pool, m.Rollout), !MayHaveCausedOutage(m.State, m.Pool, m.Rollout):
		return false
	case !m.Rollout.Proven.IsZero(), !m.servesOld(): // the pool may need the new droplets' capacity
		return false
	}
	return m.mayStopNew() && m.doClientsFailAnyway()
}

// mayStopNew reports whether the pool has new droplets, all of which can be removed, and none of which served long before the outage.
func (m *machine) mayStopNew() bool {
	began := m.Clock.RecordedTime(m.Rollout.Outage.Since)
	isEstablished := func(d Droplet) bool {
		return !d.Served.IsZero() && began.Sub(m.Clock.RecordedTime(d.Served)) > suspectStart
	}
	exempt := m.countStaying(func(d Droplet) bool { return m.isNew(d) && (d.Protected || isEstablished(d)) })
	return exempt == 0 && m.countStaying(m.isNew) > 0
}

// doClientsFailAnyway reports whether a stop costs clients nothing, and the nodes could show that it helps.
func (m *machine) doClientsFailAnyway() bool {
	if m.healthOutage() != nil {
		return m.areMostOldDown() && m.areNewDown()
	}
	return trial.IsOutageReported(verdict.ReportOf(m.State, m.Pool.Name))
}

// doOldWorkAgain reports whether old droplets are up, and their requests show the end of the outage.
func (m *machine) doOldWorkAgain() bool {
	if m.areMostOldDown() || !slices.ContainsFunc(m.Droplets, func(d Droplet) bool { return d.isUp() && !m.isNew(d) }) {
		return false
	}
	basis := inventory.BasisClients
	if m.healthOutage() != nil {
		basis = inventory.BasisHealthChecks
	}
	return trial.IsRecoveryReported(verdict.ReportOf(m.State, m.Pool.Name), basis)
}
