package release

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/doproxy/doproxy/inventory"
)

// Outcome is what became of a generation. The latest one has its rollout's State until that is complete.
type Outcome string

// The outcomes that are not states.
const (
	Unverified Outcome = "unverified"  // it completed without evidence that its requests succeed
	Failing    Outcome = "failing"     // it completed although it fails a check or many requests
	RolledBack Outcome = "rolled-back" // by request, or because it failed
	Superseded Outcome = "superseded"  // another release began before it completed
)

// OutcomeOf returns what became of one of a pool's generations, and why. The reason is empty if there is nothing to explain.
func OutcomeOf(st *inventory.State, p *inventory.Pool, g *inventory.Generation) (outcome Outcome, reason string) {
	outcome, reason = rolloutOutcome(st, p, g)
	if !wasPromoted(g) {
		return outcome, reason
	}

	const promoted = "the canary was promoted without a verdict"
	if reason == "" {
		return outcome, promoted
	}
	return outcome, reason + "; " + promoted
}

// PromotedGeneration returns the generation of a rollout whose canary an operator promotes, or nil if it is not stored. It keeps the
// unfinished analysis, by which the history recognizes a promotion.
func PromotedGeneration(st *inventory.State, r *inventory.Rollout, now time.Time) *inventory.Generation {
	g := st.Generation(r.Pool, r.Generation)
	if g == nil {
		return nil
	}

	next := *g
	next.Analysis = cmp.Or(r.Analysis, &inventory.Analysis{Time: now, Since: now, Verdict: inventory.VerdictPending})
	return &next
}

// wasPromoted reports whether a generation's canary ended before it had passed or failed.
func wasPromoted(g *inventory.Generation) bool {
	if g.Analysis == nil {
		return false
	}
	return g.Analysis.Verdict == inventory.VerdictPending || g.Analysis.Verdict == inventory.VerdictInconclusive
}

func rolloutOutcome(st *inventory.State, p *inventory.Pool, g *inventory.Generation) (outcome Outcome, reason string) {
	r := CurrentRollout(st, p)
	next := st.Generation(p.Name, g.Number+1)
	switch {
	case g.Number == r.Generation:
		return currentOutcome(StateOf(st, p), r)
	case isRollback(next) && g.Failure == "" && isAtFault(g):
		return RolledBack, "by request, after " + faultOf(g)
	case isRollback(next) && g.Failure == "":
		return RolledBack, "by request"
	case isRollback(next):
		return RolledBack, g.Failure
	case g.Failure != "":
		return Outcome(Failed), g.Failure
	case g.Completed.IsZero():
		return Superseded, fmt.Sprintf("generation %d began before it completed", g.Number+1)
	}
	return servedOutcome(g)
}

// servedOutcome returns the outcome of a complete generation that has ended. What its clients got later outweighs its rollout's verdict.
func servedOutcome(g *inventory.Generation) (outcome Outcome, reason string) {
	outcome, reason = completedOutcome(g.Guard)
	switch {
	case g.Service == nil:
		return outcome, reason
	case g.Service.Result == inventory.ServedBadly:
		return Failing, g.Service.Message
	case g.Service.Result == inventory.ServedInOutage:
		return Unverified, "the pool was already failing when it was deployed"
	case outcome == Failing:
		return Outcome(Complete), "it served well after failing at first"
	}
	return outcome, reason
}

func currentOutcome(state State, r *inventory.Rollout) (outcome Outcome, reason string) {
	switch {
	case state == Complete:
		return completedOutcome(r.Guard)
	case r.Paused != nil:
		return Outcome(state), r.Paused.Message
	case r.Outage != nil:
		return Outcome(state), r.Outage.Message
	}
	return Outcome(state), ""
}

func completedOutcome(guard *inventory.GuardResult) (outcome Outcome, reason string) {
	switch {
	case guard == nil, guard.Verdict == inventory.VerdictPassed:
		return Outcome(Complete), ""
	case guard.Verdict == inventory.VerdictFailed:
		return Failing, guard.Message
	}
	return Unverified, guard.Message
}

// IsRejected reports whether a generation failed, or was rolled back.
func IsRejected(st *inventory.State, g *inventory.Generation) bool {
	next := st.Generation(g.Pool, g.Number+1)
	return g.Failure != "" || (next != nil && next.Restored > 0)
}

// RollbackInProgress returns the generation of the rollback that a request for one joins, or nil. to is the generation that the request
// names, or zero. A rollback lasts until the linked pools have followed it.
func RollbackInProgress(st *inventory.State, p *inventory.Pool, to int64) *inventory.Generation {
	g := st.Generation(p.Name, CurrentRollout(st, p).Generation)
	if !isRollback(g) || (to != 0 && to != g.Restored) {
		return nil
	}
	isFollowing := func(linked *inventory.Pool) bool { return IsBehind(linked, p) || StateOf(st, linked) == RollingBack }
	if StateOf(st, p) == RollingBack || slices.ContainsFunc(Linked(st, p.Name), isFollowing) {
		return g
	}
	return nil
}

// Survivor returns the generation that still serves because a pool's latest release failed, or nil.
func Survivor(st *inventory.State, p *inventory.Pool) *inventory.Generation {
	if StateOf(st, p) != Failed && !p.CurrentRelease().State.NeedsOperator() {
		return nil
	}
	if g := Fallback(st, p); g != nil && g.Template.Container != nil && !Same(g.Template.Container, p.Template.Container) {
		return g
	}
	return nil
}

// FailureLog returns the excerpt of the log that explains why one of a pool's generations did not complete, or nil.
func FailureLog(st *inventory.State, p *inventory.Pool, g *inventory.Generation) []string {
	isCurrent := g.Number == CurrentRollout(st, p).Generation
	switch {
	case isCurrent && g.Failure == "":
		return startLog(p, g)
	case g.Failure != "", g.Completed.IsZero():
		return g.FailureLog
	}
	return nil
}

// NeedsLastLines reports whether a generation failed or was rolled back, and nothing of its log would outlive its droplets.
func NeedsLastLines(st *inventory.State, p *inventory.Pool, g *inventory.Generation) bool {
	hasLog := len(g.LastLines) > 0 || len(FailureLog(st, p, g)) > 0
	if hasLog || g.Template.Container == nil {
		return false
	}

	outcome, _ := OutcomeOf(st, p, g)
	if outcome == Failing { // it keeps its droplets until another release follows
		return !g.Ended.IsZero()
	}
	return outcome == RolledBack || outcome == Outcome(Failed)
}

// RecordLastLines returns the writes that store the end of a generation's log.
func RecordLastLines(g *inventory.Generation, lines []string) Writes {
	next := *g
	next.LastLines = lines
	return Writes{Generation: &next}
}

// GenerationOf returns the number of a droplet's generation, or zero if that is unknown.
func GenerationOf(d *inventory.Droplet) int64 {
	if d.Adopted {
		return d.Generation
	}
	return max(d.Generation, 1)
}

// startLog returns the log with which the current generation has failed to start, or nil. A pool without an earlier template keeps
// trying, so only the pool's record has it.
func startLog(p *inventory.Pool, g *inventory.Generation) []string {
	if run := p.CurrentRelease(); run.State.NeedsOperator() {
		return run.Log
	}
	if f := p.BootFailure; f != nil && max(f.Generation, 1) == g.Number {
		return f.Log
	}
	return nil
}
