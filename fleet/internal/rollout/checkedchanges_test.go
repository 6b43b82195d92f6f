package rollout

import (
	"errors"
	"testing"
	"time"

	"github.com/doproxy/doproxy/internal/model/probing"
	"github.com/doproxy/doproxy/internal/model/verdict"
	"github.com/doproxy/doproxy/inventory"
)

var checkStart = time.Unix(1_800_000_000, 0)

// runOnce runs a check until its first run ends. Each probe takes some time, and gets the failure that respond returns.
func runOnce(c *check, took time.Duration, respond func(*inventory.State) error) (probes int, lasted time.Duration) {
	var scheduler probing.Scheduler
	now := checkStart
	for c.update(now); c.runs == 0; c.update(now) {
		need, _ := c.need()
		due, next := scheduler.Start(need, now)
		for _, probe := range due {
			next = now.Add(took)
			scheduler.End(probe, probing.Result{Sent: now, Ended: next, IsKnown: true, Failure: respond(probe.State)})
			probes++
		}
		now = next
	}
	return probes, now.Sub(checkStart)
}

func newTarget() probing.Target {
	return probing.Target{State: &inventory.State{}, Droplets: []*inventory.Droplet{{}}}
}

func TestChangedPortIsComparedWithThePreviousOne(t *testing.T) {
	s := &inventory.State{}
	s.Pools.Set("web", &inventory.Pool{PoolSpec: inventory.PoolSpec{Name: "web", Backend: inventory.Backend{Port: 81}}})
	s.Droplets.Set("web-0", &inventory.Droplet{Name: "web-0", Pool: "web", Phase: inventory.Serving})
	s = s.With(s.Pools, s.Droplets)
	s.StagedBackends.Set("web", &inventory.StagedBackend{Pool: "web", Former: inventory.Backend{Port: 80}, Applied: checkStart})
	want := errors.New("status 500")

	var e Evidence
	e.UpdateChecks(s, checkStart)
	for _, c := range e.checks {
		runOnce(c, time.Millisecond, func(s *inventory.State) error { return map[uint16]error{81: want}[s.Pools.Get("web").Backend.Port] })
	}
	if _, got := e.checkResult(backendChange, "web"); !errors.Is(got, want) {
		t.Errorf("got the failure %v, want %v", got, want)
	}
}

func TestOnlyNewAndBreakingClientErrorsFailAChange(t *testing.T) {
	type status = verdict.ClientError
	serverError := errors.New("status 500")
	for name, tc := range map[string]struct {
		kind                changeKind
		without, with, want error
	}{
		"a wrong Host header":      {backendChange, nil, status(400), status(400)},
		"another virtual host":     {backendChange, nil, status(404), status(404)},
		"no home page":             {backendChange, status(404), status(404), nil},
		"a login is required now":  {backendChange, nil, status(401), nil},
		"an error in place of 404": {backendChange, status(404), serverError, serverError},
		"a repair":                 {backendChange, serverError, status(404), nil},
		"another application":      {routeMove, nil, status(404), nil},
	} {
		c := &check{with: newTarget(), without: newTarget(), isSameApplication: tc.kind == backendChange}
		runOnce(c, time.Millisecond, func(s *inventory.State) error {
			return map[*inventory.State]error{c.with.State: tc.with, c.without.State: tc.without}[s]
		})
		if !errors.Is(c.failure, tc.want) {
			t.Errorf("%s: got the failure %v, want %v", name, c.failure, tc.want)
		}
	}
}

func TestURLThatHangsOnBothSidesIsProbedOnce(t *testing.T) {
	c := &check{with: newTarget(), without: newTarget()}
	if got, _ := runOnce(c, 30*time.Second, func(*inventory.State) error { return errors.New("no response") }); got != 2 {
		t.Errorf("got %d probes, want one of each side", got)
	}
}

func TestStartingApplicationFailsNoCheckUntilItShouldBeReady(t *testing.T) {
	const patience = 30 * time.Second
	c := &check{with: newTarget(), without: newTarget(), readyBy: checkStart.Add(patience)}
	badGateway := errors.New("status 502")
	probes, lasted := runOnce(c, time.Millisecond, func(s *inventory.State) error { return map[*inventory.State]error{c.with.State: badGateway}[s] })

	if !errors.Is(c.failure, badGateway) {
		t.Errorf("got the failure %v, want %v", c.failure, badGateway)
	}
	if lasted < patience {
		t.Errorf("the check failed after %s, want at least %s", lasted, patience)
	}
	if probes > probing.Budget {
		t.Errorf("got %d probes, want at most %d", probes, probing.Budget)
	}
}

func TestOccasionalFailuresWithoutTheChangeDoNotExcuseIt(t *testing.T) {
	c := &check{with: newTarget(), without: newTarget(), readyBy: checkStart.Add(30 * time.Second)}
	serverError := errors.New("status 500")
	sentWithout := 0
	runOnce(c, time.Millisecond, func(s *inventory.State) error {
		if s == c.with.State {
			return serverError
		}
		sentWithout++
		return map[int]error{0: serverError}[sentWithout%4]
	})
	if !errors.Is(c.failure, serverError) {
		t.Errorf("got the failure %v, want %v", c.failure, serverError)
	}
}
