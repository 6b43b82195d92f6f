package releases_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/test/agenttest"
)

// notReady passes its health check, as nginx does in front of an application that is still starting.
var notReady = dosim.Behaviour{ErrorRate: 1, ErrorStatus: 502}

// becomeReadyLate makes each future droplet of a pool's version fail its requests for some time after it first passes its health check.
func (s site) becomeReadyLate(pool, version string, delay time.Duration) (stop func()) {
	s.script(pool, version, notReady)
	ctx, cancel := context.WithCancel(s.Context())
	isSeen := map[string]bool{}
	for _, d := range s.State().PoolDroplets(pool) {
		isSeen[d.Name] = true
	}

	var running sync.WaitGroup
	running.Go(func() {
		for ; ctx.Err() == nil; time.Sleep(time.Second / 4) {
			st := s.LastState()
			for _, d := range st.PoolDroplets(pool) {
				if !isSeen[d.Name] && st.SortedNodes()[0].Health(d).Health == inventory.Up {
					isSeen[d.Name] = true
					time.AfterFunc(delay, func() { _, _ = s.Cloud.SetDroplet(ctx, int(d.ID), dosim.DropletChange{ErrorRate: new(0.0)}) })
				}
			}
		}
	})
	return func() {
		cancel()
		running.Wait()
	}
}

func (s site) awaitWithheld() {
	s.t.Helper()
	s.Await("a droplet is withheld", func() error {
		isWithheld := func(c inventory.Condition) bool { return c.Type == "rollout.awaits_probe" }
		if got := s.Conditions(); !slices.ContainsFunc(got, isWithheld) {
			return fmt.Errorf("the conditions are %v", got)
		}
		return nil
	})
}

func TestApplicationMayBecomeReadyAfterItsHealthCheck(t *testing.T) {
	for name, tc := range map[string]struct {
		keys  string
		nodes int
	}{
		"defaults":      {"min: 2", 1},
		"three nodes":   {"min: 2", 3},
		"one at a time": {"min: 3, rollout: {max_surge: 1}", 1},
		"brief canary":  {"min: 2, rollout: {canary: {duration: 10s, deadline: 10m}}", 1},
	} {
		t.Run(name, func(t *testing.T) {
			runWith(t, agenttest.Options{Nodes: tc.nodes}, shop(tc.keys), func(s site) {
				defer s.becomeReadyLate("shop", "v2", 15*time.Second)()
				clients := s.StartClients("shop")
				s.expect(0, "deploy shop shop:v2 --require-verified", "Success")
				if got := clients.Stop(); got.Failed > 0 {
					t.Errorf("%d requests failed, want none: %v", got.Failed, got.Err)
				}
				s.expect(0, "events", "pass their health check but fail a probe", "status 502")
			})
		})
	}
}

//test:tier core
func TestReleaseThatNeverBecomesReadyGetsNoClientOnAnIdleSite(t *testing.T) {
	run(t, shop("min: 2"), func(s site) {
		s.script("shop", "v2", notReady)
		s.expect(0, "deploy shop shop:v2 --no-wait")
		if got := timeWith("v2", 3*time.Minute, s.serving); got > 0 {
			t.Errorf("v2 was in service for %s, want never", got)
		}
		s.expect(0, "rollout history shop", "status 502", "health check passes too early")
		s.wantList("serving", s.serving(), "v1", "v1")
	})
}

func TestMinHealthyTimeExtendsTheWaitForReadiness(t *testing.T) {
	for keys, exit := range map[string]int{"min: 1": 5, "min: 1, rollout: {min_healthy_time: 1m}": 0} {
		run(t, shop(keys), func(s site) {
			defer s.becomeReadyLate("shop", "v2", 45*time.Second)()
			s.expect(exit, "deploy shop shop:v2")
		})
	}
}

func TestNoClientReachesAReleaseThatFailsTheDefaultCheck(t *testing.T) {
	for name, broken := range map[string]dosim.Behaviour{
		"500":  failsAll,
		"hang": {HangsAt: "/"},
	} {
		for _, keys := range []string{"min: 1", "min: 2"} {
			t.Run(name+", "+keys, func(t *testing.T) {
				run(t, shop(keys), func(s site) {
					s.script("shop", "v2", broken)
					defer s.startPatientClients(time.Second/2, "/")()
					s.expect(0, "deploy shop shop:v2 --no-wait")
					if got := timeWith("v2", 2*time.Minute, s.serving); got > 0 {
						t.Errorf("v2 was in service for %s, want never", got)
					}
					s.expect(0, "rollout history shop", "probes failed on the new droplets")
				})
			})
		}
	}
}

func TestReleaseThatBreaksOnlyItsHomePageIsRejectedOnce(t *testing.T) {
	withCart := func(keys string) string { return strings.Replace(shop(keys), "/health", "/cart", 1) }
	run(t, withCart("min: 2"), func(s site) {
		s.script("shop", "v2", dosim.Behaviour{ErrorRate: 1, HealthPath: "/cart"}) // only that path works
		defer s.startPatientClients(time.Second, "/cart")()
		s.expect(5, "deploy shop shop:v2", "status 500", "rollout: {checks: [{path: /PATH}]}")

		s.expect(0, s.applying(withCart("min: 2, rollout: {checks: [{path: /cart}]}")))
		s.expect(0, "deploy shop shop:v2 --require-verified", "Success")
	})
}

