package release

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/doproxy/doproxy/fleet/analysis"
	"github.com/doproxy/doproxy/inventory"
)

// requestsToPass is about how many requests the analysis needs to pass a canary that fails none.
const requestsToPass = 1000

// measureTexts say what each measure counts.
var measureTexts = map[string]string{
	analysis.MeasureErrors:          "failed",
	analysis.MeasureConnectErrors:   "could not connect",
	analysis.MeasureResponseErrors:  "got no complete response",
	analysis.MeasureResponseTimeP50: "median",
	analysis.MeasureResponseTimeP95: "95th percentile",
}

// DescribeAnalysis lists the failed metrics with their baselines, as in "31% of its requests failed (16 of 51), against 0%".
func DescribeAnalysis(a inventory.Analysis) string {
	return describeMeasures(a, inventory.VerdictFailed)
}

// DescribeInconclusive says what an analysis lacked at its deadline.
func DescribeInconclusive(h analysis.History, policy inventory.Canary, now time.Time) string {
	text := fmt.Sprintf("not enough data was collected within %s: it got %d requests, and needs ", policy.Deadline+h.SlowStart,
		h.Canary.Requests)
	switch {
	case h.Canary.Requests < int64(policy.MinRequests) && policy.MinRequests > requestsToPass:
		return text + fmt.Sprintf("%d (canary.min_requests)", policy.MinRequests)
	case h.Canary.Requests < requestsToPass:
		return text + "about 1,000"
	}

	if undecided := describeMeasures(h.Judge(policy, now), inventory.VerdictInconclusive); undecided != "" {
		return text + "more, because " + undecided
	}
	return text + "more"
}

func describeMeasures(a inventory.Analysis, verdict inventory.Verdict) string {
	var all []string
	for _, m := range a.Measures {
		if m.Verdict == verdict {
			all = append(all, describeMeasure(m))
		}
	}
	return strings.Join(all, "; ")
}

func describeMeasure(m inventory.Measure) string {
	if m.Name == analysis.MeasureResponseTimeP50 || m.Name == analysis.MeasureResponseTimeP95 {
		return fmt.Sprintf("its %s response time was %s ms against %s ms", measureTexts[m.Name], rounded(m.Canary), rounded(m.Stable))
	}
	count := math.Round(m.Canary * float64(m.CanaryRequests))
	return fmt.Sprintf("%s%% of its requests %s (%.0f of %d), against %s%%", rounded(100*m.Canary), measureTexts[m.Name], count,
		m.CanaryRequests, rounded(100*m.Stable))
}

// rounded formats a number as a whole one, or with one decimal below 10.
func rounded(value float64) string {
	if value < 10 {
		return strconv.FormatFloat(math.Round(10*value)/10, 'f', -1, 64)
	}
	return strconv.FormatFloat(math.Round(value), 'f', 0, 64)
}
