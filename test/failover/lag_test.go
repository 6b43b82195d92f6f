package failover

import (
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/test/agenttest"
)

const addressPath = "/v2/reserved_ips/{ip}"

func (s *site) inject(faults ...dosim.Fault) {
	s.t.Helper()
	for _, f := range faults {
		if _, err := s.Cloud.SetFault(s.Context(), f); err != nil {
			s.t.Fatal(err)
		}
	}
}

// hideAddress makes gets of the address show its present holder twice, and then respond with 404 so many times.
func (s *site) hideAddress(count int) {
	holder := map[string]any{"reserved_ip.droplet.id": s.State().Assignments.Get(s.ReservedIP).Droplet}
	s.inject(
		dosim.Fault{Method: http.MethodGet, Path: addressPath, Kind: dosim.FaultEdit, Set: holder, Count: 2},
		dosim.Fault{Method: http.MethodGet, Path: addressPath, Kind: dosim.FaultError, Status: http.StatusNotFound, Count: count},
	)
}

// await returns the simulated time until something is true.
func (s *site) await(what string, isDone func() bool) time.Duration {
	s.t.Helper()
	began := time.Now()
	for !isDone() {
		if time.Since(began) > 3*time.Minute {
			s.t.Fatalf("%s: it did not happen\n%s", what, s.Doproxy("status"))
		}
		time.Sleep(20 * time.Millisecond)
	}
	return time.Since(began)
}

func (s *site) awaitMoveFrom(n *agenttest.Node) time.Duration {
	s.t.Helper()
	return s.await("the move from "+n.Name, func() bool { return s.Holder() != n })
}

func (s *site) isConfirmed() bool {
	a := s.State().Assignments.Get(s.ReservedIP)
	return a.Node == s.Holder().Name && !a.Verified.IsZero()
}

// wantNoAlarm waits until the API has caught up. No event may have said that the address is in trouble.
func (s *site) wantNoAlarm() {
	s.t.Helper()
	time.Sleep(2 * time.Minute)
	alarms := []inventory.EventType{condition.IngressMissing, condition.IngressFailing, condition.IngressRefused, condition.IngressRepaired}
	for _, e := range s.State().Events {
		if slices.Contains(alarms, e.Type) {
			s.t.Errorf("got the event %s: %s", e.Type, e.Message)
		}
	}
	if !s.isConfirmed() {
		s.t.Errorf("got the record %+v, want %s confirmed", s.State().Assignments.Get(s.ReservedIP), s.Holder().Name)
	}
}

// followerHolds gives the address to a node that does not lead, and lets the API catch up.
func (s *site) followerHolds() *agenttest.Node {
	follower := s.others(s.Leader())[0]
	if s.Holder() != follower {
		s.moveTo(follower)
	}
	time.Sleep(2 * time.Minute)
	return follower
}

func TestNotFoundAfterMoveIsNoAlarm(t *testing.T) {
	runSite(t, agenttest.Options{}, func(s *site) {
		to := s.others(s.Holder())[0]
		s.hideAddress(10)
		began := time.Now()
		s.moveTo(to)
		if took := time.Since(began); took > target {
			s.t.Errorf("failover returned after %s, want at most %s", took, target)
		}
		s.wantHolder(to)
		s.wantNoAlarm()
		s.wantPages()
	})
}

func TestNotFoundDoesNotDelaySecondFailover(t *testing.T) {
	runSite(t, agenttest.Options{Cloud: dosim.Options{ConsistentIPs: true}}, func(s *site) {
		first := s.followerHolds()
		second := s.others(s.Leader(), first)[0]
		s.hideAddress(20)
		s.Doproxy("failover", s.ReservedIP.String(), "--to", second.Name, "--no-wait")
		time.Sleep(2 * time.Second)
		s.wantHolder(second)

		s.inject(dosim.Fault{Path: addressPath + "/actions", Kind: dosim.FaultError, Status: http.StatusNotFound, Count: 2})
		second.PowerOff()
		if took := s.awaitMoveFrom(second); took > target {
			s.t.Errorf("the address moved after %s, want at most %s", took, target)
		}
		s.wantNoAlarm()
	})
}

