package analysis

import (
	"math"
	"time"

	"github.com/doproxy/doproxy/inventory"
)

const (
	// falseFailure is the chance at most that one measure fails a canary that is no worse than its bound, and falsePass
	// that it passes one that is.
	falseFailure = 0.002
	falsePass    = 0.05
	// failing is the share of errors from which a canary is never passed, whatever the stable generation does.
	failing = 0.2
	// minIntervals is how long there is no verdict at all: whether errors come in clusters is seen between intervals.
	minIntervals = 3
	// failureMargin is by how much the stable generation's share of errors must exceed the canary's to matter more than anything else.
	failureMargin = 0.05
)

// The names of measures.
const (
	MeasureErrors          = "errors"
	MeasureConnectErrors   = "connect-errors"
	MeasureResponseErrors  = "response-errors"
	MeasureResponseTimeP50 = "response-time-p50"
	MeasureResponseTimeP95 = "response-time-p95"
)

// measure is one comparison.
type measure struct {
	name  string
	bound bound
	// isTime means that the measure is a response time, and quantile which one.
	isTime   bool
	quantile float64
	// count returns the requests of a tally that are compared, and how many of them are bad.
	count func(t tally) (requests, bad int64)
}

var (
	errorBound = bound{ratio: 1.5, extra: 0.005}

	measures = []measure{
		{name: MeasureErrors, bound: errorBound, count: func(t tally) (int64, int64) { return t.Requests, t.ServerErrors }},
		// A connection that fails may count as no request.
		{name: MeasureConnectErrors, bound: errorBound, count: func(t tally) (int64, int64) {
			return max(t.Requests, t.ConnectErrors), t.ConnectErrors
		}},
		{name: MeasureResponseErrors, bound: errorBound, count: func(t tally) (int64, int64) { return t.Requests, t.ResponseErrors }},
		{name: MeasureResponseTimeP50, bound: bound{ratio: 1, extra: 0.05}, isTime: true, quantile: 0.5,
			count: func(t tally) (int64, int64) { return t.Timed, t.SlowP50 }},
		{name: MeasureResponseTimeP95, bound: bound{ratio: 1, extra: 0.01}, isTime: true, quantile: 0.95,
			count: func(t tally) (int64, int64) { return t.Timed, t.SlowP95 }},
	}
)

// ErrorBound returns the highest share of failed requests that is no worse than a share of the stable generation's.
func ErrorBound(stable float64) float64 { return errorBound.ratio*stable + errorBound.extra }

// Judge compares the canary with the stable generation. The policy has its defaults. A canary fails as soon as its errors
// are worse, and for its response times once it could pass: the first requests after a start are slow.
func (h History) Judge(policy inventory.Canary, now time.Time) inventory.Analysis {
	age := now.Sub(h.Since)
	isDue := age >= time.Duration(policy.Duration) && h.Canary.Requests >= int64(policy.MinRequests)
	analysis := inventory.Analysis{Time: now, Since: h.Since, Verdict: inventory.VerdictPassed}
	for _, m := range measures {
		if m.isTime && !h.comparesTimes() {
			continue
		}
		result := h.measure(m)
		if result.Verdict == inventory.VerdictFailed && m.isTime && !isDue {
			result.Verdict = inventory.VerdictPending
		}
		analysis.Measures = append(analysis.Measures, result)
		analysis.Verdict = worst(analysis.Verdict, result.Verdict)
	}
	if analysis.Verdict == inventory.VerdictPassed && !isDue {
		analysis.Verdict = inventory.VerdictPending
	}
	if analysis.Verdict == inventory.VerdictPending && !now.Before(h.Deadline(policy)) {
		analysis.Verdict = inventory.VerdictInconclusive
		for n, m := range analysis.Measures {
			if m.Verdict == inventory.VerdictPending {
				analysis.Measures[n].Verdict = inventory.VerdictInconclusive
			}
		}
	}
	return analysis
}

// Deadline returns when an analysis without a verdict becomes inconclusive.
func (h History) Deadline(policy inventory.Canary) time.Time {
	return h.Since.Add(time.Duration(policy.Deadline + h.SlowStart))
}

// comparesTimes reports whether response times count. HAProxy reports none for plain TCP, and a slow response is better than an error.
func (h History) comparesTimes() bool {
	hasTimes := len(h.Stable.ResponseTimes)+len(h.Canary.ResponseTimes) > 0
	return hasTimes && !h.IsStableWorse()
}

// IsStableWorse reports whether clearly more requests fail on the stable generation than on the canary, in whichever way.
func (h History) IsStableWorse() bool {
	return failedShare(h.Stable) >= failedShare(h.Canary)+failureMargin
}

func failedShare(s inventory.GenerationSample) float64 {
	failures := s.ServerErrors + s.ConnectErrors + s.ResponseErrors - s.Redundant
	return share(failures, max(failures, s.Requests-s.Unfinished))
}

func (h History) measure(m measure) inventory.Measure {
	var stable, canary tally
	intervals := make([]counts, len(h.Intervals))
	for n, i := range h.Intervals {
		stable, canary = stable.add(i.Stable), canary.add(i.Canary)
		stableRequests, stableBad := m.count(i.Stable)
		canaryRequests, canaryBad := m.count(i.Canary)
		intervals[n] = counts{float64(stableRequests), float64(stableBad), float64(canaryRequests), float64(canaryBad)}
	}
	stableRequests, stableBad := m.count(stable)
	canaryRequests, canaryBad := m.count(canary)
	result := inventory.Measure{
		Name: m.name, Verdict: inventory.VerdictPending, StableRequests: stableRequests, CanaryRequests: canaryRequests,
	}
	if m.isTime {
		result.Stable = h.Stable.ResponseTimes.Quantile(m.quantile).Seconds() * 1000
		result.Canary = h.Canary.ResponseTimes.Quantile(m.quantile).Seconds() * 1000
	} else {
		result.Stable, result.Canary = share(stableBad, stableRequests), share(canaryBad, canaryRequests)
	}
	switch {
	case len(intervals) < minIntervals:
	case m.bound.evidence(intervals, worseBy) >= -math.Log(falseFailure):
		result.Verdict = inventory.VerdictFailed
	case m.bound.evidence(intervals, betterBy) < -math.Log(falsePass):
	case !m.isTime && (bound{extra: failing}).evidence(intervals, betterBy) < -math.Log(falsePass):
	default:
		result.Verdict = inventory.VerdictPassed
	}
	return result
}

func share(part, all int64) float64 {
	if all == 0 {
		return 0
	}
	return float64(part) / float64(all)
}

// worst returns the verdict that counts: one measure is enough to fail, and all have to pass.
func worst(a, b inventory.Verdict) inventory.Verdict {
	for _, v := range []inventory.Verdict{inventory.VerdictFailed, inventory.VerdictPending} {
		if a == v || b == v {
			return v
		}
	}
	return a
}
