package simulation

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/doproxy/doproxy/internal/config"
	"github.com/doproxy/doproxy/inventory"
)

// targetUtilization is the share of dropletLoad that the drawn policies aim for.
const targetUtilization = 0.8

// startAutoscaling gives every pool an autoscaling policy, and changes policies, loads and overrides.
func startAutoscaling(w *world, random *rand.Rand) hooks {
	first := drawAutoscaling(random)
	return hooks{
		configure: func(_ string, f *config.File) {
			for i := range f.Pools {
				f.Pools[i].Min, f.Pools[i].Autoscaling = 1, first
			}
		},
		events: 5,
		kinds: append([]kind{
			{4, func(w *world) (string, func()) {
				policy := drawAutoscaling(w.random)
				return fmt.Sprintf("apply autoscaling %+v to %s", *policy, w.target.name), func() {
					w.applyPool(w.target.name, func(spec *inventory.PoolSpec) { spec.Autoscaling = policy })
				}
			}},
			{6, func(w *world) (string, func()) {
				n := 1 + w.random.IntN(7)
				args := []string{"scale", fmt.Sprintf("%s=%d", w.target.name, n), "--no-wait", "--for", fmt.Sprint(1+w.random.IntN(3), "m")}
				if w.random.IntN(2) == 0 {
					args = append(args, "--fixed")
				}
				return fmt.Sprint(args), func() { w.request(w.target, func(int) int { return n }, args...) }
			}},
		}, loads...),
		check: func(state *inventory.State) {
			for _, p := range w.pools {
				if stored := state.Pools.Get(p.name); stored != nil && (stored.Desired < stored.Min || stored.Desired > stored.Max) {
					w.failf("pool %s wants %d droplets, outside of %d to %d", p.name, stored.Desired, stored.Min, stored.Max)
				}
			}
		},
	}
}

func drawAutoscaling(random *rand.Rand) *inventory.Autoscaling {
	policy := &inventory.Autoscaling{
		Mode: inventory.AutoscalingOn, RequestsPerSecond: dropletLoad, TargetUtilization: targetUtilization,
		Tolerance:           0.01, // with more, two sizes would fit the final load
		StabilizationWindow: inventory.Duration(time.Duration(20+random.IntN(160)) * time.Second),
	}
	switch random.IntN(6) {
	case 0:
		policy.Mode = inventory.AutoscalingOutOnly
	case 1:
		policy.Steps = []inventory.ScalingStep{{Utilization: 0.9, AddPercent: 30}}
	case 2:
		policy.Schedules = []inventory.ScalingSchedule{{Name: "peak", Cron: "*/5 * * * *", Duration: inventory.Duration(time.Minute), Min: 4}}
	}
	return policy
}

// isSizedByLoad reports whether a steady load alone determines a pool's size. Such a pool must find its final size itself.
func (w *world) isSizedByLoad(p *poolModel) bool {
	stored := w.State().Pools.Get(p.name)
	policy := stored.Autoscaling
	return w.has("autoscaling") && policy != nil && policy.Mode == inventory.AutoscalingOn && len(policy.Schedules) == 0 &&
		len(stored.Template.Variants) == 0 &&
		!slices.ContainsFunc(w.State().PoolDroplets(p.name), func(d *inventory.Droplet) bool { return d.Capacity > 1 })
}

// setLoadFor gives a pool the load that needs a number of droplets.
func (w *world) setLoadFor(p *poolModel, droplets int) {
	w.setLoad(p, (float64(droplets)-0.5)*dropletLoad*targetUtilization)
}
