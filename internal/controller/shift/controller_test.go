package shift

import (
	"testing"

	"github.com/doproxy/doproxy/inventory"
)

func TestSamplesOmitOtherRoutes(t *testing.T) {
	p := &inventory.Pool{Shift: &inventory.Shift{Candidate: "green", Weights: inventory.SplitWeights{"blue": 50, "green": 50}}}
	p.Name, p.Backend.Split = "blue", []inventory.SplitTarget{{Pool: "green"}}
	whole := map[int64]inventory.GenerationSample{1: {Requests: 1000}}
	st := new(inventory.State)
	st.Samples.Set("lb-1", &inventory.Samples{Pools: map[string]inventory.PoolSample{
		"blue":  {Generations: whole, Split: map[string]inventory.GenerationSample{"blue": {Requests: 7}, "green": {Requests: 5}}},
		"green": {Generations: whole},
	}})
	if got := samples(st, p)["lb-1"].Generations; got[0].Requests != 7 || got[candidate].Requests != 5 {
		t.Errorf("got %v, want 7 requests in the baseline and 5 of the candidate", got)
	}
}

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
