// Package traffic collects one node's traffic statistics. Rates and errors come from HAProxy's counters, and latency from a sample of
// its log. Package service merges the results of all nodes.
package traffic

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/internal/model/accesslog"
	"github.com/doproxy/doproxy/internal/model/verdict"
	"github.com/doproxy/doproxy/inventory"
)

// HAProxy is the part of *haproxy.Sync that a Collector needs.
type HAProxy interface {
	Sample() haproxy.Sample
	ReadLogs(ctx context.Context) (map[int]string, error)
	SampleLog(ctx context.Context, oneIn map[string]int) (unsampled []string, err error)
	CountHung(haproxy.HungRequest)
}

// Options are the dependencies of a Collector. All are required.
type Options struct {
	Node    string
	HAProxy HAProxy
	// Sampled receives when HAProxy has a new sample.
	Sampled <-chan struct{}
	State   func() *inventory.State
	Dir     string // of the history
	// OnErrors receives inventory.Node.PoolErrors when it changes, and OnFailing FailingDroplets. They must not block.
	OnErrors  func(map[string]inventory.ErrorRate)
	OnFailing func([]string)
	Logger    *slog.Logger
}

const (
	// minPeriod is a little less than the usual time between two samples of all servers. More frequent ones are skipped.
	minPeriod = 4 * time.Second
	// maxPeriod is the longest time between samples that is not a gap in the history.
	maxPeriod = 30 * time.Second
	// currentPeriods is how many periods make up the current traffic.
	currentPeriods = 2
	// staleAfter is the age at which a period is no longer current.
	staleAfter = 15 * time.Second
	// Recent is how long periods are kept in memory at full resolution.
	Recent = 5 * time.Minute
)

// Collector measures the traffic of this node. Its methods are safe for concurrent use.
type Collector struct {
	o       Options
	history history
	sampler sampler
	roster  roster

	// These belong to Run.
	meter     meter
	cursor    accesslog.Cursor
	state     *inventory.State
	outcomes  outcomes
	paths     failingPaths
	responses verdict.ResponseHistory
	reported  map[string]inventory.ErrorRate
	failing   []string

	abandonedPaths failingPaths // also belongs to Run

	mu      sync.Mutex
	recent  []*Period // oldest first; only the current ones have servers
	updated time.Time
	totals  Table // by pool and by pool/server, since the agent started

	windows map[string]verdict.Window // a copy of the pools' outcomes, also guarded by mu
}

// New returns a Collector that measures while it runs.
func New(o Options) *Collector {
	return &Collector{
		o: o, history: history{dir: o.Dir, logger: o.Logger}, totals: Table{}, paths: failingPaths{}, abandonedPaths: failingPaths{},
		sampler: sampler{haproxy: o.HAProxy, oneIn: map[string]int{}, followed: map[string]time.Time{}},
	}
}

// Run collects until ctx ends, and then saves the rest of the history.
func (c *Collector) Run(ctx context.Context) error {
	defer c.history.close()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(staleAfter):
			c.outcomes = outcomes{} // HAProxy does not respond
			c.reportErrors()
			continue
		case <-c.o.Sampled:
		}
		switch sample := c.o.HAProxy.Sample(); {
		case sample.Traffic == nil:
		case c.meter.last == nil || sample.Traffic.At.Sub(c.meter.last.At) > maxPeriod:
			// HAProxy outlives the agent, so its counters and log start at an unknown time.
			c.outcomes.skip(c.meter.last, sample.Traffic)
			c.meter.last, c.state = sample.Traffic, c.o.State()
			c.readLog(ctx)
		case sample.Traffic.At.Sub(c.meter.last.At) >= minPeriod:
			c.collect(ctx, sample)
			c.reportErrors()
		}
	}
}

