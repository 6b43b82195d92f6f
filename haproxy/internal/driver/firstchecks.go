package driver

import (
	"context"
	"strings"
	"time"

	"github.com/doproxy/doproxy/haproxy/internal/config"
	"github.com/doproxy/doproxy/haproxy/internal/stats"
	"github.com/doproxy/doproxy/haproxy/runtime"
)

// firstChecks keeps traffic from unchecked servers after HAProxy has restarted, when it assumes that all servers are up. The built-in
// template covers checks that end quickly; this covers servers that hang, and custom templates.
//
// It marks servers down rather than changing their weights. That needs no inventory, which may be unavailable after a reboot, and HAProxy's
// own checks undo it if the agent stops. A round owns the value while it runs.
type firstChecks struct {
	marked map[string]bool // by backend/server
	since  time.Time
	isDone bool
}

// commands marks unchecked servers down in backends that have a healthy one, and marks them up when their first check has passed.
func (f *firstChecks) commands(servers []runtime.Row) (commands []runtime.Command) {
	isServed := healthyBackends(servers)
	f.isDone = true
	for i := range servers {
		switch s := &servers[i]; {
		case !config.IsOwnServer(s.Name) || strings.HasPrefix(s.Status, "MAINT"):
		case s.Check == "INI" && (s.Weight > 0 || f.marked[s.Key]):
			f.isDone = false
			if isServed[s.Proxy] != f.marked[s.Key] {
				f.marked[s.Key] = isServed[s.Proxy]
				commands = append(commands, runtime.SetHealth(s.Proxy, s.Name, !isServed[s.Proxy]))
			}
		case f.marked[s.Key]:
			delete(f.marked, s.Key)
			if strings.Contains(s.Check, "OK") {
				commands = append(commands, runtime.SetHealth(s.Proxy, s.Name, true))
			}
		}
	}
	return commands
}

// readNewest reads the statistics of the newest worker. It reads them again after marking servers, so that the sample has their
// new state.
func (q *round) readNewest(ctx context.Context) (*stats.Reading, error) {
	const maxReads = 3 // in a large pool, more checks end during each read
	for reads := 1; ; reads++ {
		r := &stats.Reading{HasAllServers: q.isComplete, Servers: make([]runtime.Row, 0, q.servers)}
		if err := q.client.Stats(ctx, q.reader, r.Add, q.queries...); err != nil || q.firstChecks == nil || !q.isComplete {
			return r, err
		}
		if reads == maxReads {
			return r, nil
		}
		commands := q.firstChecks.commands(r.Servers)
		if len(commands) == 0 {
			return r, nil
		}
		if _, err := q.client.Run(ctx, commands...); err != nil {
			return nil, err
		}
	}
}

// followFirstChecks schedules the next complete round while first checks are pending, with a growing interval.
func (s *sampling) followFirstChecks(now time.Time) {
	if s.firstChecks == nil || s.firstChecks.isDone {
		s.firstChecks = nil
		return
	}
	s.completeBy(now.Add(max(holdInterval, now.Sub(s.firstChecks.since)/10)))
}
