package stats

import (
	"slices"
	"strings"
	"time"

	"github.com/doproxy/doproxy/haproxy/internal/config"
	"github.com/doproxy/doproxy/haproxy/runtime"
)

// Reading is what one worker says of its frontends, its backends and of servers: the one source of health, sessions and counters.
type Reading struct {
	At            time.Time
	Proxies       []runtime.Row
	Servers       []runtime.Row
	HasAllServers bool
}

// Add copies a row into the reading.
func (r *Reading) Add(row *runtime.Row) {
	if row.Kind == runtime.ServerRow {
		r.Servers = append(r.Servers, *row)
	} else {
		r.Proxies = append(r.Proxies, *row)
	}
}

// Clients returns the connections of frontends that can route to a pool.
func (r *Reading) Clients(layout *config.Layout) (clients int) {
	for i := range r.Proxies {
		if p := &r.Proxies[i]; p.Kind == runtime.FrontendRow && layout.ServesClients(p.Proxy) {
			clients += p.Sessions
		}
	}
	return clients
}

// IsIdle reports whether the worker has no sessions, so that what it has counted is final if it is a replaced one.
func (r *Reading) IsIdle() bool {
	return !slices.ContainsFunc(r.Proxies, func(p runtime.Row) bool { return p.Sessions > 0 })
}

// HealthOf returns the health in a server's row.
func HealthOf(row *runtime.Row) ServerHealth {
	return ServerHealth{
		Checked: row.IsChecked(), Up: row.IsUp(), Weight: row.Weight, IsRedirected: row.IsRedirected, IsRateLimited: row.IsRateLimited,
		Sessions: row.Sessions, Queue: row.Queue, Status: row.Status, Check: row.Check, CheckTime: row.CheckTime,
	}
}

// IsUsable reports whether HAProxy counts the server in Row.Usable of its backend.
func IsUsable(h *ServerHealth) bool {
	return h.Weight > 0 && (strings.HasPrefix(h.Status, "UP") || h.Status == "no check")
}

// Counts returns what the worker has counted.
func (r *Reading) Counts(layout *config.Layout) *WorkerCounts {
	c := &WorkerCounts{Pools: make(map[string]PoolCounts, len(r.Proxies)), HasAllServers: r.HasAllServers}
	if len(r.Servers) > 0 || r.HasAllServers {
		c.Servers = make(map[string]runtime.Totals, len(r.Servers))
	}
	for i := range r.Proxies {
		if p := &r.Proxies[i]; p.Kind == runtime.BackendRow {
			c.Pools[p.Proxy] = PoolCounts{Totals: p.Totals, InFlight: max(0, p.Sessions-p.Queue), Queued: p.Queue}
		}
	}
	for i := range r.Proxies {
		if p := &r.Proxies[i]; p.Kind == runtime.FrontendRow {
			c.addClients(p, layout)
			c.ClientErrors += p.ClientErrors
		}
	}
	for i := range r.Servers {
		c.Servers[r.Servers[i].Key] = r.Servers[i].Totals
	}
	return c
}

// addClients counts the clients of a frontend for each backend that it routes to. It is unknown whose they are before they send a
// request, so each backend gets what the others had, too.
func (c *WorkerCounts) addClients(frontend *runtime.Row, layout *config.Layout) {
	var reached []string
	var requests int64
	inFlight := 0
	for name, pool := range c.Pools {
		if layout.RoutesTo(frontend.Proxy, name) {
			reached = append(reached, name)
			requests += pool.Requests
			inFlight += pool.InFlight + pool.Queued
		}
	}
	for _, name := range reached {
		pool := c.Pools[name]
		pool.Clients += frontend.Sessions
		pool.OtherRequests += requests - pool.Requests
		pool.OtherInFlight += inFlight - pool.InFlight - pool.Queued
		c.Pools[name] = pool
	}
}
