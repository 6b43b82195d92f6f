package release

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/doproxy/doproxy/internal/model/prose"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/inventory"
)

// listedNames is how many droplets a message names.
const listedNames = 3

// completeIfDone ends the rollout once the judge has decided, no old droplet is left, and enough new ones are available.
func (m *machine) completeIfDone(decision Decision) {
	if decision.Verdict == Pending || !m.isReplaced() || m.hasOpenCrash() {
		return
	}
	r := m.editRollout()
	r.Phase = inventory.RolloutComplete
	r.Since = m.Now
	r.Crashes = nil
	r.IsStableRejected = false
	r.IsUntried = m.Pool.Desired == 0 && m.Fallback != nil
	if r.IsUntried {
		return
	}

	r.Stable = r.Generation
	r.Guard = decision.Guard
	if r.SkipsGuard && !m.Pool.Worker {
		r.Guard = &inventory.GuardResult{Verdict: inventory.VerdictInconclusive, Message: "the guard was skipped"}
	}
	if g := m.State.Generation(r.Pool, r.Generation); g != nil && g.Failure != "" { // it succeeded after a resume
		clearFailure(m.editGeneration())
	}
	if failed := m.Pool.FailedGeneration; failed != 0 && failed != r.Generation { // that generation is gone
		m.editPool().ClearFailures()
	}
	m.allowCanarySurplus()
	m.announceCompletion()
}

// allowCanarySurplus accounts for canaries that were added to adopted droplets, and so replaced none. The scale-in guard would otherwise
// take that surplus for a sign of lost records.
func (m *machine) allowCanarySurplus() {
	staying := m.namesOf(func(d Droplet) bool { return d.Presence == Staying })
	adopted := m.namesOf(func(d Droplet) bool { return d.Presence == Staying && d.Adopted })
	added := m.namesOf(func(d Droplet) bool {
		isCanary := d.HasRamp && !d.Adopted && d.Generation == m.Rollout.Generation
		return d.Presence == Staying && isCanary
	})

	surplus := min(len(staying)-m.Pool.Desired, len(added))
	if len(adopted) > 0 && surplus > m.Pool.ScaleInAllowance && m.Pool.RestoredAt.IsZero() {
		m.editPool().ScaleInAllowance = surplus
	}
}

// isReplaced reports whether the old droplets are gone, except protected ones, and the pool has the available droplets that it needs.
func (m *machine) isReplaced() bool {
	available := 0
	for _, d := range m.Droplets {
		switch {
		case d.Presence == Gone:
		case d.Presence == Leaving && (d.IsOutdated || d.ReasonType == inventory.ReasonOutdated): // outdated surplus may be reused
			return false
		case d.Presence == Staying && d.IsOutdated && !d.Protected:
			return false
		case m.isAvailable(d):
			available++
		}
	}
	desired := m.Pool.Desired
	return available >= max(min(1, desired), desired-m.policy.MaxUnavailable.Of(desired))
}

// announceCompletion adds the events of a rollout that has completed.
func (m *machine) announceCompletion() {
	pool, number := m.Pool.Name, m.Rollout.Generation
	if guard := m.Rollout.Guard; guard != nil && guard.Verdict != inventory.VerdictPassed {
		message := fmt.Sprintf("generation %d is unverified: %s", number, guard.Message)
		m.step.addEvent(EventUnverified, pool, message, "check the application; "+UndoAdvice(m.State, m.Rollout))
	}

	protected := m.namesOf(func(d Droplet) bool { return d.Presence == Staying && d.Protected && d.IsOutdated })
	adopted := m.namesOf(func(d Droplet) bool { return d.Presence == Staying && d.Adopted && d.TemplateHash == "" })
	except := func(names []string, why string) string {
		return fmt.Sprintf("generation %d is rolled out except for %s: %s", number, prose.List(names, listedNames), why)
	}
	restart := "`doproxy rollout restart " + pool + "`"
	unprotect := "`doproxy droplet unprotect " + strings.Join(protected, " ") + "`, then " + restart
	switch {
	case len(protected) == 1:
		message := except(protected, "it is protected and keeps its previous template")
		m.step.addEvent(EventComplete, pool, message, "to replace it too: "+unprotect)
	case len(protected) > 1:
		message := except(protected, "they are protected and keep their previous template")
		m.step.addEvent(EventComplete, pool, message, "to replace them too: "+unprotect)
	case len(adopted) > 0:
		m.step.addEvent(EventComplete, pool, except(adopted, "adopted droplets stay"), "to replace them too: "+restart)
	default:
		m.step.addEvent(EventComplete, pool, fmt.Sprintf("all droplets run generation %d", number), "")
	}
}

// namesOf returns the sorted names of the selected droplets.
func (m *machine) namesOf(isSelected func(Droplet) bool) (names []string) {
	for _, d := range m.Droplets {
		if isSelected(d) {
			names = append(names, d.Name)
		}
	}
	slices.Sort(names)
	return names
}

// UndoAdvice says how to abandon a rollout. Undoing a rollback requires --to.
func UndoAdvice(st *inventory.State, r *inventory.Rollout) string {
	if IsRollback(st, r) {
		return "this is already a rollback: `doproxy rollback " + r.Pool + " --to N` selects another generation"
	}
	return "`doproxy rollback " + r.Pool + "` rolls back"
}

// DeadlineStart returns when the deadlines of a pool's rollout began. They are suspended while it waits for its release command, for its
// source or for the end of an outage, and restart afterwards.
func DeadlineStart(st *inventory.State, p *inventory.Pool, r *inventory.Rollout) (start time.Time, isSuspended bool) {
	released, isReleasing := p.ReleaseProgressed()
	start = timing.Later(r.Since, released)
	if source := st.Rollouts.Get(p.Template.Source()); source != nil {
		start = timing.Later(start, source.Proven)
	}
	awaitsSource := r.Phase == inventory.RolloutProgressing && AwaitsSource(st, p)
	return start, isReleasing || IsInOutage(r) || awaitsSource
}
