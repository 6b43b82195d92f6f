package driver

import (
	"time"

	"github.com/doproxy/doproxy/haproxy/internal/stats"
	"github.com/doproxy/doproxy/haproxy/runtime"
)

// hungAfter is how long a server whose checks time out must finish no request before its sessions are cut. An overloaded application
// misses its checks too, but works off its backlog.
const hungAfter = 3 * time.Second

// slowServers follows the servers whose checks time out, by backend/server.
type slowServers map[string]slowServer

type slowServer struct {
	finished int64     // requests that ended without an error
	since    time.Time // when that number last grew
	isHung   bool
}

// after returns what is known after a reading of all servers, and when another one can decide more; zero is never.
func (before slowServers) after(r *stats.Reading) (now slowServers, next time.Time) {
	now = slowServers{}
	for i := range r.Servers {
		row := &r.Servers[i]
		if !isCheckUnanswered(row) {
			continue
		}
		s, isKnown := before[row.Key]
		finished := row.Requests - int64(row.Sessions) - row.ResponseErrors - row.ConnectErrors
		if !isKnown || finished > s.finished {
			s.since = r.At
		}
		if s.finished, s.isHung = finished, r.At.Sub(s.since) >= hungAfter; !s.isHung {
			next = r.At.Add(hungAfter)
		}
		now[row.Key] = s
	}
	return now, next
}

// isCheckUnanswered reports whether a server accepted the connection of its last check, and then did not respond.
func isCheckUnanswered(row *runtime.Row) bool { return row.Check == "L6TOUT" || row.Check == "L7TOUT" }
