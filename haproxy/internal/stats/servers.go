package stats

import (
	"maps"
	"time"
)

// ServerFigures is how a server has responded lately, in all workers.
type ServerFigures struct {
	// Requests were sent to the server in Options.FiguresWindow; Errors are those of them that got a response of 500 or
	// above, or none.
	Requests, Errors int64
	// RequestsPerSecond is the rate of Requests.
	RequestsPerSecond float64
	// ResponseTime is the mean time until a response to these requests began. HAProxy has moving averages only, from which it
	// is estimated, to a few milliseconds for 100 requests.
	ResponseTime time.Duration
	// LongResponseTime is the same of the last 500 requests or more, however old.
	LongResponseTime time.Duration
}

// MinCompared is how many servers a pool must have to be compared with each other.
const MinCompared = 5

// pastTotals is what was counted for servers up to a time.
type pastTotals struct {
	at      time.Time
	servers map[string]total
}

// Servers returns the statistics of the servers that got requests since the last call that was at least the window ago, by
// pool/server; nil before there is such a call. The last Update had all servers.
func (c *Counters) Servers(now time.Time, window time.Duration) map[string]ServerFigures {
	if n := len(c.history); n > 0 && now.Sub(c.history[n-1].at) > window {
		c.history = nil // nobody was asked for a while
	}
	c.forgetServers()
	c.history = append(c.history, pastTotals{now, maps.Clone(c.servers)})
	for len(c.history) > 1 && now.Sub(c.history[1].at) >= window {
		c.history = c.history[1:]
	}
	before := c.history[0]
	if now.Sub(before.at) < window {
		return nil
	}
	figures := map[string]ServerFigures{}
	for key, total := range c.servers {
		last := before.servers[key]
		requests := total.Requests - last.Requests
		if requests == 0 {
			continue
		}
		figures[key] = ServerFigures{
			Requests: requests, Errors: min(total.errors()-last.errors(), requests),
			RequestsPerSecond: float64(requests) / now.Sub(before.at).Seconds(),
			ResponseTime:      max(0, (total.waited-last.waited)/time.Duration(requests)),
			LongResponseTime:  total.ResponseTime,
		}
	}
	return figures
}

func (t *total) errors() int64 { return t.ServerErrors + t.ConnectErrors + t.ResponseErrors }
