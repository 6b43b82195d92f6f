package shift

import (
	"maps"
	"slices"

	"github.com/doproxy/doproxy/internal/model/probing"
	"github.com/doproxy/doproxy/inventory"
)

// othersIn returns the pools that have one of some weights, without a shift's candidate.
func othersIn(weights inventory.SplitWeights, s *inventory.Shift) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(weights)), func(pool string) bool { return pool == s.Candidate })
}

// withChecksOf returns a state in which some pools declare the checks of a source, or none if that has none.
func withChecksOf(st *inventory.State, source string, pools []string) *inventory.State {
	next := *st
	from := st.Pools.Get(source)
	for _, name := range pools {
		if p := st.Pools.Get(name); p != nil && from != nil {
			probed := *p
			probed.Rollout = from.Rollout
			next.Pools.Set(name, &probed)
		}
	}
	return &next
}

// isEnforced reports whether the candidate's check of a path counts although it failed before the shift. It does unless the previous
// pools have the same check and the same image.
func isEnforced(st *inventory.State, s *inventory.Shift, path string) bool {
	target := st.Pools.Get(s.Candidate)
	isDeclared := func(c inventory.RolloutCheck) bool {
		return c.Path == path && slices.Contains(target.RolloutChecks(), c)
	}
	return slices.ContainsFunc(othersIn(s.Previous, s), func(name string) bool {
		p := st.Pools.Get(name)
		return p == nil || imageOf(p) != imageOf(target) || !slices.ContainsFunc(p.RolloutChecks(), isDeclared)
	})
}

func imageOf(p *inventory.Pool) string {
	if c := p.Template.Container; c != nil {
		return c.Image
	}
	return p.Template.Image
}

func healthyServers(st *inventory.State, pools ...string) probing.Target {
	healthy := probing.Target{State: st}
	for _, pool := range pools {
		for _, d := range st.PoolServers(pool) {
			if d.Phase == inventory.Serving && st.CountDown(d) == 0 {
				healthy.Droplets = append(healthy.Droplets, d)
			}
		}
	}
	return healthy
}
