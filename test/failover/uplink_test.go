package failover

import (
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/test/agenttest"
)

// target is the simulated time within which clients are served again after a node has lost a network.
const target = 15 * time.Second

func (s *site) wantLeader(want *agenttest.Node) {
	s.t.Helper()
	if got := s.Leader(); got != want {
		s.t.Errorf("got the leader %s, want %s", got.Name, want.Name)
	}
}

func TestCutOffLeaderLosesItsTraffic(t *testing.T) {
	runSite(t, agenttest.Options{}, func(s *site) {
		leader := s.Leader()
		s.moveTo(leader)
		defer s.StartClients("web").Stop()
		time.Sleep(10 * time.Second)

		leader.CutPublic(true)
		time.Sleep(target)
		s.wantServed("web")
		s.wantPublished(s.others(leader)...)

		time.Sleep(2 * time.Minute)
		successor := s.Holder()
		leader.CutPublic(false)
		time.Sleep(2 * time.Minute)
		s.wantHolder(successor)
		s.wantPublished(s.Nodes...)
		s.wantPages("started node.no_internet", "resolved node.no_internet")
	})
}

// TestCutOffNodeWithPrivateClients: requests from the private network do not show that clients arrive.
func TestCutOffNodeWithPrivateClients(t *testing.T) {
	runSite(t, agenttest.Options{}, func(s *site) {
		holder := s.Holder()
		holder.CutPublic(true)
		holder.HAProxy.SetClientAddress("10.132.0.9")
		for range target / time.Second {
			if _, err := holder.HAProxy.Get(s.Context(), "web", "/"); err != nil {
				s.t.Fatal(err)
			}
			time.Sleep(time.Second)
		}
		s.wantServed("web")
	})
}

func TestCutOffNodeIsNotReplaced(t *testing.T) {
	runSite(t, agenttest.Options{Launched: true}, func(s *site) {
		s.apply("load_balancers: {count: 3}\n")
		cut := s.Holder()
		cut.CutPublic(true)
		time.Sleep(8 * time.Minute)
		s.wantServed("web")
		if got := len(s.ExistingDroplets()); got != 5 || cut.IsExpelled() {
			s.t.Errorf("got %d droplets and %s removed: %t, want the same 5", got, cut.Name, cut.IsExpelled())
		}
	})
}

// TestCutOffNodeStaysOutWithoutWitness: an outage of the API for all does not make a node that is cut off look good again.
func TestCutOffNodeStaysOutWithoutWitness(t *testing.T) {
	runSite(t, agenttest.Options{}, func(s *site) {
		cut := s.others(s.Leader())[0]
		cut.CutPublic(true)
		time.Sleep(target)
		for _, isCut := range []bool{true, false} {
			for _, n := range s.others(cut) {
				n.CutAPI(isCut)
			}
			time.Sleep(2 * time.Minute)
		}
		s.wantPublished(s.others(cut)...)
		s.wantPages("started node.no_internet", "started cloud.unavailable", "resolved cloud.unavailable")
	})
}

//test:tier full (slow)
func TestLeaderWithoutAPIHandsOver(t *testing.T) {
	runSite(t, agenttest.Options{}, func(s *site) {
		leader := s.Leader()
		holder := s.others(leader)[0]
		s.moveTo(holder)

		leader.CutAPI(true)
		holder.PowerOff()
		time.Sleep(target)
		s.wantServed("web")
		s.wantLeader(s.others(leader, holder)[0])
		s.wantPublished(s.others(holder)...)
	})
}

//test:tier full (slow)
func TestLeaderWithoutAPIKeepsItsTraffic(t *testing.T) {
	runSite(t, agenttest.Options{}, func(s *site) {
		leader := s.Leader()
		s.moveTo(leader)
		s.wantCalm(func() {
			leader.CutAPI(true)
			time.Sleep(3 * time.Minute)
			leader.CutAPI(false)
			time.Sleep(time.Minute)
		})
		s.wantPages("started node.no_api", "resolved node.no_api")
	})
}

func TestNoHandingBack(t *testing.T) {
	runSite(t, agenttest.Options{Nodes: 2}, func(s *site) {
		first := s.Leader()
		second := s.others(first)[0]
		first.CutAPI(true)
		time.Sleep(time.Minute)
		s.wantLeader(second)

		first.CutAPI(false)
		second.CutAPI(true)
		time.Sleep(8 * time.Minute)
		s.wantLeader(second)
		time.Sleep(2 * time.Minute)
		s.wantLeader(first)

		second.CutAPI(false)
		time.Sleep(10 * time.Second)
		first.CutPublic(true) // that is the exception
		time.Sleep(target)
		s.wantLeader(second)
	})
}

// TestHandingBackForFailover: the only node that can act has handed over a minute ago.
func TestHandingBackForFailover(t *testing.T) {
	runSite(t, agenttest.Options{}, func(s *site) {
		first := s.Leader()
		for _, isCut := range []bool{true, false} {
			first.CutAPI(isCut)
			time.Sleep(time.Minute)
		}
		second := s.Leader()
		holder := s.others(first, second)[0]
		s.moveTo(holder)

		second.CutAPI(true)
		holder.PowerOff()
		time.Sleep(target)
		s.wantServed("web")
	})
}

// TestFewerSignsMoveNothing: each case has one or two of the three signs.
//
//test:tier full (slow)
func TestFewerSignsMoveNothing(t *testing.T) {
	setFault := func(s *site, f dosim.Fault) {
		if _, err := s.Cloud.SetFault(s.Context(), f); err != nil {
			s.t.Fatal(err)
		}
	}
	closeAll := func(s *site) {
		for _, n := range s.Nodes {
			n.SetFirewalled(true)
		}
	}
	for name, disturb := range map[string]func(*site){
		"one firewall":          func(s *site) { s.Holder().SetFirewalled(true) },
		"all firewalls":         closeAll,
		"the API hangs for all": func(s *site) { setFault(s, dosim.Fault{Kind: dosim.FaultHang}) },
		"all firewalls, and the API hangs for all": func(s *site) {
			closeAll(s)
			setFault(s, dosim.Fault{Kind: dosim.FaultHang})
		},
		"a firewall that admits only clients": func(s *site) {
			s.Holder().SetFirewalled(true)
			s.Holder().CutAPI(true)
		},
	} {
		t.Run(name, func(t *testing.T) {
			runSite(t, agenttest.Options{}, func(s *site) {
				leader := s.Leader()
				s.moveTo(s.others(leader)[0])
				s.wantCalm(func() {
					disturb(s)
					time.Sleep(2 * time.Minute)
				})
				s.wantLeader(leader)
			})
		})
	}
}

func TestClosedAddressIsReported(t *testing.T) {
	runSite(t, agenttest.Options{}, func(s *site) {
		for _, n := range s.Nodes {
			n.SetFirewalled(true)
		}
		time.Sleep(2 * time.Minute)
		s.wantPages() // that is how a site behind a CDN is set up

		for _, n := range s.Nodes[1:] {
			n.SetFirewalled(false)
		}
		time.Sleep(2 * time.Minute)
		s.wantPages("started node.unreachable")
	})
}

// TestCutOffBehindFirewall: peers never connect there, so the other two signs decide.
//
//test:tier full (slow)
func TestCutOffBehindFirewall(t *testing.T) {
	runSite(t, agenttest.Options{}, func(s *site) {
		for _, n := range s.Nodes {
			n.SetFirewalled(true)
		}
		time.Sleep(time.Minute)
		s.Holder().CutPublic(true)
		time.Sleep(target + 10*time.Second)
		s.wantServed("web")
	})
}
