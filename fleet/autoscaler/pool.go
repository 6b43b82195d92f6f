package autoscaler

import (
	"encoding/json"
	"time"

	"github.com/doproxy/doproxy/control"
	"github.com/doproxy/doproxy/fleet"
	"github.com/doproxy/doproxy/fleet/autoscale"
	"github.com/doproxy/doproxy/fleet/placement"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
)

const (
	// recordInterval is how often a decision that changes nothing is written down.
	recordInterval = time.Minute
	// newsInterval is the least time between two such records if the later one says something else: commands
	// and forecasts show what is on record.
	newsInterval = 10 * time.Second
)

// pool is what this term knows of a pool that follows its load.
type pool struct {
	load     nodeLoads
	external external
	boots    boots
	learner  autoscale.CapacityLearner

	// What the last decision was made from, when, and what came of it. If it cannot be written, it is made
	// again.
	history     autoscale.History
	measured    time.Time
	measurement measurement
	decision    inventory.ScalingDecision
	next        autoscale.History // for the decision after it

	// unwritten says that the last decision is to be on record and was not seen there.
	unwritten bool
	recorded  time.Time // when a decision was last on record

	conditions []inventory.Condition
}

// newPool goes on from what the leader before has left on record; nil is nothing. The first decision is
// made once there are two samples of each node.
func newPool(record *inventory.Autoscaler, now time.Time) *pool {
	p := &pool{load: nodeLoads{nodes: map[string]*nodeLoad{}}, measured: now}
	if record != nil {
		p.boots = boots{seconds: record.Boots, until: record.Updated}
		p.learner.Learnt = record.Learnt
		if err := json.Unmarshal(record.History, &p.next); err != nil {
			p.next = autoscale.History{} // that of a newer version, perhaps
		}
	}
	return p
}

// hasRequest says whether a request came since the last decision.
func (l *nodeLoads) hasRequest() bool {
	for _, n := range l.nodes {
		if n.last.Requests > n.first.Requests {
			return true
		}
	}
	return false
}

// decide decides on the size of the pool if it is time, or the last decision could not be written.
func (p *pool) decide(v control.View, record *inventory.Pool, isHeld bool) bool {
	p.load.observe(v.State, record.Name, v.Now)
	if last := v.State.Autoscalers.Get(record.Name); p.unwritten && last != nil && last.Last.Time.Equal(p.measured) {
		p.unwritten, p.recorded = false, p.measured
	}
	isMeasured := false
	switch {
	case v.Now.Sub(p.measured) > autoscale.Interval-passInterval/2,
		record.Desired == 0 && record.Autoscaling.ChangesSize() && p.load.hasRequest():
		p.history, p.measured = p.next, v.Now
		p.measurement = p.load.measure(v.State, v.Now)
		if record.Worker { // the nodes' samples count requests, and it takes none
			p.measurement = measurement{}
		}
		p.measurement.external, p.measurement.unmeasured = p.external.loads(record, v.Now)
		isMeasured = true
	case !p.unwritten:
		return false
	}
	droplets := v.State.PoolDroplets(record.Name)
	p.boots.observe(droplets)
	composition, isKnown := fleet.Composition(v.Now, v.State, record)
	// At zero, its linked pools would start a release that it has not tested, and it would get its pending routes without a probe.
	awaitsRoutes := len(record.PendingRoutes) > 0 && record.Desired > 0
	staysAwake := release.HoldsLinkedPool(v.State, record) || awaitsRoutes
	in := autoscale.Input{
		Now: p.measured, Led: v.Began, Pool: record, Composition: composition, Loads: p.measurement.loads(record.Autoscaling),
		ResponseTime: p.measurement.responseTime, Boot: p.boots.expected(), Blocked: p.blocked(v, record, isHeld),
		HasRequests: p.measurement.hasRequests() || staysAwake, Unmeasured: p.measurement.unmeasured,
		AreWorkersFailing: release.IsHealthFailureShared(droplets),
	}
	if p.measurement.hung > 0 && record.Autoscaling.Concurrency > 0 { // they may be real load after all
		in.Unmeasured = record.Desired
	}
	if !isKnown {
		in.Loads = withoutCapacity(in.Loads)
	}
	staying := 0
	for _, d := range droplets {
		if record.Outage(d.Region) != nil { // it does not count for the pool's size
			continue
		}
		if d.Phase == inventory.Serving {
			in.Serving++
		}
		if !d.Phase.Leaving() {
			staying++
		}
	}
	if more, limit := headroom(v.State, record, composition); limit != "" {
		in.Most, in.MostBy = staying+more, limit
	}
	p.decision, p.next = autoscale.Decide(in, p.history)
	if isMeasured && isKnown && len(p.measurement.missing) == 0 {
		p.learn(v.State, record, composition, v.Now)
	}
	return true
}

// headroom returns how many more droplets the operator's limits allow, and which limit allows no more; empty is none.
func headroom(s *inventory.State, record *inventory.Pool, composition *placement.Composition) (n int, limit string) {
	n, limit = fleet.Headroom(s, record)
	if composition == nil || limit == "" {
		return n, limit
	}
	n = min(n, record.Max)
	if affordable := composition.Affordable(n); affordable < n {
		return affordable, fleet.LimitCostHourly
	}
	return n, limit
}

// learn takes in what the droplets carry that get requests.
func (p *pool) learn(s *inventory.State, record *inventory.Pool, composition *placement.Composition, now time.Time) {
	serving, isKnown := carriers(s, record)
	if !isKnown {
		return
	}
	m := &p.measurement
	c := autoscale.Carried{
		Serving: serving, Requests: m.requests, Concurrency: m.concurrency, Queued: m.queued, ResponseTime: m.responseTime,
	}
	if composition != nil {
		c.Capacities = composition.Capacities()
	}
	p.learner = p.learner.Observe(now, c)
}

// carriers returns how many droplets get the pool's requests or, in a pool with variants, the capacity of these. It is not known
// while some nodes find a droplet up and others do not, as in a region that can be reached from within alone: then that droplet gets a
// part of its share.
func carriers(s *inventory.State, record *inventory.Pool) (n int, isKnown bool) {
	for _, d := range s.PoolDroplets(record.Name) {
		if d.Phase != inventory.Serving || d.IsEjected() {
			continue
		}
		up := 0
		for node := range s.Nodes.Values() {
			if node.Health(d).Health == inventory.Up {
				up++
			}
		}
		switch up {
		case 0:
		case s.Nodes.Len():
			n += capacityOf(record, d)
		default:
			return 0, false
		}
	}
	return n, true
}

// capacityOf returns how much a droplet counts among the others: one, or its capacity in a pool with variants.
func capacityOf(record *inventory.Pool, d *inventory.Droplet) int {
	if len(record.Template.Variants) == 0 {
		return 1
	}
	return max(1, d.Capacity)
}

func policyOf(record *inventory.Pool) inventory.Autoscaling {
	return autoscale.WithDefaults(*record.Autoscaling)
}
