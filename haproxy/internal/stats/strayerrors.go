package stats

import (
	"slices"
	"time"

	"github.com/doproxy/doproxy/haproxy/runtime"
	"github.com/doproxy/doproxy/internal/model/accesslog"
)

// The termination codes of requests whose client left during the response, and of those that got no valid response.
var (
	cancelledCodes  = []string{"CD", "CL"}
	unansweredCodes = []string{"SH", "sH", "PH"}
)

// strayErrors counts the response errors of one server that stand for no failure. If a client cancels its rejected upload just as the
// server resets the connection, HAProxy counts an error without an abort, as it does for a request that got no response.
type strayErrors struct {
	count int64
	// seen are HAProxy's counters in the last reading.
	seen   runtime.Totals
	seenAt time.Time
}

// judge explains the errors without an abort that are new in a row. They are not withheld while the log cannot be read.
func (s *strayErrors) judge(row *runtime.Row, readAt time.Time, readLog func() (abortLog, bool)) {
	if n := row.ResponseErrors - s.seen.ResponseErrors - cutOffBetween(s.seen, row.Totals); n > 0 {
		if log, isRead := readLog(); isRead {
			s.count += min(n, countCancelledUploads(log[row.Proxy], row.Name, s.seenAt.Add(-maxReadTime)))
		}
	}
	s.seen = row.Totals
	s.seenAt = readAt
}

// countCancelledUploads returns 0 if the server has also left a request without a response, because its errors may then all be real.
func countCancelledUploads(entries []accesslog.Entry, server string, since time.Time) (n int64) {
	for i := range entries {
		e := &entries[i]
		switch {
		case e.Server != server || e.Time.Before(since):
		case slices.Contains(unansweredCodes, e.Termination):
			return 0
		case slices.Contains(cancelledCodes, e.Termination) && !e.HasNoBody():
			n++
		}
	}
	return n
}
