package judge

import (
	"math"
	"time"

	"github.com/doproxy/doproxy/internal/model/verdict"
)

const (
	// minFailures and minIntervals keep one burst from being a verdict.
	minFailures  = 5
	minIntervals = 4
	// Failures below grossRatio and below grossFactor times the burst limit must also go on for minFailureTime, because one droplet of
	// two may be down for a while.
	grossFactor    = 3
	grossRatio     = 0.6
	minFailureTime = 40 * time.Second
	// minRequests is how many requests say anything about a side, and manyRequests how many give a rough share.
	minRequests  = 3
	manyRequests = 10
	// RecentSpan is judged besides all requests, so that a long good start does not hide a side that has broken since.
	RecentSpan = 30 * time.Second

	// FailingRatio is the share from which a side fails many of its requests.
	FailingRatio = 0.25
	// A side is down from downRatio, and broken from brokenRatio.
	downRatio   = 0.5
	brokenRatio = 0.9
	// worseMargin is the least difference between the sides that is worth reporting.
	worseMargin = 0.05

	// These are numbers of standard deviations. The comparison of the sides is strict, because it is repeated after every sample.
	clearOfLimit = 2
	clearOfOld   = 3
	slightly     = 1
)

// responses are one kind of request on both sides, and before the change.
type responses struct {
	latest, old verdict.Window
	before      verdict.Counts
	// hasOld means that the old side gets such requests. Otherwise the time before stands for it.
	hasOld bool
	// areShared means that each request goes to one of the two sides, so that a broken path can end up on either.
	areShared bool
	// isLimitAbsolute means that nothing is compared, and the limit alone decides.
	isLimitAbsolute bool
	// burstLimit is the result of trial.burstLimit.
	burstLimit float64
}

// comparison is the two sides over one period.
type comparison struct {
	latest, old verdict.Counts
	// intervals is how many of the new side's intervals reach the limit.
	intervals int
	// lasted is the time from the first of those to the last.
	lasted time.Duration
}

// since compares the requests from a time on. The old side counts only from the new one's first failure, because an outage of both may
// have begun after its earlier successes.
func (r responses) since(start time.Time, limit float64) comparison {
	c := comparison{latest: r.latest.Since(start), old: r.before}
	firstFailure := start
	for _, i := range r.latest {
		if i.Time.Before(start) || i.Failures == 0 || i.Ratio() < limit {
			continue
		}
		if c.intervals == 0 {
			firstFailure = i.Time
		}
		c.intervals++
		c.lasted = i.Time.Sub(firstFailure)
	}

	if r.hasOld {
		c.old = r.old.Since(firstFailure)
	}
	return c
}

// findWorse returns a period in which the new side fails more than a limit by some standard deviations, and is to blame for that.
func (r responses) findWorse(now time.Time, limit, margin float64) (comparison, bool) {
	if r.hasOld && lately(r.old, minRequests).Ratio() >= downRatio {
		return comparison{}, false
	}
	for _, start := range []time.Time{{}, now.Add(-RecentSpan)} {
		c := r.since(start, limit)
		if c.keepsFailing(r.burstLimit) && aboveLimit(c.latest, limit) > margin && r.blames(c) {
			return c, true
		}
	}
	return comparison{}, false
}

// isRepeated reports whether the new side's failures are more than one burst.
func (c comparison) isRepeated() bool {
	return c.latest.Failures >= minFailures && c.intervals >= minIntervals
}

// keepsFailing reports whether they have gone on for long enough to undo a change.
func (c comparison) keepsFailing(limit float64) bool {
	isGross := c.latest.Ratio() >= min(grossRatio, grossFactor*limit)
	return c.isRepeated() && (isGross || c.lasted >= minFailureTime)
}

// blames reports whether the new side fails clearly more than the old one, and has not merely taken over its failures.
func (r responses) blames(c comparison) bool {
	if r.isLimitAbsolute {
		return true
	}
	if r.hasOld && c.old.Failures > 0 && c.old.Requests < manyRequests { // it may have been lucky
		return false
	}
	isClearlyMore := above(c.latest, c.old) >= clearOfOld && !isSimilar(c.old.Ratio(), c.latest.Ratio())
	return isClearlyMore && !r.haveFailuresMoved(c)
}

