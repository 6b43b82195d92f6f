package verdict

import (
	"cmp"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"github.com/doproxy/doproxy/internal/model/accesslog"
	"github.com/doproxy/doproxy/inventory"
)

// Only operators may read the access log, whereas verdicts and pages reach viewers and webhooks. A path may hold a token, and any client
// may choose its text. So only the plain words of a path leave the node.

const (
	// maxCountedPaths bounds an inventory.FailingPaths, and maxNamedPaths the paths in a message.
	maxCountedPaths = 8
	maxNamedPaths   = 3
	// A path is named if it has at least one failure for each minorShare of the first path's.
	minorShare = 10

	maxSegments      = 4
	maxSegmentLength = 24
)

// words matches a segment such as "orders", "v2", "sign-in", "index.php" or "shop.Cart".
var words = regexp.MustCompile(`^[._]?([a-z]+|[A-Z][a-z]{2,}|v\d\d?)([-_.]([a-z]+|v\d\d?)|[-_.]?[A-Z][a-z]{2,})*$`)

// maskPath returns the start of a logged path without its query, and with "*" for each segment that is not made of words. It returns ""
// for any other request target.
func maskPath(target string) string {
	path, _, _ := strings.Cut(target, "?")
	path, isPath := strings.CutPrefix(path, "/")
	if !isPath {
		return ""
	}

	segments := strings.SplitN(path, "/", maxSegments+1)
	for i, segment := range segments {
		isPlain := i < maxSegments && len(segment) <= maxSegmentLength && words.MatchString(segment)
		if segment != "" && !isPlain {
			segments[i] = "*"
		}
	}
	return "/" + strings.Join(segments, "/")
}

// HasFailed reports whether a logged request failed on a server. FindAbandoned decides about those whose clients have left.
func HasFailed(e *accesslog.Entry) bool {
	if e.Server == "" {
		return false
	}
	isCutOff := e.WasAbortedByServer() && !e.HasWholeResponse()
	return e.Status >= http.StatusInternalServerError || isCutOff
}

// CountPath adds a failed request for a logged path, and returns the counts, which may have been nil.
func CountPath(counts inventory.FailingPaths, target string) inventory.FailingPaths {
	return addPath(counts, maskPath(target), 1)
}

// AddPaths returns the sum of two counts, and changes neither.
func AddPaths(counts, more inventory.FailingPaths) inventory.FailingPaths {
	sum := maps.Clone(counts)
	for _, path := range slices.Backward(rankPaths(more)) {
		sum = addPath(sum, path, more[path])
	}
	return sum
}

// addPath lets a path that finds no room take over the entry with the lowest count, so that a frequent one always gets in. That is the
// Space-Saving algorithm.
func addPath(counts inventory.FailingPaths, path string, failures int64) inventory.FailingPaths {
	if path == "" {
		return counts
	}
	if counts == nil {
		counts = inventory.FailingPaths{}
	}
	if _, isKnown := counts[path]; !isKnown && len(counts) >= maxCountedPaths {
		rarest := rankPaths(counts)[len(counts)-1]
		failures += counts[rarest]
		delete(counts, rarest)
	}
	counts[path] += failures
	return counts
}

// rankPaths returns the paths, those with the most failures first.
func rankPaths(counts inventory.FailingPaths) []string {
	return slices.SortedFunc(maps.Keys(counts), func(a, b string) int { return cmp.Or(cmp.Compare(counts[b], counts[a]), cmp.Compare(a, b)) })
}

// TopPaths returns the few paths with the most failures in all of the counts, which may be of several nodes and generations.
func TopPaths(all ...inventory.FailingPaths) []string {
	sum := inventory.FailingPaths{}
	for _, counts := range all {
		for path, failures := range counts {
			sum[path] += failures
		}
	}

	ranked := rankPaths(sum)
	var top []string
	for _, path := range ranked[:min(len(ranked), maxNamedPaths)] {
		if minorShare*sum[path] >= sum[ranked[0]] {
			top = append(top, path)
		}
	}
	return top
}

// FailingPaths returns the TopPaths of some of a pool's generations on all nodes. A nil isSelected selects all.
func FailingPaths(st *inventory.State, pool string, isSelected func(generation int64) bool) []string {
	var all []inventory.FailingPaths
	for of := range st.Samples.Values() {
		for generation, sample := range of.Pools[pool].Generations {
			if isSelected == nil || isSelected(generation) {
				all = append(all, sample.FailingPaths)
			}
		}
	}
	return TopPaths(all...)
}

// FailingSplitPaths returns the TopPaths of the requests that the routes of an owner's split have sent to a pool.
func FailingSplitPaths(st *inventory.State, owner, pool string) []string {
	var all []inventory.FailingPaths
	for of := range st.Samples.Values() {
		all = append(all, of.Pools[owner].Split[pool].FailingPaths)
	}
	return TopPaths(all...)
}

// ReportedPaths returns the TopPaths of a pool's latest failures. Unlike samples, the nodes report them outside a change too.
func ReportedPaths(st *inventory.State, pool string) []string {
	var all []inventory.FailingPaths
	for n := range st.Nodes.Values() {
		rate := n.PoolErrors[pool]
		counts := inventory.FailingPaths{}
		for rank, path := range strings.Fields(rate.Paths) {
			counts[path] = rate.Failures * int64(maxNamedPaths-rank)
		}
		all = append(all, counts)
	}
	return TopPaths(all...)
}

// DescribePaths returns a clause to follow a count of failures, or "" without paths.
func DescribePaths(paths []string) string {
	if len(paths) == 0 {
		return ""
	}
	return ", most often at " + strings.Join(paths, ", ")
}
