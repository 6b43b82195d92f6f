package rollout

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/doproxy/doproxy/internal/model/verdict"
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

func TestOnlyNewAndBreakingClientErrorsFailAChange(t *testing.T) {
	type status = verdict.ClientError
	serverError := errors.New("status 500")
	for name, tc := range map[string]struct {
		kind          changeKind
		without, with error
		want          verdict.Verdict
	}{
		"a wrong Host header":      {backendChange, nil, status(400), verdict.Bad},
		"another virtual host":     {backendChange, nil, status(404), verdict.Bad},
		"no home page":             {backendChange, status(404), status(404), verdict.Good},
		"a login is required now":  {backendChange, nil, status(401), verdict.Good},
		"an error in place of 404": {backendChange, status(404), serverError, verdict.Bad},
		"a repair":                 {backendChange, serverError, status(404), verdict.Unknown},
		"another application":      {routeMove, nil, status(404), verdict.Good},
	} {
		synctest.Test(t, func(t *testing.T) {
			with := &inventory.State{}
			without := &inventory.State{}
			droplets := []*inventory.Droplet{{}}
			c := Check{with: side{with, droplets}, without: side{without, droplets}, isSameApplication: tc.kind == backendChange}
			got := c.Run(t.Context(), func(_ context.Context, s *inventory.State, _ *inventory.Droplet) (bool, error) {
				return true, map[*inventory.State]error{with: tc.with, without: tc.without}[s]
			})
			if got.verdict != tc.want {
				t.Errorf("%s: got the verdict %v, want %v", name, got.verdict, tc.want)
			}
		})
	}
}

func TestURLThatHangsOnBothSidesIsProbedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		both := side{&inventory.State{}, []*inventory.Droplet{{}}}
		c := Check{with: both, without: both}
		probes := 0
		c.Run(t.Context(), func(context.Context, *inventory.State, *inventory.Droplet) (bool, error) {
			probes++
			time.Sleep(30 * time.Second)
			return true, errors.New("no response")
		})
		if probes != 2 {
			t.Errorf("got %d probes, want one of each side", probes)
		}
	})
}
