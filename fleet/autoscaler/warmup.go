package autoscaler

import (
	"time"

	"github.com/doproxy/doproxy/fleet/autoscale"
	"github.com/doproxy/doproxy/inventory"
)

const (
	// startUp is how long a droplet's metrics may show its start-up after it began to serve, including the delay of their reports.
	startUp = 150 * time.Second
	// warmUp is how long a droplet serves before it is read. It exceeds startUp, so that a part of the first CPU value is real load.
	warmUp = 3 * time.Minute
	// cpuSpan is the period of which the cloud's CPU value is the mean.
	cpuSpan = 5 * time.Minute
)

// startUpShare returns the share of a warm droplet's value that may still stem from its installation and start-up. It is below 1.
func (d servingDroplet) startUpShare(metric string) float64 {
	if metric != inventory.MetricCPU {
		return 0
	}
	return max(0, 1-float64(d.served-startUp)/float64(cpuSpan))
}

// withoutStartUp returns the least that a warm droplet has used since its start-up, which is assumed to have taken 100% CPU.
// An overloaded droplet is thus noticed long before its start-up has left the mean.
func (d servingDroplet) withoutStartUp(metric string, value float64) float64 {
	share := d.startUpShare(metric)
	return max(0, (value-100*share)/(1-share))
}

// coverage is how much of a pool a reading of a droplet metric stands for.
type coverage struct {
	// capacity is what the mean is multiplied by: that of the warm droplets, without surge.
	capacity float64
	// unmeasured is the number of droplets whose load may be missing from that product, and unmeasuredCapacity is their capacity.
	unmeasured         int
	unmeasuredCapacity float64
}

// coverageOf returns the droplets that can be read, and what they stand for. Droplets beyond the desired size are surge, whether
// they serve for a rollout, a canary or a replacement.
func coverageOf(metric string, serving []servingDroplet, desired int, isRollingOut bool) (warm []servingDroplet, c coverage) {
	// Droplets that are absent for another reason, such as the account's limit, may never come and must not delay a scale-in.
	if isRollingOut || len(serving) == 0 {
		c.unmeasured = max(0, desired-len(serving))
		c.unmeasuredCapacity = float64(c.unmeasured * largestCapacity(serving))
	}

	for _, d := range serving {
		isWarm := d.served >= warmUp
		if isWarm {
			warm = append(warm, d)
			c.capacity += float64(d.capacity)
		}
		if !isWarm || d.startUpShare(metric) > 0 {
			c.unmeasured++
			c.unmeasuredCapacity += float64(d.capacity)
		}
	}

	if surge := len(warm) - desired; surge > 0 {
		surgeCapacity := c.capacity * float64(surge) / float64(len(warm))
		c.capacity -= surgeCapacity
		c.unmeasured += surge
		c.unmeasuredCapacity += surgeCapacity
	}
	return warm, c
}

// largestCapacity returns the capacity of the largest droplet, or 1 if there is none.
func largestCapacity(droplets []servingDroplet) int {
	largest := 1
	for _, d := range droplets {
		largest = max(largest, d.capacity)
	}
	return largest
}

// load returns the pool's load for the mean utilization of its warm droplets. Unmeasured droplets may be idle or fully used, and
// within that range the previous load is kept. Otherwise each deploy would cause a dip, whose end would look like a steep rise.
func (c coverage) load(utilization, previous float64) float64 {
	least := utilization * c.capacity
	return min(max(previous, least), least+c.unmeasuredCapacity)
}

// recordedLoad returns the load by a droplet metric in the last stored decision, or 0 if there is no recent one.
func recordedLoad(record *inventory.Autoscaler, metric inventory.ScalingMetric, now time.Time) float64 {
	if record == nil || now.Sub(record.Last.Time) > missedReadings*dropletInterval {
		return 0
	}
	for _, l := range record.Last.Loads {
		if l.Metric == metric.Type && autoscale.IsDropletMetric(l.Metric) {
			return l.Load * l.Capacity / metric.Target
		}
	}
	return 0
}
