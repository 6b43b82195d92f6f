package autoscaler

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/doproxy/doproxy/fleet/autoscale"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/inventory/schema"
)

// scaledEvent is the event of a pool whose size a decision changes.
func scaledEvent(pool *inventory.Pool, d *inventory.ScalingDecision) inventory.Event {
	message := fmt.Sprintf("%d → %d: %s", d.Size, d.Desired, explain(pool, d))
	if d.Next != nil && d.Next.Variant != "" && d.Desired > d.Size {
		message += fmt.Sprintf("; the next droplet uses variant %s, %s", d.Next.Variant, d.Next.Reason)
	}
	return inventory.Event{
		Type: condition.PoolAutoscaled, Pool: pool.Name, Message: message,
		Parameters: map[string]string{
			"from": strconv.Itoa(d.Size), "to": strconv.Itoa(d.Desired), "wanted": strconv.Itoa(d.Wanted), "reason": d.Reason,
			"limited_by": d.LimitedBy,
		},
	}
}

// explain says for people what the size of a decision follows from.
func explain(pool *inventory.Pool, d *inventory.ScalingDecision) string {
	switch d.LimitedBy {
	case "":
		return explainLoad(pool, d)
	case autoscale.LimitOverride:
		return explainOverrides(pool, d)
	case autoscale.LimitSchedule:
		return "required by a schedule"
	case autoscale.LimitMin:
		return fmt.Sprintf("min is %d", pool.Min)
	}
	if d.Desired > d.Wanted && d.LimitedBy != autoscale.LimitScaleInPercent { // not the load asks for so many
		return fmt.Sprintf("%s, limited by %s", explainSizes(pool, d), d.LimitedBy)
	}
	return fmt.Sprintf("%s; needs %d, limited by %s", explainLoad(pool, d), d.Wanted, d.LimitedBy)
}

// explainSizes says what asks for more droplets than the load.
func explainSizes(pool *inventory.Pool, d *inventory.ScalingDecision) string {
	for _, l := range d.Loads {
		if l.Metric == autoscale.MetricSchedule && l.Load >= float64(d.Desired) {
			return fmt.Sprintf("a schedule requires %.0f", l.Load)
		}
	}
	return explainOverrides(pool, d)
}

func explainLoad(pool *inventory.Pool, d *inventory.ScalingDecision) string {
	policy := policyOf(pool)
	_, units := autoscale.UnitNames(d.Unit)
	switch d.Reason {
	case autoscale.ReasonLowLoad:
		return fmt.Sprintf("no more than %.1f %s were needed for %s", d.Peak, units, schema.Duration(time.Duration(policy.StabilizationWindow)))
	case autoscale.ReasonIdle:
		return "no request for " + schema.Duration(time.Duration(policy.IdleTimeout))
	case autoscale.ReasonOnDemand:
		return "a request starts the pool"
	case autoscale.ReasonStep:
		return fmt.Sprintf("step scaling adds droplets at %.0f %% utilization", 100*d.Load/float64(max(1, servingCapacity(d))))
	case autoscale.ReasonSeason:
		return "predicted from past load at this time of the week"
	case autoscale.ReasonNoMeasure:
		return "unchanged: no schedule or request requires another size"
	case autoscale.ReasonNoLoad:
		return "unchanged: the load is unknown"
	}
	var highest inventory.ScalingLoad
	for _, l := range d.Loads {
		if l.Capacity > 0 && l.Load >= highest.Load {
			highest = l
		}
	}
	text := fmt.Sprintf("%.0f %s ÷ (%v × %v)", d.Load*highest.Capacity, unitOf(highest.Metric), highest.Capacity, policy.TargetUtilization)
	if d.Forecast > 0 {
		text += ", and rising"
	}
	if d.Unit != "" {
		text += fmt.Sprintf(": %.1f %s, and the pool has %d", d.Need, units, d.Capacity)
	}
	return text
}

// servingCapacity returns how much the droplets that serve take, in the unit of the load.
func servingCapacity(d *inventory.ScalingDecision) int {
	if d.Unit == "" {
		return d.Serving
	}
	return d.ServingCapacity
}

// explainOverrides names who asked for the size.
func explainOverrides(pool *inventory.Pool, d *inventory.ScalingDecision) string {
	var all []string
	for _, o := range pool.Overrides {
		if d.Time.Before(o.Until) {
			all = append(all, fmt.Sprintf("%s requires %d until %s", o.Source, o.Size, o.Until.UTC().Format("15:04Z")))
		}
	}
	return strings.Join(all, ", ")
}

func unitOf(metric string) string {
	switch metric {
	case autoscale.MetricRequests:
		return "requests/s"
	case autoscale.MetricConcurrency:
		return "requests in flight"
	}
	return metric
}
