package release

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/prose"
	"github.com/doproxy/doproxy/inventory"
)

// listedNames is how many droplets a message names.
const listedNames = 3

// completeIfDone ends the rollout once the judge has decided, also in the linked pools, no old droplet is left, and enough new ones are
// available.
func (m *machine) completeIfDone(decision Decision) {
	isUndecided := decision.Verdict == Pending || m.hasOpenCrash() || AwaitedLinkedPool(m.State, m.Pool, m.Rollout) != nil
	if !isUndecided && m.isReplaced() {
		m.complete(decision)
	}
}

func (m *machine) complete(decision Decision) {
	measured := cmp.Or(decision.Guard, m.waivedCommandResult())
	r := m.editRollout()
	r.Phase = inventory.RolloutComplete
	r.Since = m.Now
	r.Crashes = nil
	r.IsStableRejected = false
	r.IsUntried = m.Pool.Desired == 0 && !m.growsWithLatest()
	if r.IsUntried {
		return
	}

	r.Guard = finalGuard(m.Pool, r, measured)
	if r.Guard == nil && m.needsGuardResult() { // as when all droplets are protected or adopted
		r.Guard = &inventory.GuardResult{Verdict: inventory.VerdictInconclusive, Message: "none of its droplets was watched"}
	}
	r.Stable = r.Generation
	r.IsStableBroken = false
	if g := m.State.Generation(r.Pool, r.Generation); g != nil && g.Failure != "" { // it succeeded after a resume
		clearFailure(m.editGeneration())
	}
	if failed := m.Pool.FailedGeneration; failed != 0 && failed != r.Generation { // that generation is gone
		m.editPool().ClearFailures()
	}
	m.allowCanarySurplus()
	m.announceCompletion()
}

// finalGuard returns what the history says about the requests of a rollout that has completed. measured may be nil.
func finalGuard(p *inventory.Pool, r *inventory.Rollout, measured *inventory.GuardResult) *inventory.GuardResult {
	if r.SkipsGuard && !p.Worker {
		return &inventory.GuardResult{Verdict: inventory.VerdictInconclusive, Message: "the guard was skipped"}
	}
	return measured
}

// needsGuardResult reports whether a guarded pool gets a release that has yet to show what its clients get.
func (m *machine) needsGuardResult() bool {
	if m.Watch == nil {
		return false
	}
	return !IsRollback(m.State, m.Rollout) && !m.isLatestStable()
}

// allowCanarySurplus accounts for canaries that were added to adopted droplets, and so replaced none. The scale-in guard would otherwise
// take that surplus for a sign of lost records.
func (m *machine) allowCanarySurplus() {
	adopted := m.countStaying(func(d Droplet) bool { return d.Adopted })
	if adopted == 0 || !m.Pool.RestoredAt.IsZero() {
		return
	}
	canaries := m.countLatest(func(d Droplet) bool { return d.HasRamp && !d.Adopted })
	if surplus := min(len(m.staying())-m.Pool.Desired, canaries); surplus > m.Pool.ScaleInAllowance {
		m.editPool().ScaleInAllowance = surplus
	}
}

// isReplaced reports whether the old droplets are gone, except protected ones, and the pool has the available droplets that it needs.
func (m *machine) isReplaced() bool {
	if slices.ContainsFunc(m.Droplets, Droplet.delaysCompletion) {
		return false
	}
	needed := Target{Unattainable: m.unattainable()}.MinAvailable(m.Pool.Desired, m.policy.MaxUnavailable)
	available := m.count(func(d Droplet) bool { return d.Presence != Gone && m.isShownToWork(d) })
	return available >= max(min(1, m.Pool.Desired), needed)
}

// isShownToWork reports whether a droplet counts toward completion. A worker passes its health check before its application has loaded,
// and has no requests to judge. A rollback therefore replaces workers immediately, but ends only once they have stayed up.
func (m *machine) isShownToWork(d Droplet) bool {
	if m.Pool.Worker && m.permit.WaivesProof {
		return m.hasServedLongEnough(d) && m.hasPassed(m.healthCommandDeadline(d))
	}
	return m.isAvailable(d)
}

func (d Droplet) delaysCompletion() bool {
	switch d.Presence {
	case Staying:
		return d.IsOutdated && !d.Protected
	case Leaving: // outdated surplus may be reused
		return d.IsOutdated || d.ReasonType == inventory.ReasonOutdated
	}
	return false
}

// announceCompletion adds the events of a rollout that has completed.
func (m *machine) announceCompletion() {
	pool := m.Pool.Name
	number := m.Rollout.Generation
	if guard := m.Rollout.Guard; guard != nil && guard.Verdict != inventory.VerdictPassed {
		message := describeUnproven(number, guard)
		m.step.addEvent(condition.RolloutUnverified, pool, message, "check the application; "+UndoAdvice(m.step.ApplyTo(m.State), m.Rollout))
	}

	protected := m.namesOf(func(d Droplet) bool { return d.Protected && d.IsOutdated })
	adopted := m.namesOf(func(d Droplet) bool { return d.Adopted && d.TemplateHash == "" })
	release := describeNumber(m.State, pool, number)
	except := func(names []string, why string) string {
		return fmt.Sprintf("%s is rolled out except for %s: %s", release, prose.List(names, listedNames), why)
	}
	restart := "`doproxy rollout restart " + pool + "`"
	unprotect := "`doproxy droplet unprotect " + strings.Join(protected, " ") + "`, then " + restart
	switch {
	case len(protected) == 1:
		message := except(protected, "it is protected and keeps its previous template")
		m.step.addEvent(condition.RolloutComplete, pool, message, "to replace it too: "+unprotect)
	case len(protected) > 1:
		message := except(protected, "they are protected and keep their previous template")
		m.step.addEvent(condition.RolloutComplete, pool, message, "to replace them too: "+unprotect)
	case len(adopted) > 0:
		m.step.addEvent(condition.RolloutComplete, pool, except(adopted, "adopted droplets stay"), "to replace them too: "+restart)
	default:
		m.step.addEvent(condition.RolloutComplete, pool, "all droplets run "+release, "")
	}
}

// UndoAdvice says how to abandon a rollout. Undoing a rollback requires --to.
func UndoAdvice(st *inventory.State, r *inventory.Rollout) string {
	if IsRollback(st, r) {
		return "this is already a rollback: `doproxy rollback " + r.Pool + " --to N` selects another generation"
	}
	p := st.Pools.Get(r.Pool)
	hasCompleted := !IsInProgress(r) || IsReopened(st, r)
	switch {
	case p == nil, hasNoWayBack(st, r):
		return "no earlier release has served, so apply a fixed template"
	case LastGood(st, r) == nil && Predecessor(st, r) != nil:
		return "no earlier release has worked, so apply a fixed template"
	case hasCompleted && UndoesOnlyJobs(st, p, LastGood(st, r)):
		return "a rollback would change only the scheduled jobs"
	}
	return "roll back with " + UndoCommand(st, p)
}

// hasNoWayBack reports whether none of the releases before an unfinished rollout has served.
func hasNoWayBack(st *inventory.State, r *inventory.Rollout) bool {
	return r.Stable == 0 && LastGood(st, r) == nil
}
