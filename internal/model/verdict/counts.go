package verdict

import (
	"fmt"
	"strings"

	"github.com/doproxy/doproxy/fleet/analysis"
	"github.com/doproxy/doproxy/inventory"
)

// Counts are finished requests, and those of them that failed.
type Counts struct {
	Requests int64 `json:"requests,omitempty"`
	Failures int64 `json:"failures,omitempty"`
}

// Count returns the counts in a sample. Among the servers of a pool each try counts, so that a generation cannot hide behind the one
// that takes its retries.
func Count(s inventory.GenerationSample) Counts {
	return Counts{Requests: s.Requests - s.Unfinished, Failures: s.ServerErrors + s.ConnectErrors + s.ResponseErrors - s.Redundant}
}

// WholePool returns what the clients of a pool received, in the form of a generation. Each request counts once, however often it was
// retried, and HAProxy's own 5xx responses count too.
func WholePool(s inventory.PoolSample) inventory.GenerationSample {
	if isTCP := s.Requests == 0; isTCP {
		return inventory.GenerationSample{ConnectErrors: s.ConnectErrors}
	}
	ofServers := analysis.Total(s)
	return inventory.GenerationSample{
		Requests: s.Requests, ServerErrors: s.ServerErrors, ResponseErrors: s.CutOff,
		Neutral: ofServers.Neutral, ResponseTimes: ofServers.ResponseTimes,
	}
}

// Add returns the sum of both counts.
func (c Counts) Add(other Counts) Counts {
	return Counts{c.Requests + other.Requests, c.Failures + other.Failures}
}

// Since returns the increase over earlier totals. A response can be cut off long after it was counted, and then counts again.
func (c Counts) Since(earlier Counts) Counts {
	failures := max(0, c.Failures-earlier.Failures)
	return Counts{max(failures, c.Requests-earlier.Requests), failures}
}

// Ratio returns the share of the requests that failed, which is 0 without requests.
func (c Counts) Ratio() float64 {
	return float64(c.Failures) / float64(max(1, c.Requests, c.Failures))
}

// String returns a clause such as "9 of 10 requests failed".
func (c Counts) String() string {
	return fmt.Sprintf("%d of %d requests failed", c.Failures, max(c.Requests, c.Failures))
}

// Waiting returns at most how many requests to some of a pool's servers still await a response. totals are those servers' part of the
// sample, in which requests stay unfinished after their clients have left.
func Waiting(totals inventory.GenerationSample, pool inventory.PoolSample) int64 {
	return max(0, min(totals.Unfinished-totals.Abandoned, int64(pool.InFlight)))
}

// IsMonitor reports whether a request is for a pool's health path, which says nothing about its pages. The home page is no such path.
func IsMonitor(target, healthPath string) bool {
	path, _, _ := strings.Cut(target, "?")
	health, _, _ := strings.Cut(healthPath, "?")
	return path == health && len(health) > len("/")
}
