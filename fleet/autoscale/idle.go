package autoscale

import (
	"slices"
	"time"

	"github.com/doproxy/doproxy/inventory"
)

// IsDropletMetric reports whether a metric is read from the droplets. Such a metric is above zero even without any work.
func IsDropletMetric(metric string) bool {
	switch metric {
	case inventory.MetricCPU, inventory.MetricMemory, inventory.MetricLoad:
		return true
	}
	return false
}

// FollowsLoad reports whether metrics or requests affect a pool's size. Otherwise only schedules and overrides do.
func FollowsLoad(pool *inventory.Pool) bool {
	canSleep := pool.Autoscaling.IdleTimeout > 0 && !pool.Worker
	return pool.Autoscaling.HasMeasure() || canSleep
}

// isBusy reports whether the pool has work that restarts its idle timeout.
func (in *Input) isBusy() bool {
	if in.Pool.Worker { // its droplets' metrics may be the only sign of a job in progress
		load, _ := highestLoad(in.Loads)
		return load > 0 || in.Unmeasured > 0
	}
	showsWork := func(l inventory.ScalingLoad) bool { return l.Load > 0 && !IsDropletMetric(l.Metric) }
	return in.HasRequests || slices.ContainsFunc(in.Loads, showsWork)
}

// withActivity restarts the idle timeout if the pool is busy, or may have been since the previous decision.
func (h History) withActivity(in Input) History {
	wasUnobserved := h.Busy.IsZero() || in.Now.Sub(h.Size.At) > maxGap
	if wasUnobserved || in.isBusy() {
		h.Busy = in.Now
	}
	return h
}

// isIdle reports whether the pool has had no work for its idle timeout, and for the stabilization window that every scale-in awaits.
func (h *History) isIdle(p inventory.Autoscaling, now time.Time) bool {
	return p.IdleTimeout > 0 && now.Sub(h.Busy) >= time.Duration(max(p.IdleTimeout, p.StabilizationWindow))
}

// sizeWithoutLoad returns the size of a pool whose load is unknown or not measured, and the reason.
func (h *History) sizeWithoutLoad(p inventory.Autoscaling, in Input) (size int, reason string) {
	if p.HasMeasure() {
		return in.Pool.SizeWithoutBounds(), ReasonNoLoad
	}
	if FollowsLoad(in.Pool) && h.isIdle(p, in.Now) {
		return 0, ReasonIdle
	}
	return in.Pool.SizeWithoutBounds(), ReasonNoMeasure
}
