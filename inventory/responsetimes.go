package inventory

import (
	"math"
	"slices"
	"time"
)

// ResponseTimes counts requests by how long their answers took, in buckets whose bounds grow by a tenth, so that a
// quantile is right to 5 percent. Bucket n holds those above 1.1^(n-1) and up to 1.1^n milliseconds, bucket 0 all up to
// one millisecond. Those of several nodes add up.
type ResponseTimes map[int]int64

const responseTimesGrowth = 1.1

// Add counts a request.
func (r ResponseTimes) Add(t time.Duration) { r[bucketOf(t)]++ }

// AddMany counts n requests that took the same time.
func (r ResponseTimes) AddMany(t time.Duration, n int64) { r[bucketOf(t)] += n }

// TotalSeconds returns the sum of all times, to the precision of a bucket.
func (r ResponseTimes) TotalSeconds() float64 {
	var microseconds int64 // an integer, so that the map's order does not change the result
	for bucket, n := range r {
		microseconds += n * middleOf(bucket).Microseconds()
	}
	return float64(microseconds) / 1e6
}

func middleOf(bucket int) time.Duration {
	return time.Duration(math.Pow(responseTimesGrowth, float64(bucket)-0.5) * float64(time.Millisecond))
}

func bucketOf(t time.Duration) int {
	ms := float64(t) / float64(time.Millisecond)
	if ms <= 1 {
		return 0
	}
	return int(math.Ceil(math.Log(ms)/math.Log(responseTimesGrowth) - 1e-9))
}

// Merge adds the counts of others.
func (r ResponseTimes) Merge(others ResponseTimes) {
	for bucket, n := range others {
		r[bucket] += n
	}
}

// Count returns the number of requests.
func (r ResponseTimes) Count() (n int64) {
	for _, in := range r {
		n += in
	}
	return n
}

// Quantile returns the time that a share q of the requests, 0 to 1, did not exceed. It is zero without requests.
func (r ResponseTimes) Quantile(q float64) time.Duration {
	buckets, count := make([]int, 0, len(r)), int64(0)
	for bucket, n := range r {
		buckets, count = append(buckets, bucket), count+n
	}
	slices.Sort(buckets)
	rank := int64(math.Ceil(q * float64(count)))
	var seen int64
	for _, bucket := range buckets {
		if seen += r[bucket]; seen >= rank {
			return middleOf(bucket)
		}
	}
	return 0
}

// Above returns the number of requests that took longer than t, to the precision of a bucket.
func (r ResponseTimes) Above(t time.Duration) (n int64) {
	last := bucketOf(t)
	for bucket, in := range r {
		if bucket > last {
			n += in
		}
	}
	return n
}
