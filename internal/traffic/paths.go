package traffic

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/doproxy/doproxy/internal/model/accesslog"
	"github.com/doproxy/doproxy/internal/model/verdict"
	"github.com/doproxy/doproxy/inventory"
)

const (
	// pathPeriods is how many periods with failures name a pool's failing paths, if they are within pathSpan of the last.
	pathPeriods = 3
	pathSpan    = 5 * time.Minute
)

// failingPaths has the latest periods with failed requests, by pool.
type failingPaths map[string][]pathPeriod

type pathPeriod struct {
	end    time.Time
	counts inventory.FailingPaths
}

// add takes in the log entries of a period and those of them that hung, and forgets the pools that no longer exist.
func (f failingPaths) add(entries, hung []accesslog.Entry, state *inventory.State, now time.Time) {
	byPool := map[string]inventory.FailingPaths{}
	for i := range entries {
		if e := &entries[i]; verdict.HasFailed(e) {
			byPool[e.Pool] = verdict.CountPath(byPool[e.Pool], e.Path)
		}
	}
	for i := range hung {
		e := &hung[i]
		byPool[e.Pool] = verdict.CountPath(byPool[e.Pool], e.Path)
	}

	for pool, counts := range byPool {
		periods := slices.DeleteFunc(append(f[pool], pathPeriod{now, counts}), func(p pathPeriod) bool { return now.Sub(p.end) > pathSpan })
		f[strings.Clone(pool)] = periods[max(0, len(periods)-pathPeriods):] // an entry shares memory with the whole log
	}
	maps.DeleteFunc(f, func(pool string, _ []pathPeriod) bool { return state.Pools.Get(pool) == nil })
}

// since returns inventory.ErrorRate.Paths for a pool, or "" if no request to a server has failed since a time.
func (f failingPaths) since(pool string, start time.Time) string {
	var all []inventory.FailingPaths
	for _, p := range f[pool] {
		if !p.end.Before(start) {
			all = append(all, p.counts)
		}
	}
	return strings.Join(verdict.TopPaths(all...), " ")
}

// hasMainPath reports whether the reported paths have the one that now fails most. Changes among the others are not worth a write.
func hasMainPath(last, now string) bool {
	main, _, _ := strings.Cut(now, " ")
	return main == "" || slices.Contains(strings.Fields(last), main)
}
