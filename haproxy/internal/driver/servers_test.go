package haproxy

import (
	"slices"
	"testing"
)

// TestMovingServersFollowChanges: what is remembered of backends that did not change is still right when others do.
func TestMovingServersFollowChanges(t *testing.T) {
	backend := func(name string, weight uint16) Backend {
		return Backend{Name: name, Servers: []Server{{Name: "a", Weight: ServingWeight}, {Name: "b", Weight: weight}}}
	}
	api, web := backend("api", 0), backend("web", 0)
	s := newServers()
	for i, step := range []struct {
		backends []Backend
		want     []string
	}{
		{[]Backend{api, backend("web", ServingWeight)}, []string{"api/b"}},
		{[]Backend{api, web}, []string{"api/b", "web/b"}},
		{[]Backend{backend("api", ServingWeight), web}, []string{"web/b"}},
		{[]Backend{api}, []string{"api/b"}},
		{[]Backend{{Name: "api"}}, nil},
	} {
		if s.findUnusual(&Config{Backends: step.backends}); !slices.Equal(s.moving, step.want) {
			t.Errorf("step %d: %v boot or drain, want %v", i, s.moving, step.want)
		}
	}
}
