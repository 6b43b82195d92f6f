package analysis

import (
	"maps"
	"time"

	"github.com/doproxy/doproxy/inventory"
)

// History is what is known of a comparison. Its JSON is for the record of the rollout, so that a new leader goes on
// from it: nodes report totals, and what they counted since the record was written is in the next ones.
type History struct {
	// Since is when the comparison began.
	Since time.Time `json:"since"`
	// Generation is the number of the canary's. It is compared with all others together: several may have had the stable
	// template.
	Generation int64 `json:"generation"`
	// SlowStart is how long the canary is expected to warm up. It extends the time in which no response times are compared, and the deadline.
	SlowStart inventory.Duration `json:"slow_start,omitempty"`
	// Nodes has the last sample of each node. What it counted since then is not in the other members yet.
	Nodes map[string]nodeSample `json:"nodes,omitempty"`
	// Stable and Canary are what all nodes counted since the comparison began.
	Stable inventory.GenerationSample `json:"stable"`
	Canary inventory.GenerationSample `json:"canary"`
	// Intervals have the same time in parts, the oldest first. They are at least Width seconds long.
	Intervals []interval `json:"intervals,omitempty"`
	Width     int        `json:"width"`
}

// nodeSample are the totals of one node.
type nodeSample struct {
	Time   time.Time                  `json:"time"` // the node's clock
	Epoch  string                     `json:"epoch"`
	Stable inventory.GenerationSample `json:"stable"`
	Canary inventory.GenerationSample `json:"canary"`
}

const (
	// maxIntervals bounds a record's size. When they are used up, each two become one.
	maxIntervals = 24
	// firstWidth is the length of an interval at first, in seconds.
	firstWidth = 5
)

// Begin returns the history of a comparison that begins now. canary is the number of the canary's generation.
func Begin(now time.Time, canary int64) History {
	return History{Since: now, Generation: canary, Width: firstWidth}
}

// Observe returns the history with the last sample of each node taken in, by the node's name. One that it has already is
// harmless. A node's first sample counts nothing, nor does the first of an epoch: when its totals began is not known.
// A node that was away and returns with the same epoch has counted on meanwhile. A sample without another generation
// is no sample; one without the canary has no request for it yet.
func (h History) Observe(now time.Time, samples map[string]inventory.PoolSample) History {
	nodes := maps.Clone(h.Nodes)
	if nodes == nil {
		nodes = map[string]nodeSample{}
	}
	var stable, canary inventory.GenerationSample
	for name, sample := range samples {
		totals, isCounted := h.others(sample)
		last, isKnown := nodes[name]
		isRepeated := isKnown && sample.Epoch == last.Epoch && !sample.Time.After(last.Time)
		if !isCounted || isRepeated {
			continue
		}
		current := nodeSample{Time: sample.Time, Epoch: sample.Epoch, Stable: totals, Canary: sample.Generations[h.Generation]}
		nodes[name] = current
		if isKnown && current.follows(last) {
			stable = Sum(stable, subtract(current.Stable, last.Stable))
			canary = Sum(canary, subtract(current.Canary, last.Canary))
		}
	}
	h.Nodes = nodes
	h.Intervals, h.Width = addInterval(h.Intervals, h.Width, h.compare(now, stable, canary))
	h.Stable, h.Canary = Sum(h.Stable, stable), Sum(h.Canary, canary)
	return h
}

// others returns the totals of all generations but the canary's; false if there are none.
func (h History) others(sample inventory.PoolSample) (totals inventory.GenerationSample, isCounted bool) {
	for generation, of := range sample.Generations {
		if generation != h.Generation {
			totals, isCounted = Sum(totals, of), true
		}
	}
	return totals, isCounted
}

// Total returns the sum of all generations in a sample.
func Total(sample inventory.PoolSample) (total inventory.GenerationSample) {
	for _, of := range sample.Generations {
		total = Sum(total, of)
	}
	return total
}

// follows reports whether the totals of s go on from those of an earlier sample of the same node.
func (s nodeSample) follows(last nodeSample) bool {
	return s.Epoch == last.Epoch && s.Stable.Requests >= last.Stable.Requests && s.Canary.Requests >= last.Canary.Requests
}

// Sum returns the counts of two samples together.
func Sum(a, b inventory.GenerationSample) inventory.GenerationSample { return combine(a, b, 1) }

func subtract(a, b inventory.GenerationSample) inventory.GenerationSample { return combine(a, b, -1) }

// combine returns a plus b times sign. It changes neither.
func combine(a, b inventory.GenerationSample, sign int64) inventory.GenerationSample {
	times := maps.Clone(a.ResponseTimes)
	if times == nil && len(b.ResponseTimes) > 0 {
		times = make(inventory.ResponseTimes, len(b.ResponseTimes))
	}
	for bucket, n := range b.ResponseTimes {
		if sum := times[bucket] + sign*n; sum == 0 {
			delete(times, bucket)
		} else {
			times[bucket] = sum
		}
	}
	return inventory.GenerationSample{
		Requests:       a.Requests + sign*b.Requests,
		ServerErrors:   a.ServerErrors + sign*b.ServerErrors,
		ConnectErrors:  a.ConnectErrors + sign*b.ConnectErrors,
		ResponseErrors: a.ResponseErrors + sign*b.ResponseErrors,
		Unfinished:     a.Unfinished + sign*b.Unfinished,
		Abandoned:      a.Abandoned + sign*b.Abandoned,
		Redundant:      a.Redundant + sign*b.Redundant,
		Neutral:        a.Neutral + sign*b.Neutral,
		Stale:          a.Stale + sign*b.Stale,
		ResponseTimes:  times,
	}
}
