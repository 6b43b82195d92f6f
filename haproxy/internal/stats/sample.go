package stats

import (
	"time"

	"github.com/doproxy/doproxy/inventory"
)

// Sample is what HAProxy sees of everything at one time.
type Sample struct {
	// Revision had already been applied one sample earlier, so that no sessions
	// here means no sessions after that revision took effect.
	Revision int64
	At       time.Time
	// Servers has all servers by backend/server, as they were at Complete, when HAProxy was last asked for all: at
	// intervals, and when the health of any has changed. Moving has those of which something is newer: they boot or
	// drain, have just come or are down, or are served by replaced workers. The Server method finds a server in both.
	Complete        time.Time
	Servers, Moving map[string]ServerHealth
	// Sessions are the clients' connections now, in all workers; those of frontends
	// that cannot route to a pool do not count.
	Sessions int
	// Pools has the statistics of the pools in Config.Counted, in all workers, as they were at
	// Counted. HAProxy is asked for them every StatsInterval while there are such pools.
	Counted time.Time
	Pools   map[string]inventory.PoolSample
	// Figures has how the servers that got requests have responded lately, by backend/server, as of Figured.
	Figured time.Time
	Figures map[string]ServerFigures
	// Traffic has the counters of all pools and servers as of Complete. It is nil before the first such sample.
	Traffic *Traffic
	// Unseen counts the workers that reloads have replaced and that have not yet reported
	// what they serve: it may be anything.
	Unseen int
}

// Server returns what HAProxy last said of a server.
func (s Sample) Server(backend, name string) (h ServerHealth, isKnown bool) {
	key := make([]byte, 0, 130)
	key = append(append(append(key, backend...), '/'), name...)
	if h, isKnown = s.Moving[string(key)]; !isKnown {
		h, isKnown = s.Servers[string(key)]
	}
	return h, isKnown
}

// ServerHealth is what HAProxy sees of one server.
type ServerHealth struct {
	// Checked reports whether at least one health check of this server has ended.
	Checked bool
	// Up reports whether the last check passed and HAProxy takes the server for up.
	Up     bool
	Weight int
	// Sessions are running now, Queue wait for this server; in all workers.
	Sessions, Queue int
	// Replaced counts the workers that reloads have replaced and whose clients may
	// still send a request to this server.
	Replaced int
	// Status is HAProxy's word: UP, DRAIN, DOWN, MAINT, "UP 1/3" …; Check is
	// the last check's, such as L7OK or L4CON.
	Status, Check string
	// IsRedirected reports whether the last check passed with a 3xx status.
	IsRedirected bool
	// IsRateLimited reports whether the last check passed with status 429.
	IsRateLimited bool
	// CheckTime is how long the last check took, in whole milliseconds.
	CheckTime time.Duration
}
