package failover

import (
	"testing"
	"time"

	"github.com/doproxy/doproxy/test/agenttest"
)

// lasting is longer than any comparison of nodes takes.
const lasting = 45 * time.Second

// leaveOnly cuts all nodes but one off from a pool.
func (s *site) leaveOnly(n *agenttest.Node, pool string) {
	for _, other := range s.others(n) {
		s.cutPool(other, pool, true)
	}
}

func TestIdlePoolThatOneNodeReachesMovesNothing(t *testing.T) {
	runSite(t, agenttest.Options{}, func(s *site) {
		s.apply(poolFile("idle", ""))
		only := s.others(s.Holder())[0]
		s.wantCalm(func() {
			s.leaveOnly(only, "idle")
			time.Sleep(lasting)
		})
		s.Doproxy("node", "drain", only.Name, "--no-wait")
	})
}

func TestIdlePoolThatFlapsMovesNothing(t *testing.T) {
	runSite(t, agenttest.Options{}, func(s *site) {
		s.apply(poolFile("idle", ""))
		s.wantCalm(func() {
			for range 4 {
				holder := s.Holder()
				s.cutPool(holder, "idle", true)
				time.Sleep(lasting)
				s.cutPool(holder, "idle", false)
				time.Sleep(5 * time.Second)
			}
		})
	})
}

// TestUnsteadyPeerGetsNoTraffic: the pool has requests, but no peer reaches it for long.
//
//test:tier full (slow)
func TestUnsteadyPeerGetsNoTraffic(t *testing.T) {
	runSite(t, agenttest.Options{Nodes: 2}, func(s *site) {
		s.apply(poolFile("api", ""))
		holder := s.Holder()
		peer := s.others(holder)[0]
		defer s.StartClients("api").Stop()
		s.wantCalm(func() {
			s.cutPool(holder, "api", true)
			for range 8 {
				s.cutPool(peer, "api", true)
				time.Sleep(7 * time.Second)
				s.cutPool(peer, "api", false)
				time.Sleep(7 * time.Second)
			}
		})
		time.Sleep(lasting)
		s.wantHolder(peer)
	})
}

func TestPoolInMaintenanceMovesNothing(t *testing.T) {
	runSite(t, agenttest.Options{}, func(s *site) {
		s.apply(poolFile("api", ""))
		s.apply(poolFile("api", "maintenance: {enabled: true}"))
		defer s.StartClients("api").Stop()
		s.wantCalm(func() {
			s.cutPool(s.Holder(), "api", true)
			time.Sleep(lasting)
		})
	})
}

// TestStagedFixMovesNothing: for the length of its trial, only the first node has the correction.
func TestStagedFixMovesNothing(t *testing.T) {
	runSite(t, agenttest.Options{}, func(s *site) {
		s.apply(poolFile("api", "health_path: /health"))
		s.apply(poolFile("api", "health_path: /health, health_port: 9"), "--at-once", "--no-wait")
		time.Sleep(15 * time.Second)
		defer s.StartClients("api").Stop()
		s.wantCalm(func() {
			s.apply(poolFile("api", "health_path: /health"), "--no-wait")
			time.Sleep(2 * lasting)
		})
		s.wantServed("api")
	})
}

//test:tier full (slow)
func TestStagedChangeAvoidsIneligibleNode(t *testing.T) {
	runSite(t, agenttest.Options{}, func(s *site) {
		s.apply(poolFile("api", ""))
		s.moveTo(s.Leader())
		broken := s.others(s.Leader())[0] // it would be the first choice
		broken.HAProxy.CutAll(true)
		time.Sleep(lasting)

		s.apply(poolFile("api", "balance: leastconn"), "--no-wait")
		time.Sleep(5 * time.Second)
		if got := s.State().StagedBackends.Get("api").Node; got == broken.Name {
			s.t.Errorf("got the first node %s, want one that reaches the pools", got)
		}
	})
}

// TestFewestFailedRequestsWin: each node lacks another pool, and only the holder's has clients.
func TestFewestFailedRequestsWin(t *testing.T) {
	runSite(t, agenttest.Options{}, func(s *site) {
		holder := s.Holder()
		others := s.others(holder)
		for i, pool := range []string{"a", "b"} {
			s.apply(poolFile(pool, ""))
			s.cutPool(others[i], pool, true)
		}
		defer s.StartClients("web").Stop()
		s.cutPool(holder, "web", true)
		time.Sleep(lasting)
		s.wantServed("web")
		s.wantPublished(others...)
	})
}

// TestBusyPoolOutweighsQuietOne: the holder does not fail the busy pool's requests, but a move would.
func TestBusyPoolOutweighsQuietOne(t *testing.T) {
	runSite(t, agenttest.Options{Nodes: 2}, func(s *site) {
		s.apply(poolFile("quiet", ""))
		holder := s.Holder()
		defer s.StartClients("web").Stop()
		s.cutPool(holder, "quiet", true)
		s.cutPool(s.others(holder)[0], "web", true)
		for range 20 {
			_ = s.Request(holder, "quiet") // it fails
			time.Sleep(5 * time.Second)
			s.wantHolder(holder)
		}
	})
}

func TestBetterRankDoesNotDelayFailover(t *testing.T) {
	runSite(t, agenttest.Options{}, func(s *site) {
		s.apply(poolFile("api", ""))
		defer s.StartClients("api").Stop()
		for range 4 {
			holder := s.Holder()
			s.cutPool(holder, "api", true)
			for range lasting / time.Second {
				if h := s.Holder(); h != holder && h != nil {
					break
				}
				time.Sleep(time.Second)
			}
			s.cutPool(holder, "api", false)
			s.wantServed("api")
		}

		s.Holder().PowerOff()
		time.Sleep(5 * time.Second)
		s.wantServed("web")
	})
}

func TestDrainedNodeIsNoYardstick(t *testing.T) {
	runSite(t, agenttest.Options{}, func(s *site) {
		s.apply(poolFile("api", ""))
		leader := s.Leader()
		drained, dead := s.others(leader)[0], s.others(leader)[1]
		s.Doproxy("node", "drain", drained.Name, "--no-wait")
		s.leaveOnly(drained, "api")
		defer s.StartClients("api").Stop()
		time.Sleep(lasting)

		dead.PowerOff()
		time.Sleep(target)
		s.wantPublished(leader)
	})
}

// TestDeadRecordYieldsToLastResort: both records were kept while no node was eligible, and one of them works.
func TestDeadRecordYieldsToLastResort(t *testing.T) {
	runSite(t, agenttest.Options{Nodes: 2}, func(s *site) {
		drained := s.Leader()
		s.Doproxy("pause")
		s.Doproxy("node", "drain", drained.Name, "--no-wait")
		s.others(drained)[0].PowerOff()
		time.Sleep(5 * time.Second)
		s.Doproxy("resume")
		time.Sleep(target)
		s.wantPublished(drained)
	})
}
