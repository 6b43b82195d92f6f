package rollout

import (
	"context"
	"errors"
	"maps"
	"net/netip"
	"testing"
	"time"

	"github.com/doproxy/doproxy/internal/model/judge"
	"github.com/doproxy/doproxy/internal/model/probing"
	"github.com/doproxy/doproxy/internal/model/trial"
	"github.com/doproxy/doproxy/internal/model/verdict"
	"github.com/doproxy/doproxy/inventory"
)

var checkStart = time.Unix(1_800_000_000, 0)

// respond returns the failure of a probe under a state.
type respond func(*inventory.State) error

// prober sends the probes of checks in simulated time. Each takes some time.
type prober struct {
	took    time.Duration
	respond respond

	scheduler probing.Scheduler
	elapsed   time.Duration
	sent      int
}

func (p *prober) now() time.Time { return checkStart.Add(p.elapsed) }

// runUntil sends probes until isOver returns true, which may update the evidence, or for ten minutes.
func (p *prober) runUntil(e *Evidence, isOver func() bool) {
	send := func(_ context.Context, s *inventory.State, _ *inventory.Droplet) (bool, error) {
		return true, p.respond(s)
	}
	for end := p.elapsed + 10*time.Minute; p.elapsed < end && !isOver(); p.elapsed += 100 * time.Millisecond {
		for _, need := range e.CheckNeeds(p.now()) {
			began := p.now()
			due, _ := p.scheduler.Start(need, began)
			for _, probe := range due {
				isKnown, failure := send(context.Background(), probe.State, probe.Droplet)
				p.scheduler.End(probe, probing.Result{Sent: began, Ended: began.Add(p.took), IsKnown: isKnown, Failure: failure})
				p.sent++
			}
			if len(due) > 0 {
				p.elapsed += p.took
			}
		}
	}
}

// runMove probes a move until it has passed or is blocked.
func (p *prober) runMove(m *move) {
	p.runUntil(&Evidence{moves: map[moveKey]*move{{}: m}}, func() bool {
		m.update(p.now())
		return m.hasPassed() || m.isBlocked()
	})
}

func newMove() *move {
	target := func(name, address string) probing.Target {
		return probing.Target{State: &inventory.State{}, Droplets: []*inventory.Droplet{{Name: name, PrivateIPv4: netip.MustParseAddr(address)}}}
	}
	m := &move{Trial: trial.Open(nil, trial.RouteMove, "", checkStart), taker: &inventory.Pool{}}
	m.New, m.Old = target("new", "10.0.0.1"), target("old", "10.0.0.2")
	m.AcceptsClientErrors = true
	return m
}

// sides returns a respond with one outcome for each side of a move.
func sides(m *move, with, without error) respond {
	return func(s *inventory.State) error {
		return map[*inventory.State]error{m.New.State: with, m.Old.State: without}[s]
	}
}

// judgeChange returns the result of a backend change on one node without clients. with and without are the outcomes of its probes.
func judgeChange(former, next inventory.Backend, with, without error) judge.Result {
	s := &inventory.State{}
	s.Pools.Set("web", &inventory.Pool{PoolSpec: inventory.PoolSpec{Name: "web", Backend: next}})
	s.Droplets.Set("web-0", &inventory.Droplet{Name: "web-0", Pool: "web", Phase: inventory.Serving})
	s = s.With(s.Pools, s.Droplets)
	s.Nodes.Set("lb-1", &inventory.Node{Name: "lb-1"})
	staged := &inventory.StagedBackend{Pool: "web", Former: former, Node: "lb-1", Applied: checkStart}
	s.StagedBackends.Set("web", staged)

	p := prober{took: time.Millisecond, respond: func(s *inventory.State) error {
		if b := s.Pools.Get("web").Backend; b.Port == next.Port && maps.Equal(b.RequestHeaders, next.RequestHeaders) {
			return with
		}
		return without
	}}
	var e Evidence
	var result judge.Result
	p.runUntil(&e, func() bool {
		e.Observe(s, p.now())
		e.UpdateChecks(s, p.now())
		test := e.backends["web"]
		result = test.result(p.now())
		return result.Verdict != judge.Pending
	})
	return result
}

var errServer = errors.New("status 500")

func TestChangedPortIsComparedWithThePreviousOne(t *testing.T) {
	if got := judgeChange(inventory.Backend{Port: 80}, inventory.Backend{Port: 81}, errServer, nil); got.Verdict != judge.Bad {
		t.Errorf("got %+v, want a bad change", got)
	}
}

func TestOnlyNewClientErrorsFailAChange(t *testing.T) {
	type status = verdict.ClientError
	host := inventory.Backend{RequestHeaders: map[string]string{"Host": "app.test"}}
	for name, tc := range map[string]struct {
		next          inventory.Backend
		without, with error
		want          judge.Verdict
	}{
		"a wrong Host header":      {host, nil, status(400), judge.Bad},
		"another virtual host":     {host, nil, status(404), judge.Bad},
		"no home page":             {host, status(404), status(404), judge.Verified},
		"a login is required now":  {host, nil, status(401), judge.Bad},
		"probes are rate limited":  {host, nil, status(429), judge.Verified},
		"an error in place of 404": {host, status(404), errServer, judge.Bad},
		"a repair":                 {host, errServer, status(404), judge.Verified},
		"an error on both sides":   {host, errServer, errServer, judge.Unverified},
		"another application":      {inventory.Backend{Port: 81}, nil, status(404), judge.Bad},
	} {
		if got := judgeChange(inventory.Backend{}, tc.next, tc.with, tc.without); got.Verdict != tc.want {
			t.Errorf("%s: got %+v, want the verdict %v", name, got, tc.want)
		}
	}
}

