package rollout

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/doproxy/doproxy/inventory"
)

func TestChangedPortIsComparedWithThePreviousOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &inventory.State{}
		s.Pools.Set("web", &inventory.Pool{PoolSpec: inventory.PoolSpec{Name: "web", Backend: inventory.Backend{Port: 81}}})
		s.Droplets.Set("web-0", &inventory.Droplet{Name: "web-0", Pool: "web", Phase: inventory.Serving})
		s = s.With(s.Pools, s.Droplets)
		s.StagedBackends.Set("web", &inventory.StagedBackend{Pool: "web", Former: inventory.Backend{Port: 80}, Applied: time.Now()})
		want := errors.New("status 500")
		probe := func(_ context.Context, s *inventory.State, _ *inventory.Droplet) (bool, error) {
			if s.Pools.Get("web").Backend.Port == 81 {
				return true, want
			}
			return true, nil
		}

		var e Evidence
		e.UpdateChecks(s)
		for c := range e.Checks() {
			c.End(c.Run(t.Context(), probe), time.Now())
		}
		if _, got := e.checkResult(backendChange, "web"); !errors.Is(got, want) {
			t.Errorf("got the failure %v, want %v", got, want)
		}
	})
}
