package driver

import (
	"slices"
	"testing"

	"github.com/doproxy/doproxy/haproxy/internal/config"
)

// TestMovingServersFollowChanges: what is remembered of backends that did not change is still right when others do.
func TestMovingServersFollowChanges(t *testing.T) {
	backend := func(name string, weight uint16) config.Backend {
		return config.Backend{Name: name, Servers: []config.Server{{Name: "a", Weight: config.ServingWeight}, {Name: "b", Weight: weight}}}
	}
	api, web := backend("api", 0), backend("web", 0)
	s := newServers()
	for i, step := range []struct {
		backends []config.Backend
		want     []string
	}{
		{[]config.Backend{api, backend("web", config.ServingWeight)}, []string{"api/b"}},
		{[]config.Backend{api, web}, []string{"api/b", "web/b"}},
		{[]config.Backend{backend("api", config.ServingWeight), web}, []string{"web/b"}},
		{[]config.Backend{api}, []string{"api/b"}},
		{[]config.Backend{{Name: "api"}}, nil},
	} {
		if s.findUnusual(&config.Config{Backends: step.backends}); !slices.Equal(s.moving, step.want) {
			t.Errorf("step %d: %v boot or drain, want %v", i, s.moving, step.want)
		}
	}
}
