package release

import (
	"time"

	"github.com/doproxy/doproxy/internal/model/judge"
	"github.com/doproxy/doproxy/internal/model/timing"
	"github.com/doproxy/doproxy/internal/model/trial"
	"github.com/doproxy/doproxy/inventory"
)

// TrialStep is the next step of a trial that changes no droplet. It is zero if the pool has no such trial due.
type TrialStep struct {
	Writes

	// Trial is to be advanced again at WakeAt. It is nil with the verdict.
	Trial  *trial.Trial
	WakeAt time.Time
	// Wait is for the leader's report. It may be nil.
	Wait *inventory.Wait
}

// awaitResult returns the step of a trial whose result is pending.
func awaitResult(t *trial.Trial, result judge.Result, now time.Time) TrialStep {
	step := TrialStep{Trial: t, WakeAt: now.Add(trial.Interval)}
	if result.Until.After(now) {
		step.WakeAt = timing.Sooner(step.WakeAt, result.Until)
	}
	return step
}
