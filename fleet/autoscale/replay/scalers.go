package replay

import (
	"math"
	"time"

	"github.com/doproxy/doproxy/fleet/autoscale"
	"github.com/doproxy/doproxy/inventory"
)

// policyScaler runs a policy as the leader does.
type policyScaler struct {
	model   Model
	pool    inventory.Pool
	history autoscale.History
}

// NewPolicy returns a scaler that runs a policy. Of the measures of the load, it has those of Load.
func NewPolicy(p inventory.Autoscaling, m Model) Scaler {
	return &policyScaler{model: m, pool: inventory.Pool{PoolSpec: inventory.PoolSpec{Min: m.Min, Max: m.Max, Autoscaling: &p}}}
}

func (s *policyScaler) Next(p Pool) int {
	s.pool.Desired = p.Size
	var loads []inventory.ScalingLoad
	add := func(metric string, value, capacity float64) {
		if capacity > 0 {
			loads = append(loads, inventory.ScalingLoad{Metric: metric, Value: value, Capacity: capacity, Load: value / capacity})
		}
	}
	add(autoscale.MetricRequests, p.Load.Requests, s.pool.Autoscaling.RequestsPerSecond)
	add(autoscale.MetricConcurrency, p.Load.Concurrency, s.pool.Autoscaling.Concurrency)
	var d inventory.ScalingDecision
	d, s.history = autoscale.Decide(autoscale.Input{
		Now: s.model.Start.Add(time.Duration(p.Step) * autoscale.Interval), Pool: &s.pool, Serving: p.Serving, Boot: s.model.Boot, Loads: loads,
		HasRequests: p.Load.Requests > 0 || p.Load.Concurrency > 0,
	}, s.history)
	s.pool.UnboundedSize = autoscale.UnboundedSize(&s.pool, &d)
	if s.pool.Autoscaling.Mode == inventory.AutoscalingOutOnly {
		return max(p.Size, d.Desired)
	}
	return d.Desired
}

// othersTarget is the share of its capacity that a droplet uses at the size which the models of other
// autoscalers recommend.
const othersTarget = 0.6

// window is the load of the last steps.
type window struct {
	loads []float64
	size  int
}

func (w *window) add(load float64) {
	w.loads = append(w.loads, load)
	if len(w.loads) > w.size {
		w.loads = w.loads[1:]
	}
}

func (w *window) mean() float64 {
	var sum float64
	for _, l := range w.loads {
		sum += l
	}
	return sum / float64(len(w.loads))
}

// hpa is a model of Kubernetes' horizontal pod autoscaler (autoscaling/v2) on requests a second: a mean
// of 60 s, an evaluation every 15 s, and the documented defaults: tolerance 10 %, scaling out by the
// larger of 100 % and 4 pods per 15 s, scaling in to the highest recommendation of 300 s.
type hpa struct {
	perDroplet      float64
	load            window
	recommendations []int
}

func newHPA(m Model) Scaler {
	return &hpa{perDroplet: m.Capacity * othersTarget, load: window{size: 12}}
}

func (h *hpa) Next(p Pool) int {
	h.load.add(p.Load.Requests)
	if p.Step%3 != 0 {
		return p.Size
	}
	need, wanted := h.load.mean()/h.perDroplet, p.Size
	if math.Abs(1-need/float64(p.Size)) > 0.1 {
		wanted = int(math.Ceil(need))
	}
	h.recommendations = append(h.recommendations, wanted)
	if len(h.recommendations) > 20 {
		h.recommendations = h.recommendations[1:]
	}
	if wanted > p.Size {
		return min(wanted, max(2*p.Size, p.Size+4))
	}
	for _, r := range h.recommendations {
		wanted = max(wanted, r)
	}
	return min(wanted, p.Size)
}

// knative is a model of Knative's pod autoscaler on requests a second: a stable window of 60 s, a panic
// window of 6 s, here one step, and the documented defaults for panic and rates.
type knative struct {
	perDroplet float64
	load       window
	panicUntil int // step
	panicSize  int
}

func newKnative(m Model) Scaler {
	return &knative{perDroplet: m.Capacity * othersTarget, load: window{size: 12}}
}

func (k *knative) Next(p Pool) int {
	k.load.add(p.Load.Requests)
	ready := float64(p.Serving)
	desired := func(load float64) int {
		return int(min(1000*ready, max(math.Floor(ready/2), math.Ceil(load/k.perDroplet))))
	}
	stable, short := desired(k.load.mean()), desired(p.Load.Requests)
	if float64(short) >= 2*ready {
		if p.Step >= k.panicUntil {
			k.panicSize = 0
		}
		k.panicUntil = p.Step + 12
	}
	if p.Step >= k.panicUntil {
		return stable
	}
	k.panicSize = max(k.panicSize, stable, short, p.Size)
	return k.panicSize
}

// digitalOcean is a model of a DigitalOcean autoscale pool: mean use of the droplets' capacity over a
// minute, which cannot exceed 100 %, and one cooldown for both directions.
type digitalOcean struct {
	capacity float64
	cooldown int // steps
	load     window
	changed  int // step
}

func newDigitalOcean(m Model, cooldown time.Duration) Scaler {
	steps := int(cooldown / autoscale.Interval)
	return &digitalOcean{capacity: m.Capacity, cooldown: steps, changed: -steps, load: window{size: 12}}
}

func (d *digitalOcean) Next(p Pool) int {
	d.load.add(p.Load.Requests)
	if p.Step-d.changed < d.cooldown || p.Serving == 0 {
		return p.Size
	}
	use := min(1, d.load.mean()/(float64(p.Serving)*d.capacity))
	wanted := int(math.Ceil(float64(p.Serving) * use / othersTarget))
	if wanted != p.Size {
		d.changed = p.Step
	}
	return wanted
}

// fixed is a pool that nobody scales.
type fixed int

func (f fixed) Next(Pool) int { return int(f) }

// oracle knows the load to come: as few droplets as serve all of it, requested one boot ahead.
type oracle struct {
	capacity float64
	load     []Load
	ahead    int // steps
}

func (o *oracle) Next(p Pool) int {
	from := min(p.Step, len(o.load)-1)
	var highest float64
	for _, l := range o.load[from:min(p.Step+o.ahead+1, len(o.load))] {
		highest = max(highest, l.Requests)
	}
	return int(math.Ceil(highest / o.capacity))
}

// Compare runs a policy and, beside it, what others would have done with the same load: Kubernetes'
// and Knative's autoscalers and DigitalOcean's autoscale pools (models of their documented algorithms),
// a pool of fixed size that serves the highest load, and an oracle that knows the load to come.
func (m Model) Compare(p inventory.Autoscaling, load []Load, record func(Step)) []Result {
	var highest float64
	for _, l := range load {
		highest = max(highest, l.Requests)
	}
	policy := m.Run("policy", NewPolicy(p, m), load, record)
	m.Min = max(1, m.Min) // the others cannot scale to zero and back
	return []Result{
		policy,
		m.Run("hpa", newHPA(m), load, nil),
		m.Run("knative", newKnative(m), load, nil),
		m.Run("digitalocean-5m", newDigitalOcean(m, 5*time.Minute), load, nil),
		m.Run("digitalocean-10m", newDigitalOcean(m, 10*time.Minute), load, nil),
		m.Run("fixed", fixed(math.Ceil(highest/m.Capacity)), load, nil),
		m.Run("oracle", &oracle{m.Capacity, load, int(math.Ceil(float64(m.Boot)/float64(autoscale.Interval))) + 1}, load, nil),
	}
}
