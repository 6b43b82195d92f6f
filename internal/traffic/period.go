package traffic

import (
	"slices"
	"time"

	"github.com/doproxy/doproxy/inventory"
)

// Counts is the traffic of a pool or droplet on one node during a Period.
type Counts struct {
	Requests int64 `json:"requests,omitempty"`
	App4xx   int64 `json:"app_4xx,omitempty"`
	App5xx   int64 `json:"app_5xx,omitempty"`
	Proxy4xx int64 `json:"proxy_4xx,omitempty"`
	Proxy5xx int64 `json:"proxy_5xx,omitempty"`
	// Queued and Connections are the highest values sampled.
	Queued      int `json:"queued,omitempty"`
	Connections int `json:"connections,omitempty"`
	// Latency is scaled from the logged responses to all responses, so that nodes and periods can be added.
	Latency inventory.ResponseTimes `json:"latency,omitempty"`
	// LatestLatency is the part of Latency from the last sample. Only the servers of Collector.Current have it.
	LatestLatency inventory.ResponseTimes `json:"latest_latency,omitempty"`
	Markers       []Marker                `json:"markers,omitempty"`
}

// Marker is a change of a pool's generation or desired size.
type Marker struct {
	Time     time.Time `json:"time"`
	IsDeploy bool      `json:"deploy,omitempty"`
	From     int64     `json:"from"`
	To       int64     `json:"to"`
	// Trigger and Image describe a new generation.
	Trigger inventory.RolloutTrigger `json:"trigger,omitempty"`
	Image   string                   `json:"image,omitempty"`
}

// Table has Counts by name. Names without traffic are omitted.
type Table map[string]Counts

// add adds the counts of another period, and shares no memory with them.
func (t Table) add(name string, more Counts) {
	if more.Requests+more.App4xx+more.App5xx+more.Proxy4xx+more.Proxy5xx == 0 &&
		more.Queued+more.Connections+len(more.Latency)+len(more.Markers) == 0 {
		return
	}
	c := t[name]
	c.Requests += more.Requests
	c.App4xx += more.App4xx
	c.App5xx += more.App5xx
	c.Proxy4xx += more.Proxy4xx
	c.Proxy5xx += more.Proxy5xx
	c.Queued, c.Connections = max(c.Queued, more.Queued), max(c.Connections, more.Connections)
	if c.Latency == nil {
		c.Latency = inventory.ResponseTimes{}
	}
	c.Latency.Merge(more.Latency)
	c.Markers = append(c.Markers, more.Markers...)
	t[name] = c
}

// sumInto returns a table that has the sum of all counts under one name. Markers keep their names.
func (t Table) sumInto(total string) Table {
	sum := Table{}
	var peaks Counts // add would take their maximum
	for name, c := range t {
		sum.add(name, Counts{Markers: c.Markers})
		c.Markers = nil
		sum.add(total, c)
		peaks.Queued, peaks.Connections = peaks.Queued+c.Queued, peaks.Connections+c.Connections
	}
	sum.add(total, peaks)
	return sum
}

// Period is the traffic of one node from a start time.
type Period struct {
	Start time.Time `json:"start"`
	// Seconds is how much of the period was observed. Rates are relative to it, so that an agent's restart does not look like a drop.
	Seconds float64 `json:"seconds,omitempty"`
	Pools   Table   `json:"pools,omitempty"`
	// Servers are by pool/server. The history does not have them.
	Servers Table `json:"servers,omitempty"`
}

func newPeriod(start time.Time) *Period {
	return &Period{Start: start.UTC(), Pools: Table{}, Servers: Table{}}
}

// addPools adds the named pools of another period, or all if there are no names.
func (p *Period) addPools(more *Period, names []string) {
	p.Seconds += more.Seconds
	for name, counts := range more.Pools {
		if isSelected(names, name) {
			p.Pools.add(name, counts)
		}
	}
}

func isSelected(names []string, name string) bool {
	return len(names) == 0 || slices.Contains(names, name)
}
