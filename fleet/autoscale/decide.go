package autoscale

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/doproxy/doproxy/fleet/placement"
	"github.com/doproxy/doproxy/inventory"
)

// Input is what a decision is made from, beside what the ones before it kept. Decide changes none of it.
type Input struct {
	Now time.Time
	// Led is when the present leader's term began; zero is before all samples.
	Led time.Time
	// Pool has the policy, the bounds, the overrides and, as Desired, the present size.
	Pool *inventory.Pool
	// Serving are the droplets that serve.
	Serving int
	// Composition is what droplets take of the load in a pool with variants; nil if each takes the same.
	Composition *placement.Composition
	// Loads are the measures of the load since the decision before. One with an Error has the last
	// value that is known; without a Load none is.
	Loads []inventory.ScalingLoad
	// HasRequests says that a request arrived or was in progress since the previous decision, whatever the policy measures.
	HasRequests bool
	// Unmeasured is the number of droplets, such as new ones, whose load may be missing from Loads. A scale-in keeps that many more.
	Unmeasured int
	// ResponseTime is the mean over all nodes; zero is not known.
	ResponseTime time.Duration
	// Boot is how long a droplet takes from its request until it serves.
	Boot time.Duration
	// Blocked is why nothing may be removed now; empty if something may be.
	Blocked string
	// Most is the largest size that the operator's limits allow, and MostBy the limit; empty is no limit.
	Most   int
	MostBy string
	// AreWorkersFailing means that most workers fail their health command, so that more of them would not lower the load.
	AreWorkersFailing bool
}

// The reasons of a ScalingDecision: what its Wanted follows from.
const (
	// ReasonSteady says that the size fits the load.
	ReasonSteady = "steady"
	// ReasonLoad says that the load needs more droplets.
	ReasonLoad = "load"
	// ReasonTrend says that the load rises, and needs more droplets by the time that they serve.
	ReasonTrend = "trend"
	// ReasonStep says that a step adds droplets at the present utilization.
	ReasonStep = "step"
	// ReasonSeason says that this time of the day and week has needed more droplets before.
	ReasonSeason = "season"
	// ReasonLowLoad says that the load has needed fewer droplets for the stabilization window.
	ReasonLowLoad = "low_load"
	// ReasonStabilizing says that the load needs fewer droplets, and has not done so for long enough.
	ReasonStabilizing = "stabilizing"
	// ReasonIdle says that the pool had no request for its idle timeout.
	ReasonIdle = "idle"
	// ReasonOnDemand says that a request starts an empty pool, although no metric needs a droplet.
	ReasonOnDemand = "on_demand"
	// ReasonNoLoad says that the load is not known, so that nothing is removed.
	ReasonNoLoad = "no_load"
	// ReasonNoMeasure says that the policy has no measure of the load: without schedules and overrides, the size stays.
	ReasonNoMeasure = "no_measure"
)

// The values of ScalingDecision.LimitedBy. Those of the operator's limits are in Input.MostBy.
const (
	LimitHealthCommand   = "health_command"
	LimitOverride        = "override"
	LimitSchedule        = "schedule"
	LimitScaleInPercent  = "scale_in_percent"
	LimitScaleOutPercent = "scale_out_percent"
	LimitMin             = "min"
	LimitMax             = "max"
)

// The values of ScalingLoad.Metric beside the types of inventory.ScalingMetric.
// The load of the last four is a size, and that of MetricRise what was expected.
const (
	MetricRequests    = "requests"
	MetricConcurrency = "concurrency"
	MetricRise        = "rise"
	MetricStep        = "step"
	MetricSeason      = "season"
	MetricSchedule    = "schedule"
	MetricOverride    = "override"
)

// Decide returns the size that a pool should have, and the history for the next decision. The pool has
// a policy.
func Decide(in Input, h History) (inventory.ScalingDecision, History) {
	p := WithDefaults(*in.Pool.Autoscaling)
	d := inventory.ScalingDecision{
		Time: in.Now, Size: in.Pool.Desired, Serving: in.Serving, Boot: inventory.Duration(in.Boot), Loads: in.Loads, Blocked: in.Blocked,
	}
	h = h.withoutFuture(in.Now).withCapacities(in.Loads).after(in.Now, time.Duration(p.StabilizationWindow))
	h = h.withActivity(in).withSize(in.Now, d.Size)
	h.Responses = h.Responses.observe(in, p.TargetUtilization)
	if h.Responses.isSlow() {
		d.Loads = withoutConcurrency(d.Loads)
	}
	if load, isKnown := highestLoad(d.Loads); isKnown {
		h = h.evaluate(p, in, load, &d)
	} else {
		d.Wanted, d.Reason = h.sizeWithoutLoad(p, in)
	}
	// A pool that only follows schedules is not started, because nothing would stop it again.
	needsDroplet := in.HasRequests && FollowsLoad(in.Pool)
	if d.Wanted == 0 && needsDroplet {
		d.Wanted, d.Reason = 1, ReasonOnDemand
	}
	if len(h.Needs) > 0 {
		d.Peak, d.PeakAt = h.Needs[0].Droplets, h.Needs[0].At
	}
	h.bound(p, in, &d)
	describeComposition(in, &d)
	return d, h
}

