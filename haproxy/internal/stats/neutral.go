package stats

import (
	"net/http"

	"github.com/doproxy/doproxy/haproxy/internal/config"
	"github.com/doproxy/doproxy/internal/model/accesslog"
	"github.com/doproxy/doproxy/internal/model/verdict"
)

// neutral returns that of inventory.GenerationSample.
func (t total) neutral() int64 { return t.ClientErrors + t.StaleErrors + t.monitored }

// countMonitored counts a logged request if it has succeeded at the health path of its pool.
func (l *ResponseLogs) countMonitored(e *accesslog.Entry) {
	if l.Config == nil || e.Status >= http.StatusBadRequest {
		return
	}
	if b := config.FindBackend(l.Config, e.Pool); b == nil || !verdict.IsMonitor(e.Path, b.HealthCheckPath) {
		return
	}
	if l.monitored == nil {
		l.monitored = map[string]int64{}
	}
	l.monitored[e.Pool+"/"+e.Server]++
}

// TakeMonitored returns the successes of health paths since the last call, by backend/server.
func (l *ResponseLogs) TakeMonitored() map[string]int64 {
	monitored := l.monitored
	l.monitored = nil
	return monitored
}

// AddMonitored takes in the result of TakeMonitored.
func (c *Counters) AddMonitored(monitored map[string]int64) {
	for key, n := range monitored {
		if server, ok := c.servers[key]; ok {
			server.monitored += n
			c.servers[key] = server
		}
	}
}
