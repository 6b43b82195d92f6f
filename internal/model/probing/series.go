package probing

import (
	"errors"
	"net/http"
	"slices"
	"time"

	"github.com/doproxy/doproxy/internal/model/verdict"
	"github.com/doproxy/doproxy/inventory"
)

// Side is the part that a probed droplet has in a change.
type Side int

// The sides.
const (
	Baseline Side = iota // an old droplet, before the change
	Starting             // a new droplet that gets no clients yet
	New                  // a droplet with the change
	Old                  // a droplet without the change, after one with it has failed

	sides
)

const (
	// MaxBaseline is how many probes the baseline has at most. It ends as soon as most of them have passed.
	MaxBaseline = 5
	// maxBaselineTime keeps a page that hangs from being probed again for the baseline.
	maxBaselineTime = 10 * time.Second
	// maxOwed is how many failures of new droplets may await a comparison with the old ones.
	maxOwed = 3
	// maxResults bounds the memory of a change that waits for days.
	maxResults = 256
)

// Result is the outcome of one probe. Failure means nothing unless IsKnown.
type Result struct {
	Side        Side
	Droplet     string
	Sent, Ended time.Time
	IsKnown     bool
	Failure     error

	// doesOldSucceed means that the old side responds below 400. It can change after the probe has ended.
	doesOldSucceed bool
}

// HasFailed reports whether the probe is known to have failed. A 4xx response fails the default check where the old side responds below
// 400, except for a 429, which the probes themselves may have caused.
func (r Result) HasFailed() bool {
	status, isClientError := errors.AsType[verdict.ClientError](r.Failure)
	if isClientError {
		return r.IsKnown && r.doesOldSucceed && status != http.StatusTooManyRequests
	}
	return r.IsKnown && r.Failure != nil
}

// IsClientError reports whether the default check got a 4xx response.
func (r Result) IsClientError() bool {
	_, isClientError := errors.AsType[verdict.ClientError](r.Failure)
	return r.IsKnown && isClientError
}

// Series records the probes of one change. The zero value has none.
type Series struct {
	// AcceptsClientErrors means that a 4xx response may be the new side's usual one, because it has served before or is another application.
	AcceptsClientErrors bool

	doesOldSucceed bool // its last probe that did not fail got a response below 400

	baseline   []Result
	results    []Result // of the other sides, in the order in which they ended
	bySide     [sides]tally
	lastSent   map[string]time.Time // by droplet
	lastResult map[string]Result    // by droplet
	owed       int                  // failures of new droplets that no probe of an old one has followed
}

// tally counts the probes of one side.
type tally struct {
	sent, open          int
	firstSent, lastSent time.Time
}

// Baseline returns how the old droplets responded before the change.
func (s *Series) Baseline() (sum verdict.Counts) {
	for _, r := range s.baseline {
		sum = sum.Add(r.counts())
	}
	return sum
}

// Results returns the probes that have ended, oldest first and without the baseline. The caller must not change them.
func (s *Series) Results() []Result { return s.results }

// LastResult returns the last probe of a droplet that has ended, if there is one.
func (s *Series) LastResult(droplet string) (Result, bool) {
	r, ok := s.lastResult[droplet]
	return r, ok
}

// ClearResults forgets the results so far. The baseline stays, and the budget is not renewed.
func (s *Series) ClearResults() { s.results = nil }

// RenewBudget makes the series that of a further change with the same baseline.
func (s *Series) RenewBudget() {
	s.bySide[New].sent = 0
	s.bySide[Old].sent = 0
}

// IsOpen reports whether a probe of one of some sides awaits its response.
func (s *Series) IsOpen(of ...Side) bool {
	return slices.ContainsFunc(of, func(side Side) bool { return s.bySide[side].open > 0 })
}

// AwaitsBaseline reports whether further probes will add to the baseline, if the old side has droplets.
func (s *Series) AwaitsBaseline(now time.Time) bool {
	return s.IsOpen(Baseline) || s.needsBaseline(now)
}

func (s *Series) hasSpentBudget() bool {
	return s.bySide[Baseline].sent+s.bySide[New].sent+s.bySide[Old].sent >= Budget
}

func (s *Series) needsBaseline(now time.Time) bool {
	t := s.bySide[Baseline]
	switch {
	case t.sent == 0:
		return true
	case t.open > 0, t.sent >= MaxBaseline, now.Sub(t.firstSent) > maxBaselineTime:
		return false
	}
	baseline := s.Baseline()
	return 2*baseline.Failures >= max(1, baseline.Requests)
}

// needsRecheck reports whether the old side has yet to pass a probe after its baseline, or to fail MaxBaseline of them.
func (s *Series) needsRecheck() bool {
	t := s.bySide[Old]
	hasPassed := slices.ContainsFunc(s.results, func(r Result) bool { return r.Side == Old && !r.HasFailed() })
	return t.open == 0 && t.sent < MaxBaseline && !hasPassed
}

func (s *Series) start(side Side, d *inventory.Droplet, now time.Time) {
	t := &s.bySide[side]
	if t.sent == 0 {
		t.firstSent = now
	}
	t.sent++
	t.open++
	t.lastSent = now

	if s.lastSent == nil {
		s.lastSent = map[string]time.Time{}
		s.lastResult = map[string]Result{}
	}
	s.lastSent[d.Name] = now
	if side == Old {
		s.owed = max(0, s.owed-1)
	}
}

func (s *Series) end(r Result) {
	s.bySide[r.Side].open--
	if r.isOfOld() {
		s.compareWith(r)
	} else {
		r.doesOldSucceed = s.doesOldSucceed
	}

	s.lastResult[r.Droplet] = r
	if r.Side == Baseline {
		s.baseline = append(s.baseline, r)
		return
	}

	if r.Side != Old && r.HasFailed() {
		s.owed = min(s.owed+1, maxOwed)
	}
	s.results = append(s.results[max(0, len(s.results)+1-maxResults):], r)
}

// compareWith judges the new side's 4xx responses, also the earlier ones, by the latest result of the old side.
func (s *Series) compareWith(old Result) {
	if !old.IsKnown || old.HasFailed() || s.AcceptsClientErrors {
		return
	}

	s.doesOldSucceed = old.Failure == nil
	compared := func(r Result) Result {
		r.doesOldSucceed = s.doesOldSucceed && !r.isOfOld()
		return r
	}
	for i, r := range s.results {
		s.results[i] = compared(r)
	}
	for droplet, r := range s.lastResult {
		s.lastResult[droplet] = compared(r)
	}
	if n := len(s.results); old.Side == Baseline && n > 0 && s.results[n-1].HasFailed() { // it may not have counted when it ended
		s.owed = max(s.owed, 1)
	}
}

func (r Result) isOfOld() bool { return r.Side == Baseline || r.Side == Old }

func (r Result) counts() verdict.Counts {
	if !r.IsKnown {
		return verdict.Counts{}
	}
	if r.HasFailed() {
		return verdict.CountProbe(r.Failure)
	}
	return verdict.CountProbe(nil)
}
