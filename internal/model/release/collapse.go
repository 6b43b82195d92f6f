package release

import (
	"slices"
	"time"

	"github.com/doproxy/doproxy/internal/model/judge"
	"github.com/doproxy/doproxy/internal/model/trial"
	"github.com/doproxy/doproxy/internal/model/verdict"
	"github.com/doproxy/doproxy/inventory"
)

// A release that collapses just after it has completed reopens its rollout, once, and so gets the way back of wayback.go. It has
// already succeeded, so only a comparison with the restarted droplets can reject it. Any other result stops those again.

// wayBackTime is for how long after a rollout has completed its kept droplets are a way back.
const wayBackTime = 2 * time.Minute

// HasCollapsed reports whether a pool's complete release fails most of its requests, and its kept droplets may do better. It reads only
// the nodes' reports, so a new leader has the same answer.
func HasCollapsed(st *inventory.State, p *inventory.Pool) bool {
	r := st.Rollouts.Get(p.Name)
	if r == nil || !IsRolledOut(r) {
		return false
	}
	report := verdict.ReportOf(st, p.Name)
	if !trial.IsOutageReported(report) || p.IsInMaintenance() || !hasGuard(p, r) {
		return false
	}

	previous := keptGeneration(st, r)
	if previous == nil || IsRollback(st, r) || hasRestartedKept(st, r) {
		return false
	}
	return DidRollbackTargetBetter(st, r, report.Ratio()) && mayReturnAfterCompletion(st, p, previous)
}

func hasGuard(p *inventory.Pool, r *inventory.Rollout) bool {
	return !r.SkipsGuard && p.RolloutWithDefaults().Guard != inventory.ActionNone
}

// keptGeneration returns the generation that a rollout has replaced, if it still keeps one of its droplets. Otherwise it returns nil.
func keptGeneration(st *inventory.State, r *inventory.Rollout) *inventory.Generation {
	previous := lastServedBefore(st, r.Pool, r.Generation)
	isOfPrevious := func(d *inventory.Droplet) bool {
		return d.IsRestorable() && d.KeptBy == r.Generation && slices.Contains(previous.Template.Hashes(), d.TemplateHash)
	}
	if previous == nil || !slices.ContainsFunc(st.PoolKept(r.Pool), isOfPrevious) {
		return nil
	}
	return previous
}

// hasRestartedKept reports whether a complete rollout has already had its comparison with the kept droplets, or was reopened for one.
func hasRestartedKept(st *inventory.State, r *inventory.Rollout) bool {
	wasRestarted := func(d *inventory.Droplet) bool { return d.RestoredBy == r.Generation }
	return hasStoredCompletion(st, r) || slices.ContainsFunc(st.PoolKept(r.Pool), wasRestarted)
}

// mayReturnAfterCompletion reports whether a pool could return to a generation without undoing a rotation, and together with its group.
func mayReturnAfterCompletion(st *inventory.State, p *inventory.Pool, previous *inventory.Generation) bool {
	switch {
	case len(Returning(st, p, &previous.Template)) > 0:
		return false
	case LeavesSource(p, previous):
		source := st.Pools.Get(p.Template.Source())
		return source != nil && hasKeptWayBack(st, source) && mayGroupReturn(st, source)
	}
	return mayGroupReturn(st, p)
}

// hasKeptWayBack reports whether a source could return to its kept droplets for the sake of a linked pool.
func hasKeptWayBack(st *inventory.State, source *inventory.Pool) bool {
	r := CurrentRollout(st, source)
	previous := keptGeneration(st, r)
	if previous == nil || !hasGuard(source, r) {
		return false
	}
	return len(Returning(st, source, &previous.Template)) == 0
}

// mayGroupReturn reports whether a pool and its linked pools, if it has any, would all roll back, and none did worse with the old droplets.
// The nodes' reports may still have the failures of those.
func mayGroupReturn(st *inventory.State, source *inventory.Pool) bool {
	isPaused := func(p *inventory.Pool) bool { return p.Paused != nil }
	return !slices.ContainsFunc(append(Linked(st, source.Name), source), isPaused) && !wouldRollbackHarm(st, source)
}

