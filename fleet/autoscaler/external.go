package autoscaler

import (
	"context"
	"fmt"
	"time"

	"github.com/doproxy/doproxy/cloud"
	"github.com/doproxy/doproxy/control"
	"github.com/doproxy/doproxy/fleet/autoscale"
	"github.com/doproxy/doproxy/internal/model/release"
	"github.com/doproxy/doproxy/inventory"
)

const (
	// queryInterval is the time from one query of a Prometheus server to the next, and
	// dropletInterval that for DigitalOcean's metrics, which are new once a minute.
	queryInterval   = 15 * time.Second
	dropletInterval = time.Minute
	// sampledDroplets is how many droplets one reading asks for: each takes a call or two of the
	// account's, so that those of a large pool take turns.
	sampledDroplets = 5
	// missedReadings is how many readings may fail until the last value does not count any more.
	missedReadings = 3
)

// Querier returns the result of a query of a Prometheus server, which is one number.
type Querier interface {
	Query(ctx context.Context, url, query string) (float64, error)
}

// reading is what is known of one further measure of a pool's load. Its load is in droplets' worth.
type reading struct {
	metric  inventory.ScalingMetric
	started time.Time // of the last call
	isBusy  bool
	turn    int // the droplet that is asked next

	known       time.Time // when value came; zero is never
	value, load float64
	unmeasured  int   // see coverage
	err         error // of the last call
}

func (r *reading) interval() time.Duration {
	if r.metric.Type == inventory.MetricPrometheus {
		return queryInterval
	}
	return dropletInterval
}

// scalingLoad returns the measure as a decision has it.
func (r *reading) scalingLoad(now time.Time) inventory.ScalingLoad {
	l := inventory.ScalingLoad{Metric: r.metric.Type, Value: r.value, Capacity: r.metric.Target, Load: min(r.load, maxLoad)}
	switch {
	case r.err != nil:
		l.Error = r.err.Error()
	case r.known.IsZero():
		l.Error = "not read yet"
	case now.Sub(r.known) > missedReadings*r.interval():
		l.Error = "the last value is from " + r.known.UTC().Format(time.TimeOnly)
	}
	return l
}

// external are the further measures of one pool, in the order of its policy.
type external []*reading

// loads returns the measures as a decision has them, and the number of droplets whose load they may lack. Metrics of droplets are
// zero, not missing, in an empty pool.
func (e external) loads(record *inventory.Pool, now time.Time) (all []inventory.ScalingLoad, unmeasured int) {
	for _, r := range e {
		if record.Desired == 0 && autoscale.IsDropletMetric(r.metric.Type) {
			all = append(all, inventory.ScalingLoad{Metric: r.metric.Type, Capacity: r.metric.Target})
			continue
		}
		all = append(all, r.scalingLoad(now))
		unmeasured = max(unmeasured, r.unmeasured)
	}
	return all, unmeasured
}

// failedMetric returns the first further measure that is not known now; nil if all are.
func (m *measurement) failedMetric() *inventory.ScalingLoad {
	for i := range m.external {
		if m.external[i].Error != "" {
			return &m.external[i]
		}
	}
	return nil
}

// follow keeps the readings of the measures that stay, and returns the calls that are due.
func (e *external) follow(c *controller, v control.View, record *inventory.Pool) (calls []control.Call) {
	next := make(external, len(record.Autoscaling.Metrics))
	for i, metric := range record.Autoscaling.Metrics {
		for _, r := range *e {
			if r.metric == metric {
				next[i] = r
			}
		}
		if next[i] == nil {
			next[i] = &reading{metric: metric, load: recordedLoad(v.State.Autoscalers.Get(record.Name), metric, v.Now)}
		}
	}
	*e = next
	for _, r := range next {
		if r.isBusy || v.Now.Sub(r.started) < r.interval() || !r.hasBudget(v.Budget) {
			continue
		}
		q := r.question(v, record)
		calls = append(calls, control.NewCallFor("read metric", q, r.start, c.read, r.end, "pool", record.Name, "metric", r.metric.Type))
	}
	return calls
}

