package release

import (
	"testing"

	"github.com/doproxy/doproxy/inventory"
)

// A pool wants 8 droplets, and allows a quarter of them to be unavailable.
func TestMinAvailableAtLimit(t *testing.T) {
	for name, test := range map[string]struct {
		isAtLimit            bool
		peak, existing, want int
	}{
		"it can still grow":                  {false, 5, 5, 6},
		"it has reached 5":                   {true, 5, 5, 3},
		"others have taken the freed places": {true, 5, 3, 3},
		"it has only one droplet":            {true, 1, 1, 1},
		"an older version began the rollout": {true, 0, 5, 6},
	} {
		o := Observation{
			State: inventory.NewState(), Pool: &inventory.Pool{Desired: 8}, IsAtLimit: test.isAtLimit,
			Rollout: &inventory.Rollout{Generation: 2, Phase: inventory.RolloutProgressing, PeakSize: test.peak},
		}
		for range test.existing {
			o.Droplets = append(o.Droplets, Droplet{Droplet: &inventory.Droplet{ID: 1, Phase: inventory.Serving}})
		}
		if got := TargetOf(o).MinAvailable(8, new(inventory.Percent(25))); got != test.want {
			t.Errorf("%s: got %d droplets that must stay available, want %d", name, got, test.want)
		}
	}
}
