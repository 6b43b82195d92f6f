package autoscale

import (
	"math"

	"github.com/doproxy/doproxy/inventory"
)

// StepSize returns the size that the steps ask for when the droplets that serve are used that much, 0 if
// no step is reached. Of several, the one with the highest utilization counts.
//
// As in AWS' step scaling, droplets are added to those that serve: those on the way count, and a load that
// stays high while they boot adds no more. A percentage is rounded up.
func StepSize(steps []inventory.ScalingStep, utilization float64, serving int) int {
	reached := reachedStep(steps, utilization)
	if reached.Utilization == 0 {
		return 0
	}
	return serving + reached.Add + int(math.Ceil(float64(serving*reached.AddPercent)/100))
}

func reachedStep(steps []inventory.ScalingStep, utilization float64) (reached inventory.ScalingStep) {
	for _, s := range steps {
		if utilization >= s.Utilization && s.Utilization > reached.Utilization {
			reached = s
		}
	}
	return reached
}

// stepSize returns the size that the steps ask for under a load. In a pool with variants, a percentage is that of the capacity
// that serves. Surge droplets are left out.
func (in *Input) stepSize(steps []inventory.ScalingStep, load float64) int {
	serving := min(in.servingCapacity(), in.capacityOf(in.Pool.Desired))
	utilization := load / max(1, serving)
	if reached := reachedStep(steps, utilization); in.Composition != nil && reached.AddPercent > 0 {
		return in.sizeFor(serving * (1 + float64(reached.AddPercent)/100))
	}
	return StepSize(steps, utilization, min(in.Serving, in.Pool.Desired))
}
