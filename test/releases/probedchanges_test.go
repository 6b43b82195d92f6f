package releases_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/internal/model/condition"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/test/agenttest"
)

// moveToNext returns the command that gives shop.test/orders to the new pool next, which runs v2.
func (s site) moveToNext() string {
	return "apply -f " + s.file("pools:\n- {name: next, min: 1, backend: {hosts: [shop.test], paths: [/orders], health_path: /health}, "+
		"template: {tags: [is-next], container: {image: 'shop:v2', port: 8080}}}\n")
}

func (s site) wantOrdersAt(want string) {
	s.t.Helper()
	got := "next"
	for _, r := range s.State().Pools.Get("next").PendingRoutes {
		got = r.From
	}
	if got != want {
		s.t.Errorf("/orders goes to pool %s, want %s", got, want)
	}
}

func TestRouteMovesUnlessOnlyTheNewPoolFails(t *testing.T) {
	hangsAtOrders := dosim.Behaviour{HangsAt: "/orders"}
	for name, tc := range map[string]struct {
		shop, next dosim.Behaviour
		exit       int
		pool       string
	}{
		"both work":              {works, works, 0, "next"},
		"the new pool fails":     {works, failsAll, 4, "shop"},
		"the new pool hangs":     {works, hangsAtOrders, 4, "shop"},
		"the old pool fails":     {failsAll, works, 0, "next"},
		"the path hangs on both": {hangsAtOrders, hangsAtOrders, 0, "next"},
		"another path hangs":     {works, dosim.Behaviour{HangsAt: "/"}, 0, "next"},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, shop("min: 1"), func(s site) {
				s.script("shop", "v1", tc.shop)
				s.script("next", "v2", tc.next)
				s.expect(tc.exit, s.moveToNext())
				s.wantOrdersAt(tc.pool)
			})
		})
	}
}

func TestBlockedRouteMovesAfterARepair(t *testing.T) {
	for name, repair := range map[string]func(s site){
		"another release":          func(s site) { s.expect(0, "deploy next shop:v3") },
		"the application recovers": func(s site) { s.script("next", "v2", works) },
		"the old pool is emptied":  func(s site) { s.expect(0, "scale shop=0") },
		"the operator insists":     func(s site) { s.expect(4, s.moveToNext()+" --at-once", "is failing") },
		"the operator insists later": func(s site) {
			time.Sleep(time.Minute)
			s.expect(4, s.moveToNext()+" --at-once", "is failing")
		},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, shop("desired: 1"), func(s site) {
				s.script("next", "v2", failsAll)
				s.expect(4, s.moveToNext(), "stay with pool shop", "GET http://shop.test/orders: status 500", "rollout: {checks: [{path: /PATH}]}")

				repair(s)
				s.expect(0, s.moveToNext())
				s.wantOrdersAt("next")
			})
		})
	}
}

//test:tier core
func TestBlockedRouteOutlastsAnOutageAndALeader(t *testing.T) {
	runWith(t, agenttest.Options{Nodes: 2}, shop("min: 1"), func(s site) {
		s.script("next", "v2", failsAll)
		s.expect(4, s.moveToNext())

		s.script("shop", "v1", failsAll)
		time.Sleep(30 * time.Second)
		s.script("shop", "v1", works)
		s.wantOrdersAt("shop")

		s.Leader().Crash()
		time.Sleep(30 * time.Second)
		s.expect(4, s.moveToNext(), "status 500")
		s.wantOrdersAt("shop")
	})
}

func (s site) applyBackend(option string) string {
	return "apply -f " + s.file("pools:\n"+strings.Replace(shop("min: 1"), "backend: {", "backend: {"+option+", ", 1))
}

// Behind a reserved IP, the node that tries a change has no clients even on a busy site.
func TestBackendChangeWithoutClientsIsProbed(t *testing.T) {
	for _, nodes := range []int{1, 2} {
		t.Run(fmt.Sprint(nodes, " nodes"), func(t *testing.T) {
			runWith(t, agenttest.Options{Nodes: nodes}, shop("min: 1"), func(s site) {
				s.script("shop", "v1", dosim.Behaviour{Slow: dosim.Duration(500 * time.Millisecond)})
				s.expect(0, s.applyBackend("timeout: 600ms"))

				for range 2 {
					s.expect(4, s.applyBackend("timeout: 200ms"), "rolled back", "no response within 200ms")
					if got, want := time.Duration(s.State().Pools.Get("shop").Backend.Timeout), 600*time.Millisecond; got != want {
						s.t.Errorf("backend.timeout is %v, want %v", got, want)
					}
				}
				s.expect(0, s.applyBackend("timeout: 600ms"))

				s.expect(0, s.applyBackend("timeout: 200ms")+" --at-once")
				s.expect(0, s.applyBackend("timeout: 9s"))

				s.script("shop", "v1", failsAll) // with either backend
				s.expect(0, s.applyBackend("timeout: 8s"))
			})
		})
	}
}

func TestChangeOnOneNodeJoinsItsTrial(t *testing.T) {
	run(t, shop("min: 1"), func(s site) {
		s.script("shop", "v1", dosim.Behaviour{Slow: dosim.Duration(500 * time.Millisecond)})
		s.expect(0, s.applyBackend("timeout: 200ms")+" --no-wait")
		s.expect(4, s.applyBackend("timeout: 200ms, health_status: '200'"), "rolled back")
	})
}

