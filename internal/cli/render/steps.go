package render

import (
	"fmt"
	"slices"
	"time"

	"github.com/doproxy/doproxy/internal/cli/output"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/internal/ui/view"
	doproxyv1 "github.com/doproxy/doproxy/proto/doproxy/v1"
)

// Ending says how the wait for an operation ended.
type Ending int

// The endings of a wait.
const (
	StillWaiting Ending = iota
	Succeeded
	Failed
	Left // the wait ended, but the operation continues or is paused
)

// The steps of a rollout, in order. They overlap if droplets are replaced in batches.
const (
	stepCommand = iota
	stepStart
	stepCanary
	stepCheck
	stepDrain
	stepCount
)

// step is one part of a rollout. A zero time has not come yet.
type step struct {
	isShown      bool
	isUntimed    bool // it had ended before the wait began
	since, until time.Time
}

// advance records when a step began and ended. isFirst says that this is the first state of the wait.
func (s *step) advance(now time.Time, hasBegun, hasEnded, isFirst bool) {
	hasEnded = hasEnded && s.isShown
	if s.since.IsZero() && (hasBegun || hasEnded) {
		s.since = now
	}
	if s.until.IsZero() && hasEnded {
		s.until = now
		s.isUntimed = isFirst
	}
}

// RolloutSteps is the live view of a rollout: its steps, and how long each took as seen from this machine.
type RolloutSteps struct {
	OperationView
	Ending Ending

	steps   [stepCount]step
	mostOld int32 // the most droplets that were seen waiting for their replacement
}

// Next returns the steps after a new state of the rollout, which must be sanitized.
func (v RolloutSteps) Next(op *doproxyv1.Operation, now time.Time) RolloutSteps {
	isFirst := v.Operation == nil
	v.Operation = op
	r := op.GetRollout().GetRollout()
	old := r.GetOutdated() - r.GetProtected()
	v.mostOld = max(v.mostOld, old)

	isComplete := r.GetPhase() == phaseComplete
	isCanary := r.GetPhase() == phaseCanary
	state := release.State(r.GetState())
	isMigrating := state == release.Migrating
	mayStart := !isMigrating && state != release.Held && state != release.AwaitingStart
	hasAllNew := r.GetUpdated()+r.GetProtected() >= r.GetDesired()
	hasOld := v.mostOld > 0 || r.GetLeaving() > 0
	isChecked := v.mostOld > 0 && state != release.RollingBack && r.GetTrigger() != triggerUndo

	advance := func(i int, isShown, hasBegun, hasEnded bool) {
		v.steps[i].isShown = v.steps[i].isShown || isShown
		v.steps[i].advance(now, hasBegun, hasEnded || isComplete, isFirst)
	}
	advance(stepCommand, isMigrating, isMigrating, r.GetReleaseCommandState() == "succeeded" || r.GetReleaseCommandState() == "skipped")
	advance(stepStart, r.GetDesired() > r.GetProtected(), mayStart, hasAllNew)
	advance(stepCanary, isCanary, isCanary && r.GetUpdated() > 0, !isCanary)
	advance(stepCheck, isChecked, !isCanary && r.GetUpdated() > 0, hasAllNew && old <= 0)
	advance(stepDrain, hasOld, old < v.mostOld || (hasAllNew && old <= 0), false)
	return v
}

// Lines renders a frame. Once the rollout has ended, a brief one has only the steps that began.
func (v RolloutSteps) Lines(st output.Style, now time.Time, elapsed time.Duration, note string) []string {
	lines := []string{v.title(st, elapsed)}
	for i, s := range v.steps {
		if s.isShown && (v.Ending != Failed || !s.since.IsZero()) {
			lines = append(lines, v.stepLine(st, i, now))
		}
	}
	if v.steps[stepCanary].until.IsZero() {
		lines = append(lines, canaryMetrics(st, v.GetRollout().GetRollout().GetAnalysis())...)
	}

	switch {
	case !st.Brief:
		return v.withDetails(st, now, slices.Concat(lines, []string{""}, v.bars(st)), note)
	case v.Ending == Succeeded:
		return lines
	case v.Ending == Failed:
		return append(lines, "")
	}
	return v.withDetails(st, now, lines, note)
}

func (v RolloutSteps) stepLine(st output.Style, i int, now time.Time) string {
	s, label := v.steps[i], v.label(i)
	sign := st.Cyan(st.Symbol("…", "."))
	switch {
	case s.since.IsZero():
		return st.Dim("  " + st.Symbol("·", "-") + " " + label)
	case s.isUntimed:
		return "  " + st.Green(st.Symbol("✓", "+")) + " " + label
	case !s.until.IsZero():
		sign, now = st.Green(st.Symbol("✓", "+")), s.until
	case v.Ending == Failed:
		sign = st.Red(st.Symbol("✗", "x"))
	}
	return fmt.Sprintf("  %s %-30s %s", sign, label, st.Dim(fmt.Sprintf("%4s", view.Short(now.Sub(s.since)))))
}

func (v RolloutSteps) label(i int) string {
	r := v.GetRollout().GetRollout()
	start := "Start " + view.Counted(r.GetDesired()-r.GetProtected(), "droplet")
	if v.steps[stepStart].until.IsZero() && r.GetUpdated() > 0 {
		start += fmt.Sprintf(" (%d serving)", r.GetUpdated())
	}
	return [stepCount]string{
		stepCommand: "Run the release command",
		stepStart:   start,
		stepCanary:  "Analyze the canary",
		stepCheck:   "Check the new release",
		stepDrain:   "Drain the old droplets",
	}[i]
}
