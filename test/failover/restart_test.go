package failover

import (
	"testing"
	"time"

	"github.com/doproxy/doproxy/test/agenttest"
)

// grace is how long a requested restart moves nothing.
const grace = 30 * time.Second

// runRestarts runs a test on the models of both stores, with a holder that leads and with one that does not.
func runRestarts(t *testing.T, test func(s *site, holder *agenttest.Node)) {
	t.Parallel()
	for name, scene := range map[string]struct{ isLaunched, leads bool }{
		"etcd/holder": {false, false}, "etcd/both": {false, true}, "raft/holder": {true, false}, "raft/both": {true, true},
	} {
		t.Run(name, func(t *testing.T) {
			runSite(t, agenttest.Options{Supervisor: "systemd", Launched: scene.isLaunched}, func(s *site) {
				holder := s.Leader()
				if !scene.leads {
					holder = s.others(holder)[0]
				}
				s.moveTo(holder)
				test(s, holder)
			})
		})
	}
}

// requestRestart returns a second after the request, which the leader completes without the command.
func (s *site) requestRestart(n *agenttest.Node) {
	s.t.Helper()
	before := s.State().Members.Get(n.Name).Restart
	_, message, _ := s.others(n)[0].Try("node", "restart", n.Name, "--yes", "--timeout", "1s")
	if got := s.State().Members.Get(n.Name).Restart; got.Equal(before) {
		s.t.Fatalf("got no request for a restart of %s, want one: %s", n.Name, message)
	}
}

// timeToMove returns the simulated time until the reserved IP has left a node.
func (s *site) timeToMove(from *agenttest.Node) time.Duration {
	began := time.Now()
	for s.Holder() == from && time.Since(began) < 2*grace {
		time.Sleep(10 * time.Millisecond)
	}
	return time.Since(began)
}

//test:tier full (slow)
func TestRequestedRestartMovesNothing(t *testing.T) {
	runRestarts(t, func(s *site, holder *agenttest.Node) {
		for _, delays := range []agenttest.StartDelays{
			{HAProxy: 1500 * time.Millisecond},                  // longer than ingress.fail_after
			{HAProxy: 25 * time.Second},                         // longer than ingress.stale_after
			{Agent: 20 * time.Second, HAProxy: 5 * time.Second}, // the lease expires
		} {
			holder.SetStartDelays(delays)
			s.wantCalm(func() {
				s.Doproxy("node", "restart", holder.Name, "--yes")
				time.Sleep(2 * grace)
			})
		}
		if got := s.State().Assignments.Get(s.ReservedIP).Moves; len(got) > 0 {
			s.t.Errorf("got the moves %v in the hold-down, want none", got)
		}
		s.wantPages()
	})
}

// TestRestartNeedsOnePeer: the leader need not be the one that connects.
func TestRestartNeedsOnePeer(t *testing.T) {
	runSite(t, agenttest.Options{Supervisor: "systemd"}, func(s *site) {
		holder := s.others(s.Leader())[0]
		s.moveTo(holder)
		s.Leader().CutDirection(holder, true)
		holder.SetStartDelays(agenttest.StartDelays{Agent: 20 * time.Second})
		s.wantCalm(func() { s.Doproxy("node", "restart", holder.Name, "--yes") })
	})
}

//test:tier full (slow)
func TestDeathDuringRestart(t *testing.T) {
	for name, death := range map[string]struct {
		begin  func(*agenttest.Node)
		delays agenttest.StartDelays
		// limit is the time at any other moment: node_ttl or ingress.fail_after, and a little for the move.
		limit time.Duration
	}{
		"machine":               {(*agenttest.Node).PowerOff, agenttest.StartDelays{Agent: time.Hour}, 2200 * time.Millisecond},
		"HAProxy without agent": {stopHAProxy, agenttest.StartDelays{Agent: time.Hour}, 500 * time.Millisecond},
		"HAProxy with agent":    {stopHAProxy, agenttest.StartDelays{HAProxy: time.Hour}, 500 * time.Millisecond},
	} {
		t.Run(name, func(t *testing.T) {
			runRestarts(t, func(s *site, holder *agenttest.Node) {
				holder.SetStartDelays(death.delays)
				s.requestRestart(holder)
				time.Sleep(5 * time.Second)
				s.wantHolder(holder)

				death.begin(holder)
				if got := s.timeToMove(holder); got > death.limit {
					s.t.Errorf("the address moved after %s, want at most %s", got, death.limit)
				}
				time.Sleep(time.Second)
				s.wantPublished(s.others(holder)...)
			})
		})
	}
}

func stopHAProxy(n *agenttest.Node) { n.HAProxy.SetRunning(false) }

// TestRestartThatNeverEnds: another leader does not begin the time again.
//
//test:tier full (slow)
func TestRestartThatNeverEnds(t *testing.T) {
	runRestarts(t, func(s *site, holder *agenttest.Node) {
		holder.SetStartDelays(agenttest.StartDelays{Agent: time.Hour})
		s.requestRestart(holder)
		time.Sleep(grace / 2)
		leader := s.Leader()
		leader.Stop()
		leader.Start()

		time.Sleep(grace/2 - 2*time.Second)
		s.wantHolder(holder)
		time.Sleep(3 * time.Second)
		s.wantPublished(s.others(holder)...)
		if got := s.Holder(); got == holder {
			s.t.Errorf("got the holder %s, want another", got.Name)
		}
	})
}

// TestUnrequestedRestartIsAFailure: a request excuses no later absence.
//
//test:tier full (slow)
func TestUnrequestedRestartIsAFailure(t *testing.T) {
	runRestarts(t, func(s *site, holder *agenttest.Node) {
		s.Doproxy("node", "restart", holder.Name, "--yes")
		time.Sleep(grace + time.Second)

		holder.Crash()
		if got, want := s.timeToMove(holder), 4*time.Second; got > want {
			s.t.Errorf("the address moved after %s, want at most %s", got, want)
		}
	})
}
