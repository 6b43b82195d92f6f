package stats

import (
	"strings"

	"github.com/doproxy/doproxy/internal/model/accesslog"
	"github.com/doproxy/doproxy/internal/model/verdict"
	"github.com/doproxy/doproxy/inventory"
)

// serverPaths are the paths of failed requests, by backend/server.
type serverPaths = map[string]inventory.FailingPaths

// countFailure counts the path of a logged request if it has failed.
func (l *ResponseLogs) countFailure(e *accesslog.Entry) {
	if !verdict.HasFailed(e) || e.IsStale {
		return
	}
	if l.paths == nil {
		l.paths = serverPaths{}
	}
	key := e.Pool + "/" + e.Server
	l.paths[key] = verdict.CountPath(l.paths[key], e.Path)
}

// TakePaths returns the failing paths since the last call, by backend/server.
func (l *ResponseLogs) TakePaths() map[string]inventory.FailingPaths {
	paths := l.paths
	l.paths = nil
	return paths
}

// AddFailingPaths takes in paths by backend/server for the next AddGenerations. It ignores pools whose generations are not counted.
func (c *Counters) AddFailingPaths(paths map[string]inventory.FailingPaths) {
	for key, counts := range paths {
		if pool, _, _ := strings.Cut(key, "/"); c.generations[pool] == nil {
			continue
		}
		if c.paths == nil {
			c.paths = serverPaths{}
		}
		c.paths[key] = verdict.AddPaths(c.paths[key], counts)
	}
}
