package autoscale

import (
	"testing"
	"time"

	"github.com/doproxy/doproxy/inventory"
)

// TestPreviousClockWasAhead: a peak that was recorded in the future delays scale-in by one stabilization window only.
func TestPreviousClockWasAhead(t *testing.T) {
	pool := &inventory.Pool{Desired: 8}
	pool.Max, pool.Autoscaling = 10, &inventory.Autoscaling{Mode: inventory.AutoscalingOn, RequestsPerSecond: 100}
	var h History
	run := func(from time.Time, d time.Duration, load float64) int {
		for now := from; now.Sub(from) < d; now = now.Add(Interval) {
			var decision inventory.ScalingDecision
			decision, h = Decide(Input{Now: now, Pool: pool, Loads: []inventory.ScalingLoad{{Metric: MetricRequests, Load: load}}}, h)
			pool.Desired = decision.Desired
		}
		return pool.Desired
	}
	now := time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)
	run(now.Add(time.Hour), 10*time.Minute, 6)
	if size := run(now, 4*time.Minute, 1); size != 8 {
		t.Errorf("%d droplets within the window, want 8", size)
	}
	if size := run(now.Add(4*time.Minute), 6*time.Minute, 1); size != 2 {
		t.Errorf("%d droplets after the window, want 2", size)
	}
}
