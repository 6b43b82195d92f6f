package autoscaler

import (
	"slices"
	"strings"
	"time"

	"github.com/doproxy/doproxy/fleet/autoscale"
	"github.com/doproxy/doproxy/inventory"
)

const (
	// sampleLife is how long a sample counts after it was seen.
	sampleLife = 10 * time.Second
	// faultAfter is how long clients must have been connected without any request, or requests must have failed,
	// for that to be reported.
	faultAfter = time.Minute
	// failingShare is the share of requests that must fail for that to be a fault.
	failingShare = 0.1
	// maxLoad bounds the load by one measure. No record can hold an infinite one.
	maxLoad = 1e6
)

// nodeLoads are what the live nodes count for one pool.
type nodeLoads struct {
	nodes map[string]*nodeLoad
	// quiet is since when clients are connected, and none of their requests comes to any pool; zero is not.
	quiet time.Time
	// failing is since when a good part of the requests fails; zero is not.
	failing time.Time
}

// nodeLoad is what one node counts for one pool.
type nodeLoad struct {
	read inventory.Revision // of the last record
	// seen is when the last sample came, by the leader's clock, or since when the first is awaited.
	seen time.Time
	// first and last are the samples from which the next rate is made.
	first, last inventory.PoolSample
	// busy is the sum of requests in flight and queued of so many samples since the last measurement.
	busy, samples int
	queued        int // the highest number of requests queued in one of them
	hung          hungRequests

	// What the last measurement found. Without new samples it stands.
	requests    float64 // a second
	failed      float64 // of requests: answered with a status of 500 or above
	isKnown     bool    // requests is
	concurrency float64
}

// observe takes in new samples of a pool.
func (l *nodeLoads) observe(s *inventory.State, pool string, now time.Time) {
	for name := range s.Nodes.Keys() {
		n := l.nodes[name]
		if n == nil {
			n = &nodeLoad{seen: now}
			l.nodes[name] = n
		}
		if record := s.Samples.Get(name); record != nil && record.Mod != n.read {
			n.read = record.Mod
			if sample, hasPool := record.Pools[pool]; hasPool {
				n.hung = n.hung.after(s, name, pool, sample)
				n.add(sample, now)
			}
		}
	}
	for name := range l.nodes {
		if s.Nodes.Get(name) == nil {
			delete(l.nodes, name)
		}
	}
}

// add takes in a sample. Totals that are lower than before began anew, which says nothing of the load.
func (n *nodeLoad) add(sample inventory.PoolSample, now time.Time) {
	if sample.Time.Equal(n.last.Time) {
		return
	}
	if sample.Epoch != n.last.Epoch || sample.Requests < n.last.Requests || sample.Time.Before(n.last.Time) {
		n.first = sample
	}
	n.last, n.seen = sample, now
	n.busy += sample.InFlight - n.hung.count + sample.Queued
	n.queued = max(n.queued, sample.Queued)
	n.samples++
}

// measure makes the figures of the time since the last measurement.
func (n *nodeLoad) measure() {
	if passed := n.last.Time.Sub(n.first.Time); passed > 0 {
		n.requests, n.isKnown = float64(n.last.Requests-n.first.Requests)/passed.Seconds(), true
		n.failed = float64(n.last.ServerErrors-n.first.ServerErrors) / passed.Seconds()
		n.first = n.last
	}
	if n.samples > 0 {
		n.concurrency = float64(n.busy) / float64(n.samples)
		n.busy, n.samples, n.queued = 0, 0, 0
	}
}

// measurement is what clients ask of a pool, of all nodes together.
type measurement struct {
	requests, concurrency float64
	queued                int // at a moment
	hung                  int // in flight, and left out of concurrency
	responseTime          time.Duration
	// missing are the nodes whose part is old or not known; among them late those whose agent reports and that
	// take no samples, and silent those whose agent does not, while their HAProxy may serve on.
	missing, late, silent []string
	// isQuiet says that clients are connected, and none of their requests comes to any pool.
	isQuiet bool
	// failing is the share of requests that fail, if it has been high for a while; otherwise zero.
	failing float64
	// external are the further measures that the policy names.
	external []inventory.ScalingLoad
	// unmeasured is the number of droplets whose load may be missing from external.
	unmeasured int
}

// hasRequests reports whether a request arrived or was in progress.
func (m *measurement) hasRequests() bool { return m.requests > 0 || m.concurrency > 0 || m.hung > 0 }

// measure returns the load since the last measurement. The last share of a node whose samples are late
// is kept.
func (l *nodeLoads) measure(s *inventory.State, now time.Time) measurement {
	var m measurement
	var clients int
	var haveOthers bool
	var recent, duration, failed float64
	for name, n := range l.nodes {
		m.queued += n.queued
		m.hung += n.hung.count
		n.measure()
		m.requests += n.requests
		m.concurrency += n.concurrency
		failed += n.failed
		duration += n.requests * time.Duration(n.last.ResponseTime).Seconds()
		clients += n.last.Clients
		haveOthers = haveOthers || n.last.HaveOthers
		recent += n.last.Rate60 + n.concurrency
		isLate := now.Sub(n.seen) > sampleLife
		if isLate {
			m.late = append(m.late, name)
		}
		if isLate || !n.isKnown {
			m.missing = append(m.missing, name)
		}
	}
	for name, member := range s.Members.All() {
		if s.Nodes.Get(name) == nil && member.Drained.IsZero() {
			m.silent = append(m.silent, name)
		}
	}
	if m.missing = append(m.missing, m.silent...); len(l.nodes) == 0 {
		m.missing = append(m.missing, "any node")
	}
	slices.Sort(m.missing)
	slices.Sort(m.late)
	slices.Sort(m.silent)
	if m.requests > 0 {
		m.responseTime = time.Duration(duration / m.requests * float64(time.Second))
	}
	switch {
	case clients == 0 || haveOthers || recent > 0:
		l.quiet = time.Time{}
	case l.quiet.IsZero():
		l.quiet = now
	default:
		m.isQuiet = now.Sub(l.quiet) >= faultAfter
	}
	switch {
	case failed == 0 || failed < failingShare*m.requests:
		l.failing = time.Time{}
	case l.failing.IsZero():
		l.failing = now
	case now.Sub(l.failing) >= faultAfter:
		m.failing = min(1, failed/max(m.requests, failed))
	}
	return m
}

// loads returns the measures that a policy names.
func (m measurement) loads(p *inventory.Autoscaling) []inventory.ScalingLoad {
	problem := ""
	if len(m.missing) > 0 {
		problem = "no new samples from " + strings.Join(m.missing, ", ")
	}
	var all []inventory.ScalingLoad
	add := func(metric string, value, capacity float64) {
		if capacity > 0 {
			all = append(all, inventory.ScalingLoad{
				Metric: metric, Value: value, Capacity: capacity, Load: min(value/capacity, maxLoad), Error: problem,
			})
		}
	}
	add(autoscale.MetricRequests, m.requests, p.RequestsPerSecond)
	add(autoscale.MetricConcurrency, m.concurrency, p.Concurrency)
	return append(all, m.external...)
}

// withoutCapacity returns loads of which nobody can say how many droplets they take: the cloud has not listed its sizes yet.
func withoutCapacity(loads []inventory.ScalingLoad) []inventory.ScalingLoad {
	unknown := slices.Clone(loads)
	for i := range unknown {
		unknown[i].Load, unknown[i].Error = 0, "the vCPU counts of sizes have not been fetched from DigitalOcean yet"
	}
	return unknown
}
