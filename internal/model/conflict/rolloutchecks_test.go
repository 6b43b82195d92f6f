package conflict

import (
	"strings"
	"testing"

	"github.com/doproxy/doproxy/inventory"
)

func TestCheckOfPathThatThePoolNeverGets(t *testing.T) {
	type backend = inventory.Backend
	const unrouted = "matches none of the pool's routes"
	hosts := []string{"a.test"}
	for name, test := range map[string]struct {
		backend, other backend
		want           string
	}{
		"any path":          {},
		"one of its routes": {backend: backend{Paths: []string{"/app", "/api"}}},
		"behind a password": {backend: backend{Access: []inventory.AccessRule{{BasicAuth: map[string]string{"ann": "hash"}}}}},
		"in maintenance":    {backend: backend{Maintenance: &inventory.Maintenance{Enabled: true}}},
		"an unused target":  {backend: backend{TargetOnly: true}},
		"a split's target":  {backend: backend{TargetOnly: true}, other: backend{Hosts: hosts, Split: []inventory.SplitTarget{{Pool: "web"}}}},
		"no route":          {backend: backend{Paths: []string{"/app"}}, want: unrouted},
		"another pool's":    {backend: backend{Hosts: hosts}, other: backend{Hosts: hosts, Paths: []string{"/api"}}, want: unrouted},
		"a fixed response": {
			backend: backend{Rules: []inventory.Rule{{Path: "/api", Respond: &inventory.FixedResponse{}}}}, want: "because of backend.rules[0]",
		},
	} {
		checks := []inventory.RolloutCheck{{Path: "/api/orders?limit=1"}}
		pools := map[string]*inventory.Pool{
			"web": {PoolSpec: inventory.PoolSpec{Name: "web", Backend: test.backend, Rollout: &inventory.RolloutPolicy{Checks: &checks}}},
		}
		if len(test.other.Hosts) > 0 {
			pools["other"] = &inventory.Pool{PoolSpec: inventory.PoolSpec{Name: "other", Backend: test.other}}
		}

		got := ""
		for _, c := range Find(&inventory.State{Pools: inventory.MapOf(pools)}) {
			if c.Field == "rollout.checks[0].path" {
				got = c.Text()
			}
		}
		if !strings.Contains(got, test.want) || (got == "") != (test.want == "") {
			t.Errorf("%s: got the warning %q, want %q", name, got, test.want)
		}
	}
}
