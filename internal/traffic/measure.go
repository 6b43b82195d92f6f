package traffic

import (
	"cmp"
	"strings"
	"time"

	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/internal/model/accesslog"
	"github.com/doproxy/doproxy/inventory"
)

// meter turns HAProxy's counters into periods.
type meter struct {
	last *haproxy.Traffic
	// unfinished has the error responses that a pool's servers have counted and its backend has not. A server counts a response when it
	// starts, and a backend when it ends.
	unfinished map[string]haproxy.TrafficCounts
}

// measure returns the traffic since the previous sample, and the number of 4xx responses to requests that reached no backend.
func (m *meter) measure(sample haproxy.Sample, isPool func(string) bool) (p *Period, rejected int64) {
	last, now, unfinished := m.last, sample.Traffic, m.unfinished
	m.last, m.unfinished = now, map[string]haproxy.TrafficCounts{}
	p, rejected = newPeriod(last.At), now.ClientErrors-last.ClientErrors
	p.Seconds = now.At.Sub(last.At).Seconds()
	for name, total := range now.Pools {
		all, app := increase(last.Pools[name], total), increase(last.Apps[name], now.Apps[name])
		rejected -= all.ClientErrors
		if !isPool(name) {
			continue
		}
		if isTCP := total.Requests == 0; isTCP {
			all.Requests = app.Requests
		}
		own4xx := all.ClientErrors - app.ClientErrors - unfinished[name].ClientErrors
		own5xx := all.ServerErrors - app.ServerErrors - unfinished[name].ServerErrors
		if open := int64(total.InFlight); open > 0 {
			m.unfinished[name] = haproxy.TrafficCounts{ClientErrors: min(max(0, -own4xx), open), ServerErrors: min(max(0, -own5xx), open)}
		}
		p.Pools.add(name, Counts{
			Requests: all.Requests, App4xx: app.ClientErrors, App5xx: app.ServerErrors, Proxy4xx: max(0, own4xx), Proxy5xx: max(0, own5xx),
			Queued: total.Queued, Connections: total.InFlight,
		})
	}
	for key, total := range now.Servers {
		pool, server, _ := strings.Cut(key, "/")
		health, _ := sample.Server(pool, server)
		c := increase(last.Servers[key], total)
		p.Servers.add(key, Counts{
			Requests: c.Requests, App4xx: c.ClientErrors, App5xx: c.ServerErrors, Proxy5xx: c.Failures,
			Queued: health.Queue, Connections: health.Sessions,
		})
	}
	return p, max(0, rejected)
}

func increase(last, now haproxy.TrafficCounts) haproxy.TrafficCounts {
	if now.Requests < last.Requests { // the server was removed and added again
		return now
	}
	return haproxy.TrafficCounts{
		Requests: now.Requests - last.Requests, Failures: max(0, now.Failures-last.Failures),
		ClientErrors: max(0, now.ClientErrors-last.ClientErrors), ServerErrors: max(0, now.ServerErrors-last.ServerErrors),
		Responses: max(0, now.Responses-last.Responses), CutOff: max(0, now.CutOff-last.CutOff),
		FailedTries: max(0, now.FailedTries-last.FailedTries), RouteChecks: max(0, now.RouteChecks-last.RouteChecks),
		StaleErrors: max(0, now.StaleErrors-last.StaleErrors),
	}
}

// addLatency adds the latency of log entries to the row that keyOf names. Responses below 500 may be sampled while others are not, so
// each class is scaled to its own counter.
func addLatency(t Table, entries []accesslog.Entry, keyOf func(*accesslog.Entry) string) {
	type class struct {
		key     string
		isError bool
	}
	classes := map[class][]*accesslog.Entry{}
	for i := range entries {
		if e := &entries[i]; e.Latency >= 0 && e.Server != "" {
			c := class{keyOf(e), e.Status >= 500}
			classes[c] = append(classes[c], e)
		}
	}
	for c, logged := range classes {
		counts := t[c.key]
		responses := counts.App5xx
		if !c.isError {
			responses = counts.Requests - counts.App5xx - counts.Proxy5xx - counts.Proxy4xx
		}
		latency := inventory.ResponseTimes{}
		for i, e := range logged {
			latency.AddMany(e.Latency, share(max(responses, int64(len(logged))), i, len(logged)))
		}
		t.add(strings.Clone(c.key), Counts{Latency: latency})
	}
}

// addRejected attributes the frontend's 4xx responses to pools, in proportion to their log entries.
func addRejected(pools Table, entries []accesslog.Entry, rejected int64) {
	var logged []string
	for i := range entries {
		if e := &entries[i]; e.IsFromFrontend && e.Status/100 == 4 {
			logged = append(logged, e.Pool)
		}
	}
	for i, pool := range logged {
		n := share(rejected, i, len(logged))
		pools.add(strings.Clone(pool), Counts{Requests: n, Proxy4xx: n})
	}
}

// share returns the ith of so many nearly equal parts of a total.
func share(total int64, i, parts int) int64 {
	return total*int64(i+1)/int64(parts) - total*int64(i)/int64(parts)
}

// addMarkers marks the pools whose generation or desired size differs between two states.
func addMarkers(p *Period, at time.Time, before, now *inventory.State) {
	for name, pool := range now.Pools.All() {
		old := before.Pools.Get(name)
		if old == nil || !before.Listed { // the copy on disk has no generations
			continue
		}
		for _, m := range []Marker{
			{Time: at, From: int64(old.Desired), To: int64(pool.Desired)},
			releaseMarker(at, before, now, name),
		} {
			if m.From != m.To {
				p.Pools.add(name, Counts{Markers: []Marker{m}})
			}
		}
	}
}

// releaseMarker returns the change of a pool's generation between two states.
func releaseMarker(at time.Time, before, now *inventory.State, pool string) Marker {
	generation := func(st *inventory.State) int64 {
		if r := st.Rollouts.Get(pool); r != nil {
			return r.Generation
		}
		return 1
	}
	m := Marker{Time: at, From: generation(before), To: generation(now), IsDeploy: true}
	if g := now.Generation(pool, m.To); g != nil {
		m.Trigger = g.Trigger
		m.Image = cmp.Or(g.Template.Container, new(inventory.Container)).Image
	}
	return m
}
