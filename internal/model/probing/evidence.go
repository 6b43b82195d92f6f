package probing

import (
	"errors"
	"slices"
	"time"

	"github.com/doproxy/doproxy/internal/model/verdict"
)

const (
	// SlowFailures is how many failures are enough for a verdict if they are slow. A droplet that hangs fails only one probe in each timeout.
	SlowFailures = 2
	// SlowFailureTime is how long failing probes must have waited together to be slow.
	SlowFailureTime = 20 * time.Second
)

// Evidence is what some results say about the two sides of a change.
type Evidence struct {
	New, Old verdict.Window
	// Before is the baseline.
	Before verdict.Counts
	// Failure is the last one of a new droplet, or nil.
	Failure error
	// ClientError is the last response of a new droplet, if all that did not fail were 4xx. Otherwise it is nil.
	ClientError error
	// Excused is the last failure of declared checks on a new droplet that only warns, or nil.
	Excused error

	waited time.Duration // by the failed probes of new droplets since the last success
}

// Summarize returns the evidence in some results, which are in the order in which they ended. Starting droplets count as new.
func Summarize(results []Result) (e Evidence) {
	hasSuccess := false
	for _, r := range results {
		if r.Side == Old {
			e.Old = e.Old.Add(r.Ended, r.counts())
			continue
		}

		e.New = e.New.Add(r.Ended, r.counts())
		if r.HasFailed() {
			e.Failure = r.Failure
			e.waited += r.Ended.Sub(r.Sent)
		} else if r.IsKnown {
			e.waited = 0
			e.ClientError = r.Failure
			hasSuccess = hasSuccess || r.Failure == nil
		}
	}
	if hasSuccess {
		e.ClientError = nil
	}
	return e
}

// Evidence returns what some of the series' results and its baseline say. A declared check that failed before the change does not count,
// unless isEnforced returns true for its path.
func (s *Series) Evidence(results []Result, isEnforced func(path string) bool) Evidence {
	var excused error
	counted := make([]Result, len(results))
	for i, r := range results {
		counted[i] = s.Excuse(r, isEnforced)
		if r.Side != Old && r.HasFailed() && !counted[i].HasFailed() {
			excused = r.Failure
		}
	}

	e := Summarize(counted)
	e.Excused = excused
	for _, r := range s.baseline {
		e.Before = e.Before.Add(s.Excuse(r, isEnforced).counts())
	}
	return e
}

// Excuse returns a result without the declared checks that do not count: see Evidence.
func (s *Series) Excuse(r Result, isEnforced func(path string) bool) Result {
	failed, areChecks := errors.AsType[verdict.ChecksError](r.Failure)
	if !areChecks {
		return r
	}
	failed = slices.DeleteFunc(slices.Clone(failed), func(c verdict.FailedCheck) bool { return s.failedBefore(c.Path) && !isEnforced(c.Path) })
	r.Failure = nil
	if len(failed) > 0 {
		r.Failure = failed
	}
	return r
}

// failedBefore reports whether a declared check failed in most probes of the baseline.
func (s *Series) failedBefore(path string) bool {
	failures := 0
	for _, r := range s.baseline {
		failed, _ := errors.AsType[verdict.ChecksError](r.Failure)
		if slices.ContainsFunc(failed, func(c verdict.FailedCheck) bool { return c.Path == path }) {
			failures++
		}
	}
	return 2*failures > len(s.baseline)
}

// PassedBefore reports whether the old side passed most of its probes before the change.
func (e Evidence) PassedBefore() bool { return 2*e.Before.Failures < e.Before.Requests }

// IsSlow reports whether the last failures of the new droplets have waited for SlowFailureTime together.
func (e Evidence) IsSlow() bool { return e.waited >= SlowFailureTime }

// Threshold returns a threshold for the new droplets, which needs fewer failures than usual if those are slow.
func (e Evidence) Threshold(usual verdict.Threshold) verdict.Threshold {
	if e.IsSlow() {
		usual.MinFailures = SlowFailures
		usual.MinIntervals = 1
	}
	return usual
}
