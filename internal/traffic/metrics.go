package traffic

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/inventory"
)

func newDesc(name, help string, labels ...string) *prometheus.Desc {
	return prometheus.NewDesc(name, help, append([]string{"pool"}, labels...), nil)
}

var (
	poolRequests = newDesc("doproxy_pool_requests_total", "Requests that this node received.")
	poolErrors   = newDesc("doproxy_pool_errors_total", "4xx and 5xx responses from the app or the proxy.", "class", "source")
	poolLatency  = newDesc("doproxy_pool_response_duration_seconds", "Time until a droplet's response headers arrive.")
	poolQueued   = newDesc("doproxy_pool_queued_requests", "Requests waiting for a droplet.")
	poolOpen     = newDesc("doproxy_pool_connections", "Connections to droplets that are in use.")

	dropletRequests = newDesc("doproxy_droplet_requests_total", "Requests that this node sent to a droplet.", "droplet")
	dropletErrors   = newDesc("doproxy_droplet_errors_total", "A droplet's 4xx and 5xx responses, and failed attempts (source proxy).",
		"droplet", "class", "source")
	dropletLatency = newDesc("doproxy_droplet_response_duration_seconds", "Time until the droplet's response headers arrive.", "droplet")
	dropletQueued  = newDesc("doproxy_droplet_queued_requests", "Requests waiting for this droplet.", "droplet")
	dropletOpen    = newDesc("doproxy_droplet_connections", "Connections to this droplet that are in use.", "droplet")
)

// family is the metrics of either pools or droplets.
type family struct{ requests, errors, latency, queued, open *prometheus.Desc }

var (
	poolMetrics    = family{poolRequests, poolErrors, poolLatency, poolQueued, poolOpen}
	dropletMetrics = family{dropletRequests, dropletErrors, dropletLatency, dropletQueued, dropletOpen}
)

// maxDropletMetrics is the number of droplets above which only pools have metrics. Each droplet adds 21 series on every node.
const maxDropletMetrics = 500

// addTotals adds a period to the counters of the metrics, and drops those of deleted pools and droplets. c.mu is held.
func (c *Collector) addTotals(p *Period, state *inventory.State) {
	before := c.totals
	c.totals = make(Table, len(before))
	add := func(key string, counts Counts) {
		if total, ok := before[key]; ok {
			c.totals[key] = total
		}
		counts.Markers = nil
		c.totals.add(key, counts)
	}
	for name := range state.Pools.All() {
		add(name, p.Pools[name])
	}
	for _, d := range dropletsWithMetrics(state) {
		key := ServerKey(d)
		add(key, p.Servers[key])
	}
}

func dropletsWithMetrics(state *inventory.State) []*inventory.Droplet {
	if state = state.WithUpstreams(); state.Droplets.Len() > maxDropletMetrics {
		return nil
	}
	return state.SortedDroplets()
}

// ServerKey returns a droplet's key in Period.Servers.
func ServerKey(d *inventory.Droplet) string { return d.Pool + "/" + haproxy.ServerName(d.ID) }

// Describe implements prometheus.Collector.
func (c *Collector) Describe(out chan<- *prometheus.Desc) {
	for _, f := range []family{poolMetrics, dropletMetrics} {
		for _, desc := range []*prometheus.Desc{f.requests, f.errors, f.latency, f.queued, f.open} {
			out <- desc
		}
	}
}

// Collect implements prometheus.Collector. The metrics cover this node only.
func (c *Collector) Collect(out chan<- prometheus.Metric) {
	state := c.o.State()
	c.mu.Lock()
	defer c.mu.Unlock()
	last := &Period{}
	if periods, err := c.current(); err == nil {
		last = periods[len(periods)-1]
	}
	for name := range state.Pools.All() {
		poolMetrics.collect(out, c.totals[name], last.Pools[name], name)
	}
	for _, d := range dropletsWithMetrics(state) {
		key := ServerKey(d)
		dropletMetrics.collect(out, c.totals[key], last.Servers[key], d.Pool, d.Name)
	}
}

func (f family) collect(out chan<- prometheus.Metric, total, last Counts, labels ...string) {
	counter := func(desc *prometheus.Desc, n int64, more ...string) {
		out <- prometheus.MustNewConstMetric(desc, prometheus.CounterValue, float64(n), append(labels, more...)...)
	}
	counter(f.requests, total.Requests)
	counter(f.errors, total.App4xx, "4xx", "app")
	counter(f.errors, total.App5xx, "5xx", "app")
	counter(f.errors, total.Proxy4xx, "4xx", "proxy")
	counter(f.errors, total.Proxy5xx, "5xx", "proxy")
	out <- prometheus.MustNewConstMetric(f.queued, prometheus.GaugeValue, float64(last.Queued), labels...)
	out <- prometheus.MustNewConstMetric(f.open, prometheus.GaugeValue, float64(last.Connections), labels...)
	count, buckets := total.Latency.Count(), map[float64]uint64{}
	for _, bound := range prometheus.DefBuckets {
		buckets[bound] = uint64(count - total.Latency.Above(time.Duration(bound*float64(time.Second))))
	}
	out <- prometheus.MustNewConstHistogram(f.latency, uint64(count), total.Latency.TotalSeconds(), buckets, labels...)
}
