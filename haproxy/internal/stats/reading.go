package haproxy

import (
	"slices"
	"strings"
	"time"

	"github.com/doproxy/doproxy/haproxy/runtime"
)

// reading is what one worker says of its frontends, its backends and of servers: the one source of health, sessions and counters.
type reading struct {
	at            time.Time
	proxies       []runtime.Row
	servers       []runtime.Row
	hasAllServers bool
}

func (r *reading) add(row *runtime.Row) {
	if row.Kind == runtime.ServerRow {
		r.servers = append(r.servers, *row)
	} else {
		r.proxies = append(r.proxies, *row)
	}
}

// clients returns the connections of frontends that can lead to a pool.
func (r *reading) clients(layout *layout) (clients int) {
	for i := range r.proxies {
		if p := &r.proxies[i]; p.Kind == runtime.FrontendRow && layout.servesClients(p.Proxy) {
			clients += p.Sessions
		}
	}
	return clients
}

// isIdle says whether the worker serves nobody, so that what it has counted is final if it is a replaced one.
func (r *reading) isIdle() bool {
	return !slices.ContainsFunc(r.proxies, func(p runtime.Row) bool { return p.Sessions > 0 })
}

func healthOf(row *runtime.Row) ServerHealth {
	return ServerHealth{
		Checked: row.IsChecked(), Up: row.IsUp(), Weight: row.Weight,
		Sessions: row.Sessions, Queue: row.Queue, Status: row.Status, Check: row.Check, CheckTime: row.CheckTime,
	}
}

// isUsable says whether HAProxy counts the server in Row.Usable of its backend.
func isUsable(h *ServerHealth) bool {
	return h.Weight > 0 && (strings.HasPrefix(h.Status, "UP") || h.Status == "no check")
}

// counts returns what the worker has counted.
func (r *reading) counts(layout *layout) *WorkerCounts {
	c := &WorkerCounts{Pools: make(map[string]PoolCounts, len(r.proxies)), HasAllServers: r.hasAllServers}
	if len(r.servers) > 0 || r.hasAllServers {
		c.Servers = make(map[string]runtime.Totals, len(r.servers))
	}
	for i := range r.proxies {
		if p := &r.proxies[i]; p.Kind == runtime.BackendRow {
			c.Pools[p.Proxy] = PoolCounts{Totals: p.Totals, InFlight: max(0, p.Sessions-p.Queue), Queued: p.Queue}
		}
	}
	for i := range r.proxies {
		if p := &r.proxies[i]; p.Kind == runtime.FrontendRow {
			c.addClients(p, layout)
		}
	}
	for i := range r.servers {
		c.Servers[r.servers[i].Key] = r.servers[i].Totals
	}
	return c
}

// addClients counts the clients of a frontend for each backend that it leads to. Nobody can say whose they are before they send a
// request, so each backend gets what the others had, too.
func (c *WorkerCounts) addClients(frontend *runtime.Row, layout *layout) {
	var reached []string
	var requests int64
	inFlight := 0
	for name, pool := range c.Pools {
		if layout.leadsTo(frontend.Proxy, name) {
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