// TestFailbackWhileReadsLag: reads still show the node that the address is to return to.
func TestFailbackWhileReadsLag(t *testing.T) {
	for _, dying := range []string{"follower", "leader"} {
		t.Run(dying, func(t *testing.T) {
			runSite(t, agenttest.Options{Cloud: dosim.Options{AssignLag: 18 * time.Second}}, func(s *site) {
				first := s.followerHolds()
				second := s.Leader()
				if dying == "follower" {
					second = s.others(second, first)[0]
				}
				s.Doproxy("failover", s.ReservedIP.String(), "--to", second.Name, "--no-wait")
				s.awaitMoveFrom(first)

				second.PowerOff()
				if took := s.awaitMoveFrom(second); took > target {
					s.t.Errorf("the address moved after %s, want at most %s", took, target)
				}
				s.wantNoAlarm()
			})
		})
	}
}

func TestRejectedRepeatMovesNothing(t *testing.T) {
	runSite(t, agenttest.Options{Cloud: dosim.Options{AssignLag: 14 * time.Second}}, func(s *site) {
		dead := s.followerHolds()
		dead.PowerOff()
		s.awaitMoveFrom(dead)
		successor := s.Holder()
		s.inject(dosim.Fault{
			Path: addressPath + "/actions", Body: map[string]any{"droplet_id": s.State().Assignments.Get(s.ReservedIP).Droplet},
			Kind: dosim.FaultError, Status: http.StatusUnprocessableEntity, Message: "Droplet is already assigned to another reserved IP.",
		})
		s.wantNoAlarm()
		s.wantHolder(successor)
	})
}

func TestRequestedMoveOutlastsSlowReads(t *testing.T) {
	runSite(t, agenttest.Options{Nodes: 2, Cloud: dosim.Options{AssignLag: 40 * time.Second}}, func(s *site) {
		to := s.others(s.Holder())[0]
		s.moveTo(to)
		s.wantNoAlarm()
		s.wantHolder(to)
	})
}

func TestStuckMoveTriesAnotherNodeDespiteNotFound(t *testing.T) {
	runSite(t, agenttest.Options{}, func(s *site) {
		dead := s.followerHolds()
		s.inject(dosim.Fault{Path: addressPath + "/actions", Kind: dosim.FaultStuck, Count: 2})
		s.hideAddress(100)
		dead.PowerOff()
		const most = target + 20*time.Second
		if took := s.awaitMoveFrom(dead); took > most {
			s.t.Errorf("the address moved after %s, want at most %s", took, most)
		}
	})
}

// TestLaggingReadsDelayNoFailover compares the simulated time until traffic moves with that of a consistent API.
func TestLaggingReadsDelayNoFailover(t *testing.T) {
	for _, dying := range []string{"follower", "leader"} {
		var took []time.Duration
		for _, cloud := range []dosim.Options{{ConsistentIPs: true}, {}} {
			agenttest.Run(t, agenttest.Options{ReservedIP: true, Cloud: cloud}, func(c *agenttest.Cluster) {
				s := &site{Cluster: c, t: c.T()}
				began := time.Now()
				time.Sleep(10 * time.Second)
				dead := s.followerHolds()
				if dying == "leader" {
					dead = s.Leader()
					s.moveTo(dead)
				}
				time.Sleep(time.Until(began.Add(5 * time.Minute)))

				dead.PowerOff()
				moved := s.awaitMoveFrom(dead)
				confirmed := moved + s.await("the confirmation", s.isConfirmed)
				s.t.Logf("%s, consistent %t: moved after %s, confirmed after %s", dying, cloud.ConsistentIPs, moved, confirmed)
				took = append(took, moved)
			})
		}
		if len(took) == 2 && took[1] > took[0]+time.Second {
			t.Errorf("%s: got %s with lagging reads, want about %s", dying, took[1], took[0])
		}
	}
}

// TestAddressStaysWhereClientsArrive: reads show the previous holder for longer than the leader waits for a move that is stuck.
func TestAddressStaysWhereClientsArrive(t *testing.T) {
	for name, fail := range map[string]func(s *site, follower *agenttest.Node){
		"follower's machine": func(_ *site, n *agenttest.Node) { n.PowerOff() },
		"follower's agent":   func(_ *site, n *agenttest.Node) { n.Crash() },
		"drain":              func(s *site, n *agenttest.Node) { s.Doproxy("node", "drain", n.Name, "--no-wait") },
		"leader's machine": func(s *site, _ *agenttest.Node) {
			s.moveTo(s.Leader())
			time.Sleep(2 * time.Minute)
			s.Leader().PowerOff()
		},
	} {
		t.Run(name, func(t *testing.T) {
			runSite(t, agenttest.Options{Cloud: dosim.Options{AssignLag: 45 * time.Second}}, func(s *site) {
				follower := s.followerHolds()
				fail(s, follower)
				s.awaitMoveFrom(s.Holder())
				s.wantNoMove()
				s.wantNoAlarm()
			})
		})
	}
}

