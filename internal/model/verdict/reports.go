package verdict

import (
	"math"
	"strings"
	"time"

	"github.com/doproxy/doproxy/inventory"
)

// Health is the threshold of status and incidents. Its Span covers two of a node's traffic periods, which are 4 to 5 s long.
var Health = Threshold{Ratio: 0.05, MinFailures: 5, MinRequests: 5, Span: 7 * time.Second, MaxAge: 30 * time.Minute}

// Expiry is how long a failure is remembered while no request shows whether the pool has recovered.
const Expiry = 6 * time.Hour

// ReportSeconds is the shortest time that a node's rates cover, and the only one for older versions.
const ReportSeconds = 10

// Report is the sum of what all nodes report about a pool's requests. It is zero for a pool without problems.
type Report inventory.ErrorRate

// ReportOf returns the report of a pool.
func ReportOf(st *inventory.State, pool string) (sum Report) {
	for _, n := range st.SortedNodes() {
		r := n.PoolErrors[pool]
		sum.Requests += r.Requests
		sum.AppErrors += r.AppErrors
		sum.ProxyErrors += r.ProxyErrors
		sum.CutOff += r.CutOff
		sum.Abandoned += r.Abandoned
		sum.Failures += max(r.Failures, int64((r.AppErrors+r.ProxyErrors)*ReportSeconds))
		sum.LatestRequests += r.LatestRequests
		sum.LatestFailures += r.LatestFailures
		sum.IsUnconfirmed = sum.IsUnconfirmed || r.IsUnconfirmed
	}
	return sum
}

// Ratio returns the share of the requests that fail. It comes from rates, because the nodes' windows differ in length.
func (r Report) Ratio() float64 {
	if failed := r.AppErrors + r.ProxyErrors; failed > 0 {
		return failed / max(failed, r.Requests)
	}
	return 0
}

// Counts returns the requests behind the rates. It is zero for a pool without failures.
func (r Report) Counts() Counts {
	if r.Ratio() == 0 {
		return Counts{}
	}
	return Counts{Requests: int64(math.Round(float64(r.Failures) / r.Ratio())), Failures: r.Failures}
}

// IsBad reports whether the failures reach a threshold's ratio and number.
func (r Report) IsBad(t Threshold) bool {
	return t.decide(r.Ratio(), Counts{Failures: r.Failures}, t.MinIntervals) == Bad
}

// Latest judges the last seconds of a pool that has failed, by however few requests.
func (r Report) Latest() Verdict {
	c := Counts{r.LatestRequests, r.LatestFailures}
	return Threshold{Ratio: Health.Ratio}.decide(c.Ratio(), c, 0)
}

// Abandonment is what the nodes report about the requests to a pool whose clients gave up. It is zero if there are hardly any.
type Abandonment struct {
	// Percent is their share on the node where it is highest.
	Percent int64
	Paths   []string
}

// AbandonmentOf returns the abandonment of a pool.
func AbandonmentOf(st *inventory.State, pool string) (a Abandonment) {
	paths := inventory.FailingPaths{}
	for n := range st.Nodes.Values() {
		rate := n.PoolErrors[pool]
		a.Percent = max(a.Percent, rate.AbandonedPercent)
		for rank, path := range strings.Fields(rate.AbandonedPaths) {
			paths[path] += rate.AbandonedPercent * int64(maxNamedPaths-rank)
		}
	}
	a.Paths = TopPaths(paths)
	return a
}
