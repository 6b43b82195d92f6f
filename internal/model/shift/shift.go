// Package shift opens a trial for each step of a traffic shift, and advances the shift or rolls it back. Package trials runs it. The steps
// are in the pool's record, so a new leader continues a shift. It repeats the analysis of the current step.
package shift

import (
	"fmt"
	"time"

	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/internal/model/judge"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/internal/model/serving"
	"github.com/doproxy/doproxy/internal/model/trial"
	"github.com/doproxy/doproxy/inventory"
)

// recountInterval is how often the counts in a wait's message are renewed, which costs a write to the store.
const recountInterval = 10 * time.Second

// IsPending reports whether the leader has to advance a pool's shift.
func IsPending(p *inventory.Pool) bool {
	return p.Shift.IsActive() || (p.Shift != nil && p.Shift.IsHeld)
}

// Advance runs the trial of a pool's current step, if it has one. known may be nil.
func Advance(known *trial.Trial, st *inventory.State, p *inventory.Pool, now time.Time) release.TrialStep {
	if !IsPending(p) {
		return release.TrialStep{}
	}
	if p.Shift.IsHeld {
		return awaitDeclared(st, p, now)
	}
	if o := serving.CheckAvailable(st, p.Name, p.Shift.Candidate); o != nil {
		return fail(st, p, outcome{failure: o.String()})
	}

	t := openTrial(known, st, p.Shift, now)
	if awaitsCheck(p.Shift) {
		return advanceCheck(t, st, p, now)
	}

	result := judgeStep(t, st, p, now)
	switch o := outcomeOf(t, st, p, result, now); {
	case o.failure != "":
		return fail(st, p, o)
	case o.wait != nil:
		return wait(t, st, p, *o.wait, now)
	case serving.IsShiftPaused(st, p):
		return release.TrialStep{Trial: t, WakeAt: now.Add(trial.Interval)}
	}
	return pass(t, p, result)
}

// awaitDeclared ends a hold once the declared weights can take effect.
func awaitDeclared(st *inventory.State, p *inventory.Pool, now time.Time) release.TrialStep {
	if serving.CheckDeclared(st, p) != nil {
		return release.TrialStep{WakeAt: now.Add(trial.Interval)}
	}
	message := fmt.Sprintf("traffic goes to %s, as declared", inventory.WeightsOf(p.Name, p.Backend.Split))
	return write(p, nil, condition.TrafficShifted, message)
}

func wait(t *trial.Trial, st *inventory.State, p *inventory.Pool, w inventory.Wait, now time.Time) release.TrialStep {
	return release.TrialStep{Trial: t, WakeAt: now.Add(trial.Interval), Wait: new(reportedWait(st, p, w, now))}
}

// reportedWait completes the wait of a pool's shift. It keeps the one in the report if that differs only in counts, and is recent.
func reportedWait(st *inventory.State, p *inventory.Pool, w inventory.Wait, now time.Time) inventory.Wait {
	w.Pool = p.Name
	w.Counted = now.Truncate(recountInterval).UTC()
	w.Until = w.Until.Round(0).UTC() // as it is read back from the store

	reported := serving.ShiftWait(st, p)
	isSameWait := reported != nil && reported.Reason == w.Reason && reported.Until.Equal(w.Until)
	if isSameWait && (reported.Message == w.Message || reported.Counted.Equal(w.Counted)) {
		return *reported
	}
	return w
}

// pass ends a step that has passed.
func pass(t *trial.Trial, p *inventory.Pool, result judge.Result) release.TrialStep {
	next := *p.Shift
	next.Steps = next.Steps[1:]
	if next.IsActive() {
		next.Weights = next.Steps[0]
	}
	next.Before = nextBaseline(t, p.Shift)
	next.Result = recordOf(result)
	next.IsUnverified = next.Result.Verdict != inventory.VerdictPassed

	how := "passed its analysis"
	if next.IsUnverified {
		how = "is unverified"
	}
	message := fmt.Sprintf("pool %s %s: %s; traffic goes to %s", next.Candidate, how, next.Result.Message, next.Weights)
	return write(p, &next, condition.TrafficShifted, message)
}

// fail ends a pool's shift. It rolls back unless clients would fare worse with the previous pools.
func fail(st *inventory.State, p *inventory.Pool, o outcome) release.TrialStep {
	next := p.Shift.RolledBack(o.failure)
	if obstacle := serving.CheckMove(st, p.Name, p.Shift.Weights, next.Weights); obstacle != nil {
		o.whyStay = obstacle.String()
	}
	if o.whyStay != "" {
		next.Weights = p.Shift.Weights
		next.RollbackReason += ", but " + o.whyStay
	}
	return write(p, next, condition.TrafficReverted, serving.DescribeFailedShift(next))
}

// write replaces a pool's shift.
func write(p *inventory.Pool, s *inventory.Shift, event inventory.EventType, message string) release.TrialStep {
	next := *p
	next.Shift = s
	return release.TrialStep{Writes: release.Writes{Pool: &next, Events: []inventory.Event{{Type: event, Pool: p.Name, Message: message}}}}
}
