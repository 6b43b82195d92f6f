package shift

import (
	"testing"

	"github.com/doproxy/doproxy/inventory"
)

func TestCheckThatFailedBeforeCounts(t *testing.T) {
	pool := func(image string, checks ...inventory.RolloutCheck) *inventory.Pool {
		p := new(inventory.Pool)
		p.Template.Container = &inventory.Container{Image: image}
		p.Rollout = &inventory.RolloutPolicy{Checks: &checks}
		return p
	}
	check := inventory.RolloutCheck{Path: "/api"}
	for name, tc := range map[string]struct {
		previous *inventory.Pool
		want     bool
	}{
		"same check and image": {pool("app:v1", check), false},
		"another image":        {pool("app:v0", check), true},
		"no check":             {pool("app:v1"), true},
		"another status":       {pool("app:v1", inventory.RolloutCheck{Path: "/api", Status: "500"}), true},
	} {
		st := new(inventory.State)
		st.Pools.Set("blue", tc.previous)
		st.Pools.Set("green", pool("app:v1", check))
		s := &inventory.Shift{Candidate: "green", Previous: inventory.SplitWeights{"blue": 100}}
		if got := isEnforced(st, s, check.Path); got != tc.want {
			t.Errorf("%s: got %t, want %t", name, got, tc.want)
		}
	}
}