// haveFailuresMoved reports whether the pool as a whole fails as it did before, as when round robin sends a broken path to one side.
func (r responses) haveFailuresMoved(c comparison) bool {
	if !r.areShared {
		return false
	}
	before := r.before.Ratio()
	whole := c.latest.Add(c.old).Ratio()
	hasRecovered := whole < before*2/3
	return !hasRecovered && math.Abs(whole-before) < math.Abs(c.old.Ratio()-before)
}

// mayBeWorse reports whether the new side has more failures than the old one, and is above the limit or could be far above it.
func (r responses) mayBeWorse(now time.Time, limit float64) bool {
	if all := r.since(time.Time{}, limit); all.isRepeated() && r.haveFailuresMoved(all) {
		return false
	}

	usual := r.usualRatio()
	for _, start := range []time.Time{{}, now.Add(-RecentSpan), now.Add(-down.Span)} {
		c := r.since(start, limit)
		hasMore := c.old.Failures == 0 || above(c.latest, c.old) >= slightly
		mayExceed := aboveLimit(c.latest, r.burstLimit) > -clearOfLimit || (c.latest.Failures > 1 && c.latest.Ratio() > limit)
		if hasMore && mayExceed && !isSimilar(usual, c.latest.Ratio()) {
			return true
		}
	}
	return false
}

// usualRatio returns the share of requests that would fail without the change.
func (r responses) usualRatio() float64 {
	if !r.hasOld {
		return r.before.Ratio()
	}
	old := total(r.old)
	if r.areShared {
		return max(r.before.Ratio(), old.Ratio())
	}
	// The few requests before the change may have been unlucky, and the old side has got the same ones since.
	return max(r.before.Add(old).Ratio(), old.Ratio())
}

// findOutage returns the latest requests of both sides, if both have begun to fail most of them.
func (r responses) findOutage(now time.Time) (comparison, bool) {
	gross := down
	gross.Ratio = grossRatio
	gross.MinIntervals = minIntervals
	latest := gross.Judge(r.latest, now)
	if latest.Verdict != verdict.Bad {
		return comparison{}, false
	}
	c := r.since(latest.Start, downRatio)
	isOldDown := r.hasOld && c.old.Requests >= minRequests && c.old.Ratio() >= downRatio
	return c, isOldDown && !isSimilar(r.before.Ratio(), c.old.Ratio())
}

// down finds a side whose latest requests mostly fail.
var down = verdict.Threshold{Ratio: downRatio, MinFailures: minFailures, MinIntervals: 2, MinRequests: minFailures, Span: 7 * time.Second}

// IsDown reports whether most of a side's latest requests have failed, for longer than one burst.
func IsDown(w verdict.Window, now time.Time) bool { return down.Judge(w, now).Verdict == verdict.Bad }

// lately returns the last intervals that have some requests together, or all if there are fewer.
func lately(w verdict.Window, requests int64) (sum verdict.Counts) {
	for i := len(w) - 1; i >= 0 && sum.Requests < requests; i-- {
		sum = sum.Add(w[i].Counts)
	}
	return sum
}

func total(w verdict.Window) verdict.Counts { return w.Since(time.Time{}) }

// isSimilar reports whether a share of failures has at most doubled, and has risen by at most FailingRatio.
func isSimilar(before, now float64) bool { return now <= min(2*before, before+FailingRatio) }

// aboveLimit returns by how many standard deviations the share of failures exceeds a limit. It is negative below the limit.
func aboveLimit(c verdict.Counts, limit float64) float64 {
	const minVariance = 1e-4 // of a limit of 0% or 100%
	variance := max(minVariance, limit*(1-limit))
	return (c.Ratio() - limit) * math.Sqrt(float64(c.Requests)/variance)
}

// above returns by how many standard deviations one share of failures exceeds another. It is 0 if either has no requests.
func above(a, b verdict.Counts) float64 {
	both := a.Add(b).Ratio()
	isEitherEmpty := a.Requests == 0 || b.Requests == 0
	areAllEqual := both == 0 || both == 1
	if isEitherEmpty || areAllEqual {
		return 0
	}
	variance := both * (1 - both) * (1/float64(a.Requests) + 1/float64(b.Requests))
	return (a.Ratio() - b.Ratio()) / math.Sqrt(variance)
}