func TestFirstAssignmentOutlastsSlowReads(t *testing.T) {
	agenttest.Run(t, agenttest.Options{ReservedIP: true, Cloud: dosim.Options{AssignLag: 45 * time.Second}}, func(c *agenttest.Cluster) {
		time.Sleep(3 * time.Minute)
		for _, e := range c.State().Events {
			if strings.Contains(e.Message, "does not show the assignment") {
				c.T().Errorf("got the event %s: %s, want no second move", e.Type, e.Message)
			}
		}
	})
}

// wantNoMove checks that the address keeps its holder for a minute.
func (s *site) wantNoMove() {
	s.t.Helper()
	want := s.Holder()
	for range time.Minute / time.Second {
		time.Sleep(time.Second)
		if got := s.Holder(); got != want {
			s.t.Fatalf("the address moved on to %s, want it to stay on %s", got.Name, want.Name)
		}
	}
}

// TestOutdatedReadConfirmsNoFailback: the assign back fails, while reads still show the node from before the first move.
func TestOutdatedReadConfirmsNoFailback(t *testing.T) {
	for _, dying := range []string{"follower", "leader"} {
		for _, lag := range []time.Duration{12 * time.Second, 15 * time.Second, 40 * time.Second} {
			t.Run(dying+" "+lag.String(), func(t *testing.T) {
				runSite(t, agenttest.Options{Cloud: dosim.Options{AssignLag: lag}}, func(s *site) {
					first := s.followerHolds()
					back := map[string]any{"droplet_id": s.State().Assignments.Get(s.ReservedIP).Droplet}
					second := s.Leader()
					if dying == "follower" {
						second = s.others(second, first)[0]
					}
					s.Doproxy("failover", s.ReservedIP.String(), "--to", second.Name, "--no-wait")
					s.awaitMoveFrom(first)

					s.inject(dosim.Fault{Path: addressPath + "/actions", Body: back, Kind: dosim.FaultErrored, Count: 1})
					second.PowerOff()
					s.wantPromptMoveFrom(second)
					s.wantNoAlarm()
				})
			})
		}
	}
}

// TestNextLeaderRepeatsFailback: the leader stops before any of its assigns back has succeeded.
func TestNextLeaderRepeatsFailback(t *testing.T) {
	runSite(t, agenttest.Options{Nodes: 5, Cloud: dosim.Options{AssignLag: 40 * time.Second}}, func(s *site) {
		first := s.followerHolds()
		leader := s.Leader()
		second := s.others(leader, first)[0]
		s.Doproxy("failover", s.ReservedIP.String(), "--to", second.Name, "--no-wait")
		s.awaitMoveFrom(first)

		s.inject(dosim.Fault{Method: http.MethodPost, Path: addressPath + "/actions", Kind: dosim.FaultError, Status: 500, Count: 3})
		second.PowerOff()
		s.await("the move back", func() bool { return s.State().Assignments.Get(s.ReservedIP).Node == first.Name })
		leader.PowerOff()
		s.wantPromptMoveFrom(second)
		s.await("the confirmation", s.isConfirmed)
	})
}

// wantPromptMoveFrom checks that the address leaves a dead node in time, and that no other holder is confirmed before.
func (s *site) wantPromptMoveFrom(dead *agenttest.Node) {
	s.t.Helper()
	var confirmed string
	took := s.await("the move from "+dead.Name, func() bool {
		a := s.State().Assignments.Get(s.ReservedIP)
		hasLeft := s.Holder() != dead
		if !hasLeft && a.Node != dead.Name && !a.Verified.IsZero() {
			confirmed = a.Node
		}
		return hasLeft
	})
	s.t.Logf("the address moved after %s", took)
	if confirmed != "" {
		s.t.Errorf("got %s confirmed while the address was on %s, want no confirmation", confirmed, dead.Name)
	}
	if took > target {
		s.t.Errorf("the address moved after %s, want at most %s", took, target)
	}
}
