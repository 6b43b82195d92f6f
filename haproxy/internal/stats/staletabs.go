package stats

import (
	"maps"
	"strings"
	"sync"
	"time"

	"github.com/doproxy/doproxy/haproxy/runtime"
	"github.com/doproxy/doproxy/internal/model/accesslog"
)

// StaleTabs finds the servers' errors that browser tabs of another release got. The template marks them in the log, because HAProxy
// counts them like any other. The zero value is ready.
type StaleTabs struct {
	workers map[int]map[string]staleErrors // by pid and pool/server; only servers that have had an error
}

// Count sets StaleErrors in the readings of all workers, by pid. It reads the log of a worker only if that has new errors.
func (t *StaleTabs) Count(readings map[int]*Reading, readLog LogReader) {
	before := t.workers
	t.workers = make(map[int]map[string]staleErrors, len(readings))
	for pid, r := range readings {
		if r == nil {
			t.workers[pid] = before[pid]
			continue
		}
		t.workers[pid] = countStale(r, before[pid], sync.OnceValue(func() map[string][]time.Time {
			log, _ := readLog(pid) // an error that is not found counts as a failure
			return parseStale(log)
		}))
	}
}

func countStale(r *Reading, before map[string]staleErrors, readLog func() map[string][]time.Time) map[string]staleErrors {
	now := map[string]staleErrors{}
	if !r.HasAllServers {
		maps.Copy(now, before)
	}
	for i := range r.Servers {
		row := &r.Servers[i]
		if row.ServerErrors == 0 {
			delete(now, row.Key)
			continue
		}

		s := before[row.Key]
		if row.ServerErrors < s.seen { // it was added again, or its counters were cleared
			s = staleErrors{usedUntil: s.usedUntil}
		}
		if row.ServerErrors > s.seen {
			s.explain(row, readLog()[row.Key])
		}
		now[row.Key] = s
		row.StaleErrors = s.count
	}
	return now
}

// staleErrors is what is known about the errors of one server in one worker.
type staleErrors struct {
	// seen are the server's errors in the last reading, and count the stale ones among them.
	seen, count int64
	// usedUntil is the time of the last log entry that has explained an error.
	usedUntil time.Time
}

// explain matches the errors that are new in a row with unused log entries, so that the other errors never decrease.
func (s *staleErrors) explain(row *runtime.Row, logged []time.Time) {
	most := s.count + row.ServerErrors - s.seen
	for _, at := range logged {
		if s.count < most && at.After(s.usedUntil) {
			s.count++
			s.usedUntil = at
		}
	}
	s.seen = row.ServerErrors
}

// parseStale returns the times of the stale tabs' errors in a log, by pool/server and oldest first.
func parseStale(log string) map[string][]time.Time {
	times := map[string][]time.Time{}
	for line := range strings.Lines(log) {
		if !strings.Contains(line, " stale=1") { // parsing is slower
			continue
		}
		if e, _ := accesslog.Parse(strings.TrimSpace(line)); e.IsStale {
			key := e.Pool + "/" + e.Server
			times[key] = append(times[key], e.Time)
		}
	}
	return times
}

// judgedErrors returns the ServerErrors that count against the server's release.
func (t total) judgedErrors() int64 { return t.ServerErrors - t.StaleErrors }
