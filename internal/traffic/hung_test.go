package traffic

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/doproxy/doproxy/inventory"
)

func TestBaselines(t *testing.T) {
	st := new(inventory.State)
	for _, name := range []string{"blue", "green", "deploying", "idle"} {
		p := new(inventory.Pool)
		p.Name = name
		st.Pools.Set(name, p)
	}
	st.Rollouts.Set("deploying", &inventory.Rollout{Phase: inventory.RolloutCanary})
	st.Rollouts.Set("idle", &inventory.Rollout{Phase: inventory.RolloutComplete})
	blue := st.Pools.Get("blue")
	blue.Backend.Split = []inventory.SplitTarget{{Pool: "green"}}
	blue.Shift = &inventory.Shift{
		Candidate: "green", Previous: inventory.SplitWeights{"blue": 100, "green": 0}, Steps: []inventory.SplitWeights{{"green": 100}},
	}

	want := map[string][]string{"blue": {"blue"}, "green": {"blue"}, "deploying": {"deploying"}}
	if diff := cmp.Diff(want, baselines(st)); diff != "" {
		t.Errorf("baselines (-want +got):\n%s", diff)
	}
}
