package analysis

import (
	"slices"
	"time"

	"github.com/doproxy/doproxy/inventory"
)

// interval is what both generations did in a part of the time.
type interval struct {
	// Start is in seconds since the comparison began.
	Start  int   `json:"start"`
	Stable tally `json:"stable"`
	Canary tally `json:"canary"`
}

// tally is what one generation did in an interval.
type tally struct {
	Requests       int64 `json:"requests,omitempty"`
	ServerErrors   int64 `json:"server_errors,omitempty"`
	ConnectErrors  int64 `json:"connect_errors,omitempty"`
	ResponseErrors int64 `json:"response_errors,omitempty"`
	// Timed are the requests whose response time was compared with the stable generation's quantiles before them, and
	// SlowP50 and SlowP95 those of them that took longer; the canary's by more than slowTolerance.
	Timed   int64 `json:"timed,omitempty"`
	SlowP50 int64 `json:"slow_p50,omitempty"`
	SlowP95 int64 `json:"slow_p95,omitempty"`
}

const (
	// slowTolerance is how much longer the canary's answers may take than the stable generation's, and minSlowness what
	// is never too long.
	slowTolerance = 1.3
	minSlowness   = time.Millisecond
	// minTimed is how many response times a quantile is taken from at least.
	minTimed = 100
	// warmUp is for how long no response times are compared, besides History.SlowStart: a droplet's first responses are slow.
	warmUp = 30 * time.Second
)

// compare makes an interval of what was counted since the last sample. It takes the stable generation's response times
// until then: a quantile of the very requests that are compared with it would have the stable generation look better.
func (h History) compare(now time.Time, stable, canary inventory.GenerationSample) interval {
	age := now.Sub(h.Since)
	before := h.Stable.ResponseTimes
	i := interval{Start: int(age.Seconds()), Stable: tallyOf(stable), Canary: tallyOf(canary)}
	if age < warmUp+time.Duration(h.SlowStart) || before.Count() < minTimed {
		return i
	}
	p50, p95 := before.Quantile(0.5), before.Quantile(0.95)
	i.Stable.Timed, i.Canary.Timed = stable.ResponseTimes.Count(), canary.ResponseTimes.Count()
	i.Stable.SlowP50, i.Canary.SlowP50 = stable.ResponseTimes.Above(p50), canary.ResponseTimes.Above(tolerated(p50))
	i.Stable.SlowP95, i.Canary.SlowP95 = stable.ResponseTimes.Above(p95), canary.ResponseTimes.Above(tolerated(p95))
	return i
}

// tolerated returns the response time of the canary that is as good as t of the stable generation.
func tolerated(t time.Duration) time.Duration {
	return max(time.Duration(slowTolerance*float64(t)), t+minSlowness)
}

func tallyOf(s inventory.GenerationSample) tally {
	return tally{Requests: s.Requests, ServerErrors: s.ServerErrors, ConnectErrors: s.ConnectErrors, ResponseErrors: s.ResponseErrors}
}

func (t tally) add(other tally) tally {
	return tally{
		Requests: t.Requests + other.Requests, ServerErrors: t.ServerErrors + other.ServerErrors,
		ConnectErrors: t.ConnectErrors + other.ConnectErrors, ResponseErrors: t.ResponseErrors + other.ResponseErrors,
		Timed: t.Timed + other.Timed, SlowP50: t.SlowP50 + other.SlowP50, SlowP95: t.SlowP95 + other.SlowP95,
	}
}

// merge returns both intervals as one, which starts as i does.
func (i interval) merge(next interval) interval {
	return interval{Start: i.Start, Stable: i.Stable.add(next.Stable), Canary: i.Canary.add(next.Canary)}
}

// addInterval adds next to the last interval, or after it if that is as long as width. It changes no argument.
func addInterval(intervals []interval, width int, next interval) ([]interval, int) {
	if n := len(intervals); n > 0 && next.Start-intervals[n-1].Start < width {
		intervals = slices.Clone(intervals)
		intervals[n-1] = intervals[n-1].merge(next)
		return intervals, width
	}
	if len(intervals) < maxIntervals {
		return append(slices.Clip(intervals), next), width
	}
	var pairs []interval
	for pair := range slices.Chunk(intervals, 2) {
		pairs = append(pairs, pair[0].merge(pair[1]))
	}
	return append(pairs, next), 2 * width
}