// highestLoad is the one that counts.
func highestLoad(loads []inventory.ScalingLoad) (load float64, isKnown bool) {
	for _, l := range loads {
		if l.Error == "" || l.Load > 0 {
			load, isKnown = max(load, l.Load), true
		}
	}
	return load, isKnown && !math.IsNaN(load)
}

// bound sets what the bounds leave of the size that the load asks for. A later one has precedence.
func (h *History) bound(p inventory.Autoscaling, in Input, d *inventory.ScalingDecision) {
	d.Desired = d.Wanted
	limit := func(least, most int, by string) {
		if n := max(min(d.Desired, most), least); n != d.Desired {
			d.Desired, d.LimitedBy = n, by
		}
	}
	if in.AreWorkersFailing {
		limit(0, d.Size, LimitHealthCommand)
	}
	least, most := scheduleBounds(p.Schedules, in.Now, d)
	limit(least, most, LimitSchedule)
	least, most = overrideBounds(in.Pool.Overrides, in.Now, d) // what people ask for now has precedence
	limit(least, most, LimitOverride)
	if d.Desired < d.Size && d.Blocked != "" {
		d.Desired = d.Size
	}
	limit(min(d.Size, h.leastSize(p.ScaleInPercent)), math.MaxInt, LimitScaleInPercent)
	if p.ScaleOutPercent > 0 {
		limit(0, max(d.Size, h.mostSize(p.ScaleOutPercent)), LimitScaleOutPercent)
	}
	limit(in.Pool.Min, math.MaxInt, LimitMin)
	limit(0, in.Pool.Max, LimitMax)
	if in.MostBy != "" {
		limit(0, max(d.Size, in.Most), in.MostBy) // a limit adds nothing, and removes nothing
	}
	if d.Desired == d.Wanted {
		d.LimitedBy = ""
	}
}

// overrideBounds returns the sizes between which the overrides leave a pool. A fixed one has precedence.
func overrideBounds(overrides []inventory.SizeOverride, now time.Time, d *inventory.ScalingDecision) (least, most int) {
	fixed := -1
	for _, o := range overrides {
		if !now.Before(o.Until) {
			continue
		}
		addSize(d, MetricOverride, o.Size)
		if o.IsFixed {
			fixed = max(fixed, o.Size)
		} else {
			least = max(least, o.Size)
		}
	}
	if fixed >= 0 {
		return fixed, fixed
	}
	return least, math.MaxInt
}

// scheduleBounds returns the sizes between which the schedules leave a pool. Where they exclude each other
// the higher one counts.
func scheduleBounds(schedules []inventory.ScalingSchedule, now time.Time, d *inventory.ScalingDecision) (least, most int) {
	most = math.MaxInt
	for _, s := range ActiveSchedules(schedules, now) {
		if s.Desired != nil {
			s.Min, s.Max = *s.Desired, *s.Desired
		} else if s.Max == 0 {
			s.Max = math.MaxInt
		}
		addSize(d, MetricSchedule, cmp.Or(s.Min, s.Max))
		least, most = max(least, s.Min), min(most, s.Max)
	}
	return least, most
}

// UnboundedSize returns what a pool is to have on record as such after a decision: while schedules and overrides hold it at
// another size, and until it has gone back from there.
func UnboundedSize(pool *inventory.Pool, d *inventory.ScalingDecision) *int {
	isBound := slices.ContainsFunc(d.Loads, func(l inventory.ScalingLoad) bool {
		return l.Metric == MetricSchedule || l.Metric == MetricOverride
	})
	if !isBound && pool.UnboundedSize == nil || d.Desired == min(max(d.Wanted, pool.Min), pool.Max) {
		return nil
	}
	return &d.Wanted
}

// addSize adds to the loads of a decision a size that something asks for.
func addSize(d *inventory.ScalingDecision, metric string, size int) {
	d.Loads = append(slices.Clip(d.Loads), inventory.ScalingLoad{Metric: metric, Load: float64(size)})
}
