package conflict

import (
	"slices"
	"testing"

	"github.com/doproxy/doproxy/inventory"
)

func TestOnlyDropletNeedsSurge(t *testing.T) {
	for name, test := range map[string]struct {
		desired, min, surge int
		isWorker, scales    bool
		want                bool
	}{
		"one droplet":       {desired: 1, want: true},
		"two droplets":      {desired: 2},
		"a surge":           {desired: 1, surge: 1},
		"a worker":          {desired: 1, isWorker: true},
		"autoscaled to one": {desired: 3, min: 1, scales: true, want: true},
		"autoscaled to two": {desired: 3, min: 2, scales: true},
	} {
		p := &inventory.Pool{Desired: test.desired, PoolSpec: inventory.PoolSpec{
			Name: "web", Min: test.min, Max: 5, Worker: test.isWorker,
			Rollout: &inventory.RolloutPolicy{MaxSurge: &inventory.Amount{N: test.surge}, MaxUnavailable: &inventory.Amount{N: 1}},
		}}
		if test.scales {
			p.Autoscaling = &inventory.Autoscaling{Mode: inventory.AutoscalingOn}
		}

		found := Find(&inventory.State{Pools: inventory.MapOf(map[string]*inventory.Pool{"web": p})})

		if got := slices.ContainsFunc(found, func(c Conflict) bool { return c.Field == "rollout.max_surge" }); got != test.want {
			t.Errorf("%s: got a warning: %t, want %t", name, got, test.want)
		}
	}
}
