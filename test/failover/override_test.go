package failover

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/test/agenttest"
)

// runDivided gives a test a site whose holder alone reaches the pool "api", which has clients.
func runDivided(t *testing.T, options agenttest.Options, test func(s *site, holder *agenttest.Node)) {
	runSite(t, options, func(s *site) {
		s.apply(poolFile("api", ""))
		holder := s.Holder()
		defer s.StartClients("api").Stop()
		s.leaveOnly(holder, "api")
		time.Sleep(lasting)
		test(s, holder)
	})
}

var poolAndOverride = []string{"pool api", "--force"}

// wantWarned runs a command that must succeed, and say that the pool "api" will fail.
func (s *site) wantWarned(args ...string) {
	s.t.Helper()
	_, warnings, exit := s.Try(args...)
	if want := "pool api"; exit != 0 || !strings.Contains(strings.Join(strings.Fields(warnings), " "), want) {
		s.t.Errorf("%s: got the exit code %d and %q, want 0 and a warning about %s", args, exit, warnings, want)
	}
}

func TestForcedDrain(t *testing.T) {
	runDivided(t, agenttest.Options{}, func(s *site, holder *agenttest.Node) {
		s.wantRejected(poolAndOverride, "node", "drain", holder.Name, "--no-wait")
		s.wantWarned("node", "drain", holder.Name, "--force")
		time.Sleep(2 * lasting)
		if got := s.receivedPages(); slices.Contains(got, "resolved node.cut_off") {
			s.t.Errorf("got the pages %q, want node.cut_off to stay open", got)
		}
		s.wantServed("web")
		s.wantPublished(s.others(holder)...)
	})
}

func TestForcedRollingRestart(t *testing.T) {
	runDivided(t, agenttest.Options{Supervisor: "systemd"}, func(s *site, holder *agenttest.Node) {
		s.wantRejected(poolAndOverride, "node", "restart", holder.Name, "--drain", "--yes")
		s.Doproxy("node", "restart", holder.Name, "--drain", "--yes", "--force")
	})
}

//test:tier full (slow)
func TestForcedFailover(t *testing.T) {
	runDivided(t, agenttest.Options{}, func(s *site, holder *agenttest.Node) {
		address, chosen := s.ReservedIP.String(), s.others(holder, s.Leader())[0]
		s.wantRejected(poolAndOverride, "failover", address)
		s.wantRejected(poolAndOverride, "failover", address, "--to", chosen.Name)

		for range 2 {
			s.wantWarned("failover", address, "--to", chosen.Name, "--force")
			leader := s.Leader()
			leader.Stop()
			leader.Start()
			time.Sleep(10 * time.Second)
			s.wantPublished(holder)
			time.Sleep(lasting)
			s.wantHolder(chosen)
		}
		if got, want := s.Doproxy("status"), "to end the override, run `doproxy failover "+address; !strings.Contains(got, want) {
			s.t.Errorf("got the status %s, want it to contain %q", got, want)
		}

		chosen.CutPublic(true) // the override does not prevent a failover
		time.Sleep(target)
		s.wantHolder(holder)
		s.wantRejected([]string{"cut off from the internet"}, "failover", address, "--to", chosen.Name, "--force")
	})
}

// TestOverrideEndsWithItsCause: a later fault is judged as if there had been none.
//
//test:tier full (slow)
func TestOverrideEndsWithItsCause(t *testing.T) {
	runDivided(t, agenttest.Options{}, func(s *site, holder *agenttest.Node) {
		chosen := s.others(holder)[0]
		s.Doproxy("failover", s.ReservedIP.String(), "--to", chosen.Name, "--force")
		for _, isCut := range []bool{false, true} {
			s.cutPool(chosen, "api", isCut)
			time.Sleep(lasting)
		}
		s.wantHolder(holder)
	})
}

// TestReplacementKeepsOnlyServingNode: an automatic drain has no override.
func TestReplacementKeepsOnlyServingNode(t *testing.T) {
	onJoin := func(n *agenttest.Node) { n.HAProxy.Cut("api-0", true) }
	runDivided(t, agenttest.Options{Launched: true, OnJoin: onJoin}, func(s *site, holder *agenttest.Node) {
		s.apply("load_balancers: {count: 3}\n")
		s.Doproxy("node", "replace", holder.Name, "--yes", "--no-wait")
		time.Sleep(5 * time.Minute)
		s.wantHolder(holder)
		if got, want := s.Doproxy("status"), "no other node is eligible for the traffic of "+holder.Name; !strings.Contains(got, want) {
			s.t.Errorf("got the status %s, want it to contain %q", got, want)
		}
	})
}
