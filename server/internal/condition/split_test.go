package condition

import (
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/inventory"
)

func TestProblemsOfSplit(t *testing.T) {
	now := time.Unix(1_800_000_000, 0)
	for name, test := range map[string]struct {
		weight     int // of green
		hasRoutes  bool
		down, want string
	}{
		"idle target":               {0, false, "green", "pool.degraded green"},
		"target fails over":         {30, false, "green", "pool.degraded green"},
		"owner fails over":          {30, false, "blue", "pool.degraded blue"},
		"owner after a full shift":  {100, false, "blue", "pool.degraded blue"},
		"target after a full shift": {100, false, "green", "pool.down green"},
		"owner before a shift":      {0, false, "blue", "pool.down blue"},
		"target with routes":        {30, true, "green", "pool.down green"},
		"target of no split":        {0, false, "green", "pool.degraded green"},
		"owner with other routes":   {100, false, "blue", "pool.down blue"},
		"both":                      {30, false, "blue green", "pool.down blue, pool.down green"},
	} {
		st := &inventory.State{Settings: &inventory.Settings{}}
		for pool, backend := range map[string]inventory.Backend{
			"blue": {Split: []inventory.SplitTarget{{Pool: "green"}}}, "green": {TargetOnly: !test.hasRoutes},
		} {
			st.Pools.Set(pool, &inventory.Pool{PoolSpec: inventory.PoolSpec{Name: pool, Backend: backend}, Desired: 1})
			d := &inventory.Droplet{Name: pool + "-0", Pool: pool, Phase: inventory.Serving}
			if strings.Contains(test.down, pool) {
				d.UnhealthySince = now
			}
			st.Droplets.Set(d.Name, d)
		}
		st.Pools.Get("blue").Shift = &inventory.Shift{
			Weights: inventory.WeightsOf("blue", []inventory.SplitTarget{{Pool: "green", Weight: test.weight}}),
		}
		switch blue := &st.Pools.Get("blue").Backend; name {
		case "target of no split":
			blue.Split = nil
		case "owner with other routes":
			blue.Routes = []inventory.Route{{Path: "/api", Split: true}, {Path: "/"}}
		}
		var keys []string
		for _, c := range OfHealth(st, now) {
			keys = append(keys, c.Key)
		}
		if got := strings.Join(keys, ", "); got != test.want {
			t.Errorf("%s: got %q, want %q", name, got, test.want)
		}
	}
}
