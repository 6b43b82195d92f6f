package release

import (
	"fmt"
	"time"

	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
)

// Each function here returns the rollout after a command or an observation, and leaves its argument unchanged. A command that does not
// apply in the rollout's state returns nil.

// Pause holds a rollout that is in progress. An existing pause stays as it is.
func Pause(r *inventory.Rollout, message string, now time.Time) *inventory.Rollout {
	if !IsRunning(r) {
		return nil
	}
	next := *r
	next.Paused = &inventory.RolloutPause{Since: now, Reason: inventory.PausedByRequest, Message: message}
	next.Outage = nil
	return &next
}

// Resume starts or retries a pool's rollout, with new deadlines. Failures that the pool has now no longer count as a shared outage.
// After a rollout has ended, it resumes the replacements for max_age and rebalancing.
func Resume(st *inventory.State, p *inventory.Pool, now time.Time) *inventory.Rollout {
	state := StateOf(st, p)
	next := *CurrentRollout(st, p)
	if state.HasEnded() {
		return ResumeReplacements(&next)
	}
	if state == Inconclusive || state == Failed { // the same requests would cause the same verdict
		next.Analysis = nil
		next.History = nil
	}
	next.Paused = nil
	next.Outage = nil
	next.WasStopped = false
	next.Since = now
	next.Baseline = baselineOf(st, p)
	return &next
}

// RetryUnguarded returns the writes that retry a worker's failed rollout without its guard. A web pool needs none, because its guard rolls
// back, so that a repeated deploy is a new rollout. Only `rollout resume` repeats a release command.
func RetryUnguarded(st *inventory.State, p *inventory.Pool, now time.Time) Writes {
	hasFailed := StateOf(st, p) == Failed && !p.CurrentRelease().State.NeedsOperator()
	if !p.Worker || !hasFailed || CurrentRollout(st, p).SkipsGuard {
		return Writes{}
	}

	w := Writes{Pool: new(*p), Rollout: Resume(st, p, now)}
	w.Pool.ClearFailures()
	w.Rollout.SkipsGuard = true
	message := fmt.Sprintf("generation %d is retried without its guard, by request", w.Rollout.Generation)
	w.addEvent(condition.RolloutResumed, p.Name, message, "")
	return w
}

// ResumeReplacements ends the stop that a bad replacement for max_age or rebalancing caused. r may be nil.
func ResumeReplacements(r *inventory.Rollout) *inventory.Rollout {
	if !AreReplacementsStopped(r) {
		return nil
	}
	next := *r
	next.ReplacementStop = nil
	return &next
}

// Promote accepts a canary regardless of its analysis.
func Promote(r *inventory.Rollout, now time.Time) *inventory.Rollout {
	if r.Phase != inventory.RolloutCanary {
		return nil
	}
	next := Unobstructed(r)
	next.Since = now
	return next
}

// Unobstructed returns the rollout as it is once no canary and no pause holds it. Forecasts use it to look ahead.
func Unobstructed(r *inventory.Rollout) *inventory.Rollout {
	next := *r
	next.Phase = inventory.RolloutProgressing
	next.Paused = nil
	next.Outage = nil
	return &next
}

// WithProgress restarts the deadline of a rollout, because a droplet has left or an obstacle is gone.
func WithProgress(r *inventory.Rollout, now time.Time) *inventory.Rollout {
	next := *r
	next.Progressed = now
	return &next
}

// WithStableRejected records whether DigitalOcean rejects the stable generation's template.
func WithStableRejected(r *inventory.Rollout, isRejected bool) *inventory.Rollout {
	next := *r
	next.IsStableRejected = isRejected
	return &next
}

// Reopen continues a rollout that had ended, because an outdated droplet has returned to service.
func Reopen(r *inventory.Rollout, now time.Time) *inventory.Rollout {
	next := *r
	next.Phase = inventory.RolloutProgressing
	next.Since = now
	return &next
}

// Wake continues an untried rollout once its pool grows. A new template starts with its canary, because the pool wakes with stable
// droplets to compare it with. r may be nil.
func Wake(st *inventory.State, p *inventory.Pool, r *inventory.Rollout, now time.Time) *inventory.Rollout {
	isUntried := r != nil && r.IsUntried
	if !isUntried || p.Desired <= 0 {
		return nil
	}
	next := Reopen(r, now)
	next.IsUntried = false

	hasCanary := p.Rollout != nil && p.Rollout.Canary != nil
	needsTrial := Fallback(st, p) != nil && !IsRollback(st, r)
	if hasCanary && needsTrial {
		next.Phase = inventory.RolloutCanary
	}
	return next
}
