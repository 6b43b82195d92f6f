package stats

import "time"

// Traffic is a snapshot of the counters of all workers, past and present. It is never modified.
type Traffic struct {
	At time.Time
	// Pools counts what clients got, and Apps the part of it that came from servers, including deleted ones. Both are by pool.
	Pools, Apps map[string]TrafficCounts
	// Servers are by pool/server. Those that never had a request are omitted.
	Servers map[string]TrafficCounts
	// ClientErrors counts the 4xx responses of all frontends, including those to requests that reached no backend.
	ClientErrors int64
}

// TrafficCounts are the counters of a pool or server.
type TrafficCounts struct {
	Requests, ClientErrors, ServerErrors int64
	// StaleErrors are those of a server's ServerErrors that stale tabs got. They are neither failures nor successes of its release.
	StaleErrors int64
	// Failures are a server's attempts that got no complete response.
	Failures int64
	// Responses are those that servers began, or the TCP connections that they accepted. CutOff are those that they did not finish.
	// FailedTries got no response. Unlike in Failures, each counts once.
	Responses, CutOff, FailedTries int64
	// RouteChecks are the agent's own among a pool's Requests.
	RouteChecks int64
	// EndsRouteChecks means that HAProxy responds to those itself, so that they are in no server's counters.
	EndsRouteChecks bool
	// InFlight and Queued are the current values of a pool. Sample.Servers has those of a server.
	InFlight, Queued int
}

// Traffic returns the counters as of the last Update, which must have included all servers.
func (c *Counters) Traffic(now time.Time) *Traffic {
	t := &Traffic{At: now, Pools: countsOf(c.pools), Apps: countsOf(c.apps), Servers: countsOf(c.servers), ClientErrors: c.clientErrors}
	for _, worker := range c.workers {
		if worker == nil {
			continue
		}
		for name, current := range worker.Pools {
			pool := t.Pools[name]
			pool.InFlight += current.InFlight
			pool.Queued += current.Queued
			t.Pools[name] = pool
		}
	}
	return t
}

func countsOf(totals map[string]total) map[string]TrafficCounts {
	counts := make(map[string]TrafficCounts, len(totals))
	for key, t := range totals {
		counts[key] = TrafficCounts{
			Requests: t.Requests, ClientErrors: t.ClientErrors, ServerErrors: t.ServerErrors, Failures: t.ConnectErrors + t.ResponseErrors,
			Responses: t.Requests - t.Unanswered, CutOff: t.cutOff, FailedTries: t.failedTries, StaleErrors: t.StaleErrors,
		}
	}
	return counts
}
