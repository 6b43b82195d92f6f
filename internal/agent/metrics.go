package agent

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"

	"github.com/doproxy/doproxy/control"
	"github.com/doproxy/doproxy/fleet/autoscaler"
	"github.com/doproxy/doproxy/haproxy"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/mirror"
	"github.com/doproxy/doproxy/server"
	"github.com/doproxy/doproxy/server/quota"
)

// metrics are the agent's own, in a registry of their own.
type metrics struct {
	registry   *prometheus.Registry
	leader     prometheus.Gauge
	control    *control.Metrics
	autoscaler *autoscaler.Metrics
	quotas     *quota.Quotas // which counts what it refuses
	// certificates is when each certificate ends that doproxy does not renew.
	certificates *prometheus.GaugeVec
	requests     *prometheus.HistogramVec // to DigitalOcean
}

func newMetrics() *metrics {
	m := &metrics{registry: prometheus.NewRegistry()}
	m.quotas = quota.New(quota.DefaultLimits)
	for _, kind := range quota.Kinds {
		m.registry.MustRegister(prometheus.NewCounterFunc(prometheus.CounterOpts{
			Name: "doproxy_api_refused_total", Help: "Calls rejected because the caller exceeded its quota on this node.",
			ConstLabels: prometheus.Labels{"limit": string(kind)},
		}, func() float64 { return float64(m.quotas.Refused(kind)) }))
	}
	m.control, m.certificates = control.NewMetrics(m.registry), newCertificateMetric(m.registry)
	m.autoscaler = autoscaler.NewMetrics(m.registry)
	m.requests = newRequestMetric(m.registry)
	m.leader = prometheus.NewGauge(prometheus.GaugeOpts{Name: "doproxy_leader", Help: "1 while this node is the leader."})
	m.registry.MustRegister(m.leader, collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	return m
}

// setLeading says whether this node leads.
func (m *metrics) setLeading(leads bool) { m.leader.Set(gaugeOf(leads)) }

// gaugeOf is a truth value as a metric has it.
func gaugeOf(isTrue bool) float64 {
	if isTrue {
		return 1
	}
	return 0
}

// register adds what is read from the agent's parts at each request for the metrics.
func (m *metrics) register(mirror *mirror.Mirror, store *inventory.WriteMonitor, h HAProxy, conditions func() []inventory.Condition) {
	gauge := func(name, help string, value func() float64) {
		m.registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, value))
	}
	counter := func(name, help string, value func() float64) {
		m.registry.MustRegister(prometheus.NewCounterFunc(prometheus.CounterOpts{Name: name, Help: help}, value))
	}
	gauge("doproxy_store_in_step", "1 while this node's copy of the inventory is in sync with the store.", func() float64 {
		return gaugeOf(mirror.State().Err == nil)
	})
	gauge("doproxy_store_writable", "1 while the store is writable.", func() float64 {
		_, err := store.Failure()
		return gaugeOf(err == nil)
	})
	gauge("doproxy_haproxy_running", "1 while HAProxy is running and responsive.", func() float64 {
		return gaugeOf(h.Status().State == haproxy.Running)
	})
	gauge("doproxy_haproxy_refused", "1 while HAProxy is serving but has not applied the latest change.", func() float64 {
		s := h.Status()
		return gaugeOf(s.State == haproxy.Running && s.Error != "")
	})
	gauge("doproxy_applied_revision", "Inventory revision applied to HAProxy.", func() float64 { return float64(h.Status().Applied) })
	counter("doproxy_haproxy_reloads_total", "HAProxy reloads triggered by this agent.", func() float64 { return float64(h.Status().Reloads) })
	gauge("doproxy_haproxy_replaced_workers", "Old HAProxy workers that still have connections after a reload.",
		func() float64 { return float64(h.Status().Replaced) })
	counter("doproxy_haproxy_cut_connections_total", "Connections closed because reloads left too many old HAProxy workers.",
		func() float64 { return float64(h.Status().CutConnections) })
	counter("doproxy_haproxy_repairs_total", "Repairs of drift that this agent did not cause.",
		func() float64 { return float64(h.Status().Repairs) })
	m.registry.MustRegister(&fleetCollector{mirror}, limitCollector{mirror}, conditionCollector(conditions))
}

var phases = []inventory.Phase{
	inventory.Requested, inventory.Booting, inventory.Serving, inventory.Draining, inventory.Deleting,
}

// fleetCollector collects figures of pools and droplets as this node knows them.
type fleetCollector struct{ mirror *mirror.Mirror }

var (
	dropletsDesc = prometheus.NewDesc("doproxy_droplets", "Droplets by pool and phase.", []string{"pool", "phase"}, nil)
	desiredDesc  = prometheus.NewDesc("doproxy_pool_desired", "Desired number of droplets.", []string{"pool"}, nil)
	healthyDesc  = prometheus.NewDesc("doproxy_pool_healthy", "Serving droplets that are not down on a majority of nodes.", []string{"pool"},
		nil)
	costDesc = prometheus.NewDesc("doproxy_pool_cost_hourly_dollars", "Hourly cost of a pool's droplets.", []string{"pool"}, nil)

	maxSeverityDesc = prometheus.NewDesc("doproxy_pool_max_severity", "1 for each pool whose max_severity caps its problems.",
		[]string{"pool", "severity"}, nil)
)

// Describe implements prometheus.Collector.
func (c *fleetCollector) Describe(out chan<- *prometheus.Desc) {
	for _, desc := range []*prometheus.Desc{dropletsDesc, desiredDesc, healthyDesc, costDesc, maxSeverityDesc} {
		out <- desc
	}
}

// Collect implements prometheus.Collector.
func (c *fleetCollector) Collect(out chan<- prometheus.Metric) {
	state := c.mirror.State()
	type cell struct {
		pool  string
		phase inventory.Phase
	}
	counts, costs := map[cell]int{}, map[string]inventory.MicroDollars{}
	for d := range state.WithUpstreams().Droplets.Values() {
		if !d.IsKept() {
			counts[cell{d.Pool, d.Phase}]++
		}
		costs[d.Pool] += d.PriceHourly
	}
	for p := range state.Pools.Values() {
		gauge := func(desc *prometheus.Desc, value float64) {
			out <- prometheus.MustNewConstMetric(desc, prometheus.GaugeValue, value, p.Name)
		}
		desired := p.Desired
		if p.Members != nil { // so that the same alerts apply
			desired = max(1, counts[cell{p.Name, inventory.Serving}]+counts[cell{p.Name, inventory.Booting}])
		}
		gauge(desiredDesc, float64(desired))
		gauge(healthyDesc, float64(counts[cell{p.Name, inventory.Serving}]-int(server.CountUnhealthy(state, p.Name))))
		if condition.ParseSeverity(p.MaxSeverity) == condition.Warning {
			out <- prometheus.MustNewConstMetric(maxSeverityDesc, prometheus.GaugeValue, 1, p.Name, p.MaxSeverity)
		}
		costs[p.Name] += 0
		for _, phase := range phases {
			counts[cell{p.Name, phase}] += 0
		}
	}
	for pool, cost := range costs {
		out <- prometheus.MustNewConstMetric(costDesc, prometheus.GaugeValue, cost.Dollars(), pool)
	}
	for c, n := range counts {
		out <- prometheus.MustNewConstMetric(dropletsDesc, prometheus.GaugeValue, float64(n), c.pool, string(c.phase))
	}
}