func TestRouteToFailingMembersIsBlocked(t *testing.T) {
	run(t, shop("min: 1"), func(s site) {
		s.CreateServer("app-0", "app")
		s.check(s.Cloud.SetBehaviour(s.Context(), dosim.Selector{Tag: "app"}, failsAll))
		move := "apply -f " + s.file("pools:\n- {name: next, members: {tag: app}, "+
			"backend: {hosts: [a.test, shop.test], paths: [/orders], port: 8080, health_path: /health}}\n")

		s.expect(4, move, "GET http://shop.test/orders") // the old pool may reject a.test
		s.wantOrdersAt("shop")
	})
}

func TestBackendChangeInMaintenanceIsProbed(t *testing.T) {
	run(t, shop("min: 1"), func(s site) {
		s.script("shop", "v1", dosim.Behaviour{Slow: dosim.Duration(500 * time.Millisecond)})
		s.expect(4, s.applyBackend("timeout: 200ms, maintenance: {enabled: true}"), "rolled back")

		s.script("shop", "v1", failsAll) // its database is being moved
		s.expect(0, s.applyBackend("timeout: 9s, maintenance: {enabled: true}"))
	})
}

func TestEndpointChangeOnOneNodeIsProbed(t *testing.T) {
	run(t, shop("min: 1"), func(s site) {
		s.script("shop", "v1", dosim.Behaviour{Slow: dosim.Duration(500 * time.Millisecond)})
		s.expect(4, s.applyBackend("timeout: 200ms, health_status: '200'"), "rolled back")
	})
}

// wantEvent fails the test unless the last event of a type has a text.
func (s site) wantEvent(kind inventory.EventType, want string) {
	s.t.Helper()
	time.Sleep(time.Second)
	got := ""
	for _, e := range s.State().Events {
		if e.Type == kind {
			got = e.Message
		}
	}
	if !strings.Contains(got, want) {
		s.t.Errorf("got the event %q, want one with %q", got, want)
	}
}

func TestBackendChangeWhoseProbesAllFailIsUnverified(t *testing.T) {
	run(t, shop("min: 1"), func(s site) {
		s.expect(0, s.applyBackend("timeout: 25s"))
		s.wantEvent(condition.BackendConfirmed, "verified only by probes: 0 of 1 requests failed")

		s.script("shop", "v1", failsAll)
		s.expect(0, s.applyBackend("timeout: 20s"))
		s.wantEvent(condition.BackendConfirmed, "it is unverified")
	})
}

func TestDeclaredChecksJudgeARouteMove(t *testing.T) {
	hangsAt := func(path string) dosim.Behaviour { return dosim.Behaviour{HangsAt: path} }
	for name, tc := range map[string]struct {
		shop, next dosim.Behaviour
		pool       string
	}{
		"only the guessed page fails": {works, hangsAt("/orders"), "next"},
		"the check fails":             {works, hangsAt("/ready"), "shop"},
		"the old pool fails it too":   {hangsAt("/ready"), hangsAt("/ready"), "shop"},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, shop("min: 1"), func(s site) {
				s.script("shop", "v1", tc.shop)
				s.script("next", "v2", tc.next)
				s.Try("apply", "--no-wait", "-f", s.file("pools:\n- {name: next, min: 1, rollout: {checks: [{path: /ready}]}, "+
					"backend: {hosts: [shop.test], paths: [/orders], health_path: /health}, "+
					"template: {tags: [is-next], container: {image: 'shop:v2', port: 8080}}}\n"))
				time.Sleep(5 * time.Minute)
				s.wantOrdersAt(tc.pool)
			})
		})
	}
}

func TestCheckThatFailedBeforeBlocksOnlyTheBackendChangeThatSetsIt(t *testing.T) {
	apply := func(s site, timeout string) string {
		pool := strings.Replace(shop("min: 1, rollout: {checks: [{path: /ready}]}"), "backend: {", "backend: {timeout: "+timeout+", ", 1)
		return "apply -f " + s.file("pools:\n"+pool)
	}
	for _, nodes := range []int{1, 2} {
		t.Run(fmt.Sprint(nodes, " nodes"), func(t *testing.T) {
			runWith(t, agenttest.Options{Nodes: nodes}, shop("min: 1"), func(s site) {
				s.script("shop", "v1", failsAll)
				s.expect(4, apply(s, "20s"), "rolled back", "/ready")

				s.expect(0, apply(s, "21s")) // the check has stayed
				s.wantEvent(condition.BackendConfirmed, "already failed before the change")
			})
		})
	}
}

func TestBackendChangeOfAPoolThatIsDownIsNotUndone(t *testing.T) {
	run(t, shop("min: 1"), func(s site) {
		defer s.StartClients("shop").Stop()
		s.script("shop", "v1", failsAll)
		time.Sleep(20 * time.Second)

		pool := strings.Replace(shop("min: 1, rollout: {checks: [{path: /ready}]}"), "backend: {", "backend: {timeout: 20s, ", 1)
		s.expect(4, "apply -f "+s.file("pools:\n"+pool), "fails a declared check", "stay")
		s.wantEvent(condition.BackendConfirmed, "it is unverified")
	})
}

func TestMaintenanceDoesNotEndTheBlockOfARoute(t *testing.T) {
	run(t, shop("min: 1"), func(s site) {
		s.script("next", "v2", failsAll)
		s.expect(4, s.moveToNext(), "stay with pool shop")

		s.expect(0, "maintenance on next")
		time.Sleep(time.Minute)
		s.wantOrdersAt("shop")
	})
}