func TestHealthPathVerifiesNoRelease(t *testing.T) {
	run(t, shop("min: 2"), func(s site) {
		defer s.startPatientClients(time.Second/2, "/health")()
		s.expect(0, "deploy shop shop:v2", "Verified by probes")
	})
}

func TestDropletsAreNotWithheldFromAPoolThatNeedsThem(t *testing.T) {
	for name, tc := range map[string]struct {
		keys    string
		prepare func(s site)
	}{
		"the old droplets fail the probe": {"min: 2", func(s site) { s.script("shop", "v1", failsAll) }},
		"an old droplet is down": {"min: 2, healing: {off: true}", func(s site) {
			id := s.State().PoolDroplets("shop")[0].ID
			_, err := s.Cloud.SetDroplet(s.Context(), int(id), dosim.DropletChange{Unhealthy: new(true)})
			s.check(err)
		}},
		"an old droplet leaves first": {"min: 2, rollout: {max_surge: 0, max_unavailable: 1}", func(site) {}},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, shop(tc.keys), func(s site) {
				tc.prepare(s)
				s.script("shop", "v2", notReady)
				s.expect(0, "deploy shop shop:v2 --no-wait")
				time.Sleep(2 * time.Minute)
				if events := s.expect(0, "events"); strings.Contains(events, "rollout.awaits_probe") {
					t.Error("got rollout.awaits_probe, want the droplets in service immediately")
				}
			})
		})
	}
}

func TestRollbackWaitsForItsCheckWhileClientsAreServed(t *testing.T) {
	run(t, shop("min: 2"), func(s site) {
		s.expect(0, "deploy shop shop:v2")
		s.script("shop", "v1", notReady)
		clients := s.StartClients("shop")
		s.expect(0, "rollback shop --no-wait")
		time.Sleep(20 * time.Second)
		s.script("shop", "v1", works)
		s.expect(0, "rollout status shop --follow")
		if got := clients.Stop(); got.Failed > 0 {
			t.Errorf("%d requests failed, want none: %v", got.Failed, got.Err)
		}
	})
}

func TestRollbackIsNeverRejectedByItsCheck(t *testing.T) {
	run(t, shop("min: 2"), func(s site) {
		s.expect(0, "deploy shop shop:v2")
		s.script("shop", "v1", notReady)
		s.expect(4, "rollback shop")
		s.wantList("serving", s.serving(), "v1", "v1")
	})
}

func TestRollbackFromAFailingReleaseWaitsForNoProbe(t *testing.T) {
	run(t, shop("min: 2"), func(s site) {
		s.expect(0, "deploy shop shop:v2")
		time.Sleep(3 * time.Minute)
		s.script("shop", "v2", failsAll)
		s.script("shop", "v1", notReady)
		defer s.StartClients("shop").Stop()
		time.Sleep(20 * time.Second)
		s.expect(4, "rollback shop")
		if events := s.expect(0, "events"); strings.Contains(events, "rollout.awaits_probe") {
			t.Error("got rollout.awaits_probe, want the droplets in service immediately")
		}
	})
}

func TestNewLeaderKeepsWithholdingDroplets(t *testing.T) {
	runWith(t, agenttest.Options{Nodes: 3}, shop("min: 2"), func(s site) {
		defer s.becomeReadyLate("shop", "v2", 25*time.Second)()
		clients := s.StartClients("shop")
		s.expect(0, "deploy shop shop:v2 --no-wait")
		s.awaitWithheld()

		leader := s.Leader()
		leader.Stop()
		leader.Start()
		s.expect(0, "rollout status shop --follow")
		if got := clients.Stop(); got.Failed > 0 {
			t.Errorf("%d requests failed, want none: %v", got.Failed, got.Err)
		}
	})
}

func TestRouteMovesToAnApplicationThatBecomesReadyLate(t *testing.T) {
	run(t, shop("min: 1"), func(s site) {
		defer s.becomeReadyLate("next", "v2", 15*time.Second)()
		s.expect(0, s.moveToNext())
		s.wantOrdersAt("next")
	})
}

func TestWaitForReadinessOutlastsDisturbances(t *testing.T) {
	for name, disturb := range map[string]func(s site){
		"the pool grows": func(s site) { s.expect(0, "scale shop=3 --no-wait") },
		"the old droplets fail briefly": func(s site) {
			s.script("shop", "v1", failsAll)
			time.Sleep(5 * time.Second)
			s.script("shop", "v1", works)
		},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, shop("min: 1, max: 4"), func(s site) {
				defer s.becomeReadyLate("shop", "v2", 25*time.Second)()
				s.expect(0, "deploy shop shop:v2 --no-wait")
				s.awaitWithheld()
				disturb(s)
				s.wantGoodResponses()
				s.expect(0, "rollout status shop --follow")
			})
		})
	}
}