// hasStoredCompletion reports whether a rollout's generation has its time of completion. The latest one gets that when it is reopened,
// or if it had no droplet to replace.
func hasStoredCompletion(st *inventory.State, r *inventory.Rollout) bool {
	g := st.Generation(r.Pool, r.Generation)
	return g != nil && !g.Completed.IsZero()
}

// IsReopened reports whether a rollout, which may be nil, is in progress again because its release HasCollapsed.
func IsReopened(st *inventory.State, r *inventory.Rollout) bool {
	return IsInProgress(r) && r.Stable != r.Generation && hasStoredCompletion(st, r)
}

// hasReopenedLinkedPool reports whether a linked pool has collapsed with a release from which its source still has a way back.
func hasReopenedLinkedPool(st *inventory.State, source *inventory.Pool) bool {
	isReopenedPool := func(p *inventory.Pool) bool { return IsReopened(st, st.Rollouts.Get(p.Name)) }
	return slices.ContainsFunc(Linked(st, source.Name), isReopenedPool) && hasKeptWayBack(st, source)
}

// advanceComplete has the transitions of a rollout that has completed.
func (m *machine) advanceComplete() {
	isInTime := !m.hasPassed(m.Clock.Deadline(m.Rollout.Since, wayBackTime))
	if !isInTime || m.IsFrozen || !HasCollapsed(m.State, m.Pool) {
		m.advanceTrial()
		return
	}

	m.endTrial()
	m.editGeneration().Completed = m.Rollout.Since
	r := m.editRollout()
	*r = *Reopen(r, m.Now)
	r.Stable = keptGeneration(m.State, r).Number
}

// advanceReopened returns to the kept droplets if they do better. Otherwise the rollout completes again, with its first result.
func (m *machine) advanceReopened() {
	m.recordErrors()
	decision := m.judgeReopened()
	m.step.Decision = decision
	switch decision.Verdict {
	case Bad:
		m.reject(decision)
	case Pending:
		m.permit.KeepsOld = true
		m.permit.RestartsKept = decision.NeedsKept
	default:
		m.permit.WaivesProof = true
		if m.isReplaced() {
			m.complete(Decision{Guard: m.Rollout.Guard})
		}
	}
}

// judgeReopened returns Bad, Pending, or the zero Decision if the kept droplets are no way back.
func (m *machine) judgeReopened() Decision {
	switch {
	case m.IsFrozen:
		return Decision{Verdict: Pending}
	case !hasGuard(m.Pool, m.Rollout):
		return Decision{}
	case servesRestarted(m.State, m.Rollout):
		return m.compareWithRestarted()
	case slices.ContainsFunc(m.Droplets, m.hasStoppedAgain):
		return Decision{}
	}

	// One that begins to serve in this plan is still awaited, because the watch has yet to see it.
	d, isFound := m.findWayBack(func(d Droplet) bool { return m.canRestart(d) || (m.wasRestarted(d) && d.Presence == Staying) })
	if !isFound {
		return Decision{}
	}
	return m.awaitRestart(d)
}

// compareWithRestarted judges the release beside its kept droplets. Those stop as soon as they are down, whatever the cause is.
func (m *machine) compareWithRestarted() Decision {
	if !m.Watch.hasBegun() || judge.IsDown(m.Watch.Clients().Baseline, m.Now) {
		return Decision{}
	}

	decision := m.decide()
	switch decision.Verdict {
	case Bad, Pending:
		return decision
	case Outage:
		return Decision{}
	}

	// A quiet site needs time to show the difference, and droplets that work cost its clients nothing.
	until := m.Watch.Began(m.Now).Add(time.Duration(m.policy.MinHealthyTime))
	if m.hasPassed(until) || m.Rollout.Errors.OldPercent > 0 {
		return Decision{}
	}
	return Decision{Verdict: Pending, Message: "requests to compare the new droplets with the kept ones", Until: until}
}

func (m *machine) hasStoppedAgain(d Droplet) bool { return m.wasRestarted(d) && d.Phase.Leaving() }

// servesRestarted reports whether kept droplets serve again in a reopened rollout.
func servesRestarted(st *inventory.State, r *inventory.Rollout) bool {
	return IsReopened(st, r) && slices.ContainsFunc(st.PoolDroplets(r.Pool), func(d *inventory.Droplet) bool {
		return d.Phase == inventory.Serving && d.RestoredBy == r.Generation && !IsNew(st, r, d)
	})
}
