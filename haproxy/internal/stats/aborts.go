package stats

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/doproxy/doproxy/haproxy/runtime"
	"github.com/doproxy/doproxy/internal/model/accesslog"
)

// Aborts takes the connections that failed after a whole response out of the servers' counters. HAProxy counts each like a response
// that was cut off, and only its log tells them apart. The zero value is ready.
type Aborts struct {
	workers map[int]map[string]serverAborts // by pid and pool/server; only servers that have had an error or abort
}

// A LogReader returns the response log of a worker. isRead is false if another attempt may return more.
type LogReader func(pid int) (log string, isRead bool)

// Correct lowers the counters in the readings of all workers, by pid. It reads the log of a worker only if that has new errors.
func (a *Aborts) Correct(readings map[int]*Reading, readLog LogReader) {
	before := a.workers
	a.workers = make(map[int]map[string]serverAborts, len(readings))
	for pid, r := range readings {
		if r == nil {
			a.workers[pid] = before[pid]
			continue
		}
		a.workers[pid] = correctWorker(r, before[pid], sync.OnceValues(func() (abortLog, bool) {
			log, isRead := readLog(pid)
			return parseAborts(log), isRead
		}))
	}
}

func correctWorker(r *Reading, before map[string]serverAborts, readLog func() (abortLog, bool)) map[string]serverAborts {
	now := map[string]serverAborts{}
	if !r.HasAllServers {
		maps.Copy(now, before)
	}
	for i := range r.Servers {
		row := &r.Servers[i]
		if row.Aborts == 0 && row.ResponseErrors == 0 {
			delete(now, row.Key)
			continue
		}

		s := before[row.Key]
		if row.Requests < s.judged.Requests { // it was added again, or its counters were cleared
			s = serverAborts{}
		}
		s.judge(row, r.At, readLog)
		s.stray.judge(row, r.At, readLog)
		now[row.Key] = s

		// Aborts that are not judged yet count once the log can be read.
		withheld := s.harmless + cutOffBetween(s.judged, row.Totals)
		row.Aborts -= withheld
		row.ResponseErrors -= withheld + s.stray.count
	}
	return now
}

// serverAborts is what is known about the aborts of one server in one worker.
type serverAborts struct {
	// judged are HAProxy's counters as far as they are explained, and harmless the aborts in them that followed a whole response.
	judged   runtime.Totals
	harmless int64
	// usedUntil is the time up to which log entries are used up. ahead has those of them that came after the counters were read.
	usedUntil time.Time
	ahead     abortTally

	stray strayErrors
}

// maxReadTime is how long before the time of a reading its counters may have been taken.
const maxReadTime = 2 * time.Second

// judge explains the aborts that are new in a row.
func (s *serverAborts) judge(row *runtime.Row, readAt time.Time, readLog func() (abortLog, bool)) {
	if n := cutOffBetween(s.judged, row.Totals); n == 0 {
		s.ahead = abortTally{}
	} else if log, isRead := readLog(); isRead {
		s.harmless += s.countWhole(n, log[row.Proxy], row.Name)
	} else {
		return
	}

	s.judged = row.Totals
	if counted := readAt.Add(-maxReadTime); counted.After(s.usedUntil) { // HAProxy logs some aborts that it does not count
		s.usedUntil = counted
	}
}

// countWhole returns how many of n new aborts followed a whole response, and uses up the server's entries among those of its pool.
func (s *serverAborts) countWhole(n int64, entries []accesslog.Entry, server string) int64 {
	var pool, fresh abortTally
	since := s.usedUntil
	for i := range entries {
		e := &entries[i]
		if !e.WasAbortedByServer() {
			continue
		}
		pool.add(e)
		if e.Server == server && e.Time.After(since) {
			fresh.add(e)
			s.usedUntil = e.Time
		}
	}

	logged := abortTally{whole: s.ahead.whole + fresh.whole, cutOff: s.ahead.cutOff + fresh.cutOff}
	cutOff := min(n, logged.cutOff)
	whole := min(n-cutOff, logged.whole)
	s.ahead = abortTally{whole: min(fresh.whole, logged.whole-whole), cutOff: min(fresh.cutOff, logged.cutOff-cutOff)}

	// A busy pool logs only a sample. The rest is taken to be like the server's part of it, or like the pool's if it has none.
	return whole + cmp.Or(logged, pool).wholeAmong(n-cutOff-whole)
}

// abortTally counts logged aborts by what had arrived of the response.
type abortTally struct{ whole, cutOff int64 }

func (t *abortTally) add(e *accesslog.Entry) {
	if e.HasWholeResponse() {
		t.whole++
	} else {
		t.cutOff++
	}
}

// wholeAmong extrapolates to n aborts. Without any entry, as with a template that has no log, all count as cut off.
func (t abortTally) wholeAmong(n int64) int64 {
	all := t.whole + t.cutOff
	if all == 0 {
		return 0
	}
	return (n*t.whole + all/2) / all
}

// abortLog has the logged requests that can explain a server's errors, by pool and oldest first.
type abortLog map[string][]accesslog.Entry

var abortCodes = slices.Concat([]string{"SD", "SL"}, cancelledCodes, unansweredCodes)

func parseAborts(log string) abortLog {
	aborts := abortLog{}
	for line := range strings.Lines(log) {
		if !slices.ContainsFunc(abortCodes, func(code string) bool { return strings.Contains(line, " "+code) }) { // parsing is slower
			continue
		}
		if e, ok := accesslog.Parse(strings.TrimSpace(line)); ok {
			aborts[e.Pool] = append(aborts[e.Pool], e)
		}
	}
	return aborts
}