func TestWorkingMoveTakesOneProbe(t *testing.T) {
	for _, response := range []error{nil, verdict.ClientError(404)} {
		m := newMove()
		p := prober{took: time.Millisecond, respond: sides(m, response, nil)}
		p.runMove(m)
		if !m.hasPassed() || p.sent != 1 {
			t.Errorf("%v: got %+v after %d probes, want a move after one", response, m.result, p.sent)
		}
	}
}

func TestURLThatHangsOnBothSidesDelaysAMoveByTwoTimeouts(t *testing.T) {
	const timeout = 30 * time.Second
	m := newMove()
	p := prober{took: timeout, respond: func(*inventory.State) error { return errors.New("no response") }}
	p.runMove(m)
	if want := 2*timeout + time.Second; !m.hasPassed() || p.elapsed > want {
		t.Errorf("got %+v after %s, want a move within %s", m.result, p.elapsed, want)
	}
}

func TestPoolThatHangsBlocksAMoveWhateverItsTimeout(t *testing.T) {
	for _, timeout := range []time.Duration{time.Second, 5 * time.Second, verdict.MaxProbeSilence} {
		m := newMove()
		p := prober{took: timeout, respond: sides(m, errors.New("no response"), nil)}
		if p.runMove(m); !m.isBlocked() {
			t.Errorf("%s: got %+v, want a block", timeout, m.result)
		}
	}
}

func TestStartingApplicationFailsNoCheckUntilItShouldBeReady(t *testing.T) {
	const patience = 30 * time.Second
	m := newMove()
	m.ReadyBy = checkStart.Add(patience)
	p := prober{took: time.Millisecond, respond: sides(m, errors.New("status 502"), nil)}
	p.runMove(m)

	if !m.isBlocked() {
		t.Errorf("got %+v, want a block", m.result)
	}
	if p.elapsed < patience {
		t.Errorf("the check failed after %s, want at least %s", p.elapsed, patience)
	}
	if p.sent > probing.Budget {
		t.Errorf("got %d probes, want at most %d", p.sent, probing.Budget)
	}
}

func TestOccasionalFailuresWithoutTheChangeDoNotExcuseIt(t *testing.T) {
	for phase := range 4 {
		m := newMove()
		m.ReadyBy = checkStart.Add(30 * time.Second)
		sentWithout := 0
		p := prober{took: time.Millisecond, respond: func(s *inventory.State) error {
			if s == m.New.State {
				return errServer
			}
			sentWithout++
			return map[int]error{phase: errServer}[sentWithout%4]
		}}
		if p.runMove(m); !m.isBlocked() {
			t.Errorf("phase %d: got %+v, want a block", phase, m.result)
		}
	}
}

func TestBlockedMoveOutlastsAnOutageAndPassesAfterARepair(t *testing.T) {
	m := newMove()
	p := prober{took: time.Millisecond, respond: sides(m, errServer, nil)}
	p.runMove(m)
	runUntilPassed := func() {
		p.runUntil(&Evidence{moves: map[moveKey]*move{{}: m}}, func() bool {
			m.update(p.now())
			return m.hasPassed()
		})
	}

	p.respond = sides(m, errServer, errServer)
	if runUntilPassed(); !m.isBlocked() {
		t.Errorf("got %+v in the outage, want a block", m.result)
	}
	p.respond = sides(m, nil, errServer)
	if runUntilPassed(); m.result.Verdict != judge.Verified {
		t.Errorf("got %+v after the repair, want a verified move", m.result)
	}
}

func TestEachMovingHostIsProbed(t *testing.T) {
	s := &inventory.State{}
	taker := &inventory.Pool{PoolSpec: inventory.PoolSpec{Name: "b", Backend: inventory.Backend{Hosts: []string{"good.test", "bad.test"}}}}
	taker.PendingRoutes = []inventory.PendingRoute{{Host: "good.test", From: "a"}, {Host: "bad.test", From: "a"}}
	s.Pools.Set("a", &inventory.Pool{PoolSpec: inventory.PoolSpec{Name: "a"}})
	s.Pools.Set("b", taker)
	for _, pool := range []string{"a", "b"} {
		s.Droplets.Set(pool+"-0", &inventory.Droplet{Name: pool + "-0", Pool: pool, Phase: inventory.Serving})
	}
	s = s.With(s.Pools, s.Droplets)

	p := prober{took: time.Millisecond, respond: func(s *inventory.State) error {
		if b := s.Pools.Get("b"); b != nil && b.Backend.Hosts[0] == "bad.test" {
			return errServer
		}
		return nil
	}}
	var e Evidence
	p.runUntil(&e, func() bool {
		e.UpdateChecks(s, p.now())
		return e.decidingMove("b").hasPassed() || e.decidingMove("b").isBlocked()
	})
	if got := e.decidingMove("b"); !got.isBlocked() {
		t.Errorf("got %+v, want a block", got.result)
	}
}
