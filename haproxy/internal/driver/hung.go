package driver

import (
	"time"

	"github.com/doproxy/doproxy/haproxy/internal/config"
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

// after returns what is known after a reading of all servers, and when another one can decide more; zero is never. A server is not hung
// within its pool's own timeout, by backend: one slow request keeps an application with one thread from responding to checks.
func (before slowServers) after(r *stats.Reading, timeouts map[string]time.Duration) (now slowServers, next time.Time) {
	now = slowServers{}
	for i := range r.Servers {
		row := &r.Servers[i]
		s, isKnown := before[row.Key]
		// The checks that a busy application has not accepted fill its listen queue, and then connections time out.
		mayBeFull := isKnown && row.Check == "L4TOUT" && timeouts[row.Proxy] > 0
		if !isCheckUnanswered(row) && !mayBeFull {
			continue
		}

		finished := row.Requests - int64(row.Sessions) - row.ResponseErrors - row.ConnectErrors
		if !isKnown || finished > s.finished {
			s.since = r.At
		}
		s.finished = finished
		s.isHung = r.At.Sub(s.since) >= max(hungAfter, timeouts[row.Proxy])
		if !s.isHung {
			next = r.At.Add(hungAfter)
		}
		now[row.Key] = s
	}
	return now, next
}

// mayBeWorking reports whether a server's checks time out, but it is not yet taken for hung.
func (before slowServers) mayBeWorking(key string) bool {
	s, isSlow := before[key]
	return isSlow && !s.isHung
}

// ownTimeouts returns the longest timeout that each HTTP pool or one of its rules sets, by backend. cfg may be nil.
func ownTimeouts(cfg *config.Config) map[string]time.Duration {
	if cfg == nil {
		return nil
	}
	timeouts := map[string]time.Duration{}
	for i := range cfg.Backends {
		b := &cfg.Backends[i]
		longest := b.TimeoutServer
		for j := range b.Options.Rules {
			longest = max(longest, time.Duration(b.Options.Rules[j].Timeout))
		}
		if longest > 0 {
			timeouts[b.Name] = longest
		}
	}
	return timeouts
}

// isCheckUnanswered reports whether a server accepted the connection of its last check, and then did not respond.
func isCheckUnanswered(row *runtime.Row) bool { return row.Check == "L6TOUT" || row.Check == "L7TOUT" }