// hasBudget says whether the account's request limit leaves calls for the reading.
func (r *reading) hasBudget(budget *cloud.Allowances) bool {
	return r.metric.Type == inventory.MetricPrometheus || budget == nil || budget[cloud.Poll].N > 2*sampledDroplets
}

// question is one reading: the droplets that are asked, of all that serve.
type question struct {
	metric   inventory.ScalingMetric
	droplets []servingDroplet
	coverage coverage
}

// servingDroplet takes one, or its capacity in a pool with variants.
type servingDroplet struct {
	id       int64
	capacity int
	served   time.Duration // since it began to serve, or was restored
}

// question returns the next one: each warm droplet has its turn.
func (r *reading) question(v control.View, record *inventory.Pool) question {
	if r.metric.Type == inventory.MetricPrometheus {
		return question{metric: r.metric}
	}

	isRollingOut := release.IsInProgress(v.State.Rollouts.Get(record.Name))
	warm, covered := coverageOf(r.metric.Type, servingDroplets(v.State, record, v.Now), record.Desired, isRollingOut)
	q := question{metric: r.metric, coverage: covered}
	for i := range min(sampledDroplets, len(warm)) {
		q.droplets = append(q.droplets, warm[(r.turn+i)%len(warm)])
	}
	return q
}

func (r *reading) start(_ question, now time.Time) {
	r.started, r.isBusy = now, true
	r.turn += sampledDroplets
}

// end takes in the mean value of what takes one or, for a query, that of the whole pool.
func (r *reading) end(q question, a control.Answer[float64]) {
	r.isBusy, r.err = false, a.Err
	if a.Err != nil {
		return
	}
	r.known = a.Ended
	if q.metric.Type == inventory.MetricPrometheus {
		r.value = a.Value
		r.load = r.value / r.metric.Target
		return
	}

	if len(q.droplets) > 0 {
		r.value = a.Value
	}
	r.load = q.coverage.load(r.value/r.metric.Target, r.load)
	r.unmeasured = q.coverage.unmeasured
}

// read sends a question. It returns the mean value of the droplets that have one, or the query's result.
//
// A large droplet counts by its capacity: percentages weigh by it, and a load average is shared by it. The plain mean of a small
// droplet at 90 % and one of eight times its capacity at 10 % would say that half of the pool is used.
func (c *controller) read(ctx context.Context, q question) (float64, error) {
	if q.metric.Type == inventory.MetricPrometheus {
		return c.Prometheus.Query(ctx, q.metric.URL, q.metric.Query)
	}
	if len(q.droplets) == 0 { // none is warm yet, which is no fault of the metric
		return 0, nil
	}
	var sum float64
	n := 0
	err := cloud.ErrNoMetric
	for _, d := range q.droplets {
		value, errOne := c.Droplets.DropletMetric(ctx, d.id, q.metric.Type)
		if errOne != nil {
			err = fmt.Errorf("droplet %d: %w", d.id, errOne)
			continue
		}
		value = d.withoutStartUp(q.metric.Type, value)
		if q.metric.Type != inventory.MetricLoad {
			value *= float64(d.capacity)
		}
		sum += value
		n += d.capacity
	}
	if n == 0 {
		return 0, err
	}
	return sum / float64(n), nil
}

// servingDroplets returns the droplets that can be asked. Those in a region that is out of reach take no part of the load.
func servingDroplets(s *inventory.State, pool *inventory.Pool, now time.Time) (all []servingDroplet) {
	for _, d := range s.PoolDroplets(pool.Name) {
		if d.Phase != inventory.Serving || d.ID == 0 {
			continue
		}
		if o := pool.Outage(d.Region); o != nil && o.BackSince.IsZero() {
			continue
		}
		all = append(all, servingDroplet{d.ID, capacityOf(pool, d), now.Sub(d.Since)})
	}
	return all
}
