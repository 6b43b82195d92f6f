package probing

import (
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
	// Failure is the last one of a new droplet, or nil.
	Failure error

	waited time.Duration // by the failed probes of new droplets since the last success
}

// Summarize returns the evidence in some results, which are in the order in which they ended. Starting droplets count as new.
func Summarize(results []Result) (e Evidence) {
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
		}
	}
	return e
}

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