func (c *Collector) collect(ctx context.Context, sample haproxy.Sample) {
	state, last := c.o.State(), c.meter.last
	p, rejected := c.meter.measure(sample, func(name string) bool { return state.Pools.Get(name) != nil })
	c.outcomes.addPools(p, last, sample.Traffic, c.state, state)
	c.outcomes.addServers(last, sample.Traffic)
	hadTraffic := len(c.recent) > 0 && len(c.recent[len(c.recent)-1].Pools) > 0
	hasTraffic := len(p.Pools) > 0 || rejected > 0
	if hadTraffic || hasTraffic || c.sampler.needsAdjustment() {
		entries := c.readLog(ctx)
		hung := c.countAbandoned(entries, last, sample.Traffic, state)
		c.paths.add(entries, hung, state, time.Now())
		if err := c.sampler.adjust(ctx, p, state, c.cursor); err != nil {
			c.o.Logger.Debug("cannot adjust log sampling", "error", err)
		}
		addLatency(p.Pools, entries, func(e *accesslog.Entry) string { return e.Pool })
		addLatency(p.Servers, entries, func(e *accesslog.Entry) string { return e.Pool + "/" + e.Server })
		addRejected(p.Pools, entries, rejected)
		maps.DeleteFunc(p.Pools, func(pool string, _ Counts) bool { return state.Pools.Get(pool) == nil })
	}
	addMarkers(p, sample.Traffic.At.UTC().Truncate(time.Second), c.state, state)
	c.state = state
	c.roster.update(state)
	c.history.add(p)

	c.mu.Lock()
	defer c.mu.Unlock()
	c.recent = slices.DeleteFunc(append(c.recent, p), func(old *Period) bool { return p.Start.Sub(old.Start).Abs() > Recent })
	if n := len(c.recent); n > currentPeriods {
		c.recent[n-currentPeriods-1].Servers = nil
	}
	c.updated = time.Now()
	c.addTotals(p, state)
}

// readLog returns the entries since the last call, and remembers their response times.
func (c *Collector) readLog(ctx context.Context) (entries []accesslog.Entry) {
	logs, err := c.o.HAProxy.ReadLogs(ctx)
	if err != nil {
		c.o.Logger.Debug("cannot read response times", "error", err)
		return nil
	}
	entries, c.cursor, _ = c.cursor.Read(logs)
	state := c.o.State()
	c.responses.Learn(entries, func(pool string) bool { return state.Pools.Get(pool) != nil })
	return entries
}

// CurrentRequest selects pools. Without names it selects all.
type CurrentRequest struct {
	Pools []string `json:"pools,omitempty"`
}

// Current returns the traffic of about the last 10 seconds. It fails rather than return old statistics.
func (c *Collector) Current(_ context.Context, r CurrentRequest) (Period, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	periods, err := c.current()
	if err != nil {
		return Period{}, err
	}
	sum := newPeriod(periods[0].Start)
	for _, p := range periods {
		sum.addPools(p, r.Pools)
		for key, counts := range p.Servers {
			if pool, _, _ := strings.Cut(key, "/"); isSelected(r.Pools, pool) {
				sum.Servers.add(key, counts)
			}
		}
	}
	for key, counts := range sum.Servers {
		counts.LatestLatency = periods[len(periods)-1].Servers[key].Latency
		sum.Servers[key] = counts
	}
	return *sum, nil
}

// current returns the current periods. c.mu is held.
func (c *Collector) current() ([]*Period, error) {
	switch {
	case len(c.recent) == 0:
		return nil, errors.New("no statistics yet")
	case time.Since(c.updated) > staleAfter:
		return nil, errors.New("HAProxy is not responding")
	}
	periods := c.recent[max(0, len(c.recent)-currentPeriods):]
	for periods[len(periods)-1].Start.Sub(periods[0].Start) > staleAfter {
		periods = periods[1:]
	}
	return periods, nil
}

// HistoryRequest selects pools and a time. Steps below a minute reach back no further than Recent.
type HistoryRequest struct {
	Pools []string      `json:"pools"`
	Since time.Time     `json:"since"`
	Step  time.Duration `json:"step"`
	// Total lets a node move the counts of all pools to the first, which shrinks its response. Older versions ignore it.
	Total bool `json:"total,omitempty"`
}

// History returns a period for each step that this node observed, in no order.
func (c *Collector) History(_ context.Context, r HistoryRequest) ([]Period, error) {
	steps := map[int64]*Period{}
	add := func(p *Period) {
		start := p.Start.Truncate(r.Step)
		if start.Before(r.Since) {
			return
		}
		if steps[start.Unix()] == nil {
			steps[start.Unix()] = newPeriod(start)
		}
		steps[start.Unix()].addPools(p, r.Pools)
	}
	if r.Step < time.Minute {
		c.mu.Lock()
		for _, p := range c.recent {
			add(p)
		}
		c.mu.Unlock()
	} else if err := c.history.read(r.Pools, r.Since, add); err != nil {
		return nil, err
	}
	var periods []Period
	for _, p := range steps {
		if r.Total && len(r.Pools) > 0 {
			p.Pools = p.Pools.sumInto(r.Pools[0])
		}
		if p.Seconds > 0 {
			periods = append(periods, *p)
		}
	}
	return periods, nil
}
