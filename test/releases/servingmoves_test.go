package releases_test

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/inventory"
	"github.com/doproxy/doproxy/test/agenttest"
)

// twoSites has the pool a, which serves a.test and c.test, and the pool b, which serves b.test.
var twoSites = routed("a", "hosts: [c.test, a.test]", "desired: 1") + routed("b", "hosts: [b.test]", "desired: 1")

// moveToB returns the command that moves a.test to b. backend and keys are further keys of a.
func (s site) moveToB(backend, keys string) string {
	return s.applyPools(routed("a", "hosts: [c.test]"+backend, keys), routed("b", "hosts: [b.test, a.test]", "desired: 1"))
}

// swapSites returns the command that exchanges a.test and b.test. backend has further keys of a.
func (s site) swapSites(backend string) string {
	return s.applyPools(routed("a", "hosts: [c.test, b.test]"+backend, "desired: 1"), routed("b", "hosts: [a.test]", "desired: 1"))
}

// waitingPools returns the pools that have pending routes.
func waitingPools(st *inventory.State) (names []string) {
	for _, p := range st.SortedPools() {
		if len(p.PendingRoutes) > 0 {
			names = append(names, p.Name)
		}
	}
	return names
}

func (s site) wantWaiting(pools ...string) {
	s.t.Helper()
	s.wantList("pools with pending routes", waitingPools(s.State()), pools...)
}

func (s site) wantStatusAt(url string, want int) {
	s.t.Helper()
	if got := s.statusOfURL(url); got != want {
		s.t.Errorf("GET %s: got status %d, want %d", url, got, want)
	}
}

//test:tier core
func TestHostStaysUntilAServingPoolPassesItsCheck(t *testing.T) {
	for name, end := range map[string]func(s site){
		"the pool is repaired": func(s site) { s.script("b", "v1", works); s.expect(0, s.moveToB("", "desired: 1")) },
		"the file is reverted": func(s site) { s.expect(0, s.applyPools(twoSites)) },
	} {
		t.Run(name, func(t *testing.T) {
			run(t, twoSites, func(s site) {
				s.script("b", "v1", failsAll)
				for range 2 {
					s.wantNone(s.expect(4, s.moveToB("", "desired: 1"), "stay with pool a", "GET http://a.test/: status 500"), "Success")
					s.wantStatusAt("http://a.test/", http.StatusOK)
				}

				end(s)
				s.wantWaiting()
				s.wantStatusAt("http://a.test/", http.StatusOK)
			})
		})
	}
}

func TestOldPoolCanBeRetiredAfterAMoveToAServingPool(t *testing.T) {
	for _, flags := range []string{"", " --no-wait"} {
		t.Run(flags, func(t *testing.T) {
			runWith(t, agenttest.Options{Nodes: 2}, strings.ReplaceAll(twoSites, "a.test", oldName), func(s site) {
				move := s.applyPools(routed("a", "hosts: [c.test]", "desired: 1"), routed("b", "hosts: [b.test, old.test]", "desired: 1"))
				s.withVisitors(func() {
					s.expect(0, move+flags)
					s.expect(0, "scale a=0")
				})
				s.wantWaiting()
			})
		})
	}
}

func TestMovesToAServingPoolThatSkipTheCheck(t *testing.T) {
	for name, command := range map[string]func(s site) string{
		"at once":                   func(s site) string { return s.moveToB("", "desired: 1") + " --at-once" },
		"a restore":                 func(s site) string { return strings.Replace(s.moveToB("", "desired: 1"), "apply", "restore", 1) },
		"the old pool is emptied":   func(s site) string { return s.moveToB("", "desired: 0") },
		"the old pool is closed":    func(s site) string { return s.moveToB(", access: [{allow: [10.0.0.0/8]}]", "desired: 1") },
		"the old pool redirects":    func(s site) string { return s.moveToB(", redirects: [{path: /x, to: /y}]", "desired: 1") },
		"half of a swap is at once": func(s site) string { return s.swapSites(", access: [{allow: [10.0.0.0/8]}]") },
	} {
		t.Run(name, func(t *testing.T) {
			run(t, twoSites, func(s site) {
				s.script("b", "v1", failsAll)
				s.expect(0, command(s)+" --no-wait")
				time.Sleep(time.Second)
				s.wantWaiting()
			})
		})
	}
}

// The new pool needs no denial, because its application has no such path.
func TestHeldMoveExposesNoDeniedPath(t *testing.T) {
	before := strings.Replace(twoSites, "a.test]", "a.test], rules: [{host: a.test, path: /admin, deny: true}]", 1)
	run(t, before, func(s site) {
		s.script("b", "v1", failsAll)
		s.expect(0, s.moveToB("", "desired: 1")+" --no-wait --remove-safeguards")
		time.Sleep(5 * time.Second)
		s.wantStatusAt("http://a.test/admin", http.StatusInternalServerError)
	})
}

//test:tier core
func TestSwapTakesEffectTogetherOrNotAtAll(t *testing.T) {
	for name, end := range map[string]func(s site){
		"the pool is repaired": func(s site) { s.script("b", "v1", works); s.expect(0, s.swapSites("")) },
		"at once":              func(s site) { s.expect(0, s.swapSites("")+" --at-once --no-wait") },
		"at once for one pool": func(s site) {
			s.expect(0, s.applyPools(routed("a", "hosts: [c.test, b.test]", "desired: 1"))+" --at-once --no-wait")
		},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, twoSites, func(s site) {
				s.script("b", "v1", failsAll)
				s.wantNone(s.expect(4, s.swapSites(""), "status 500", "--at-once"), "Success")
				s.wantWaiting("a", "b")
				s.wantStatusAt("http://a.test/", http.StatusOK)
				s.wantStatusAt("http://b.test/", http.StatusInternalServerError)

				end(s)
				time.Sleep(time.Second)
				s.wantWaiting()
			})
		})
	}
}

func TestSwapWaitsForItsSlowerCheck(t *testing.T) {
	run(t, twoSites, func(s site) {
		s.script("b", "v1", dosim.Behaviour{Slow: dosim.Duration(5 * time.Second)})
		s.expect(0, s.swapSites("")+" --no-wait")
		time.Sleep(3 * time.Second)
		s.wantWaiting("a", "b")

		for range 200 {
			time.Sleep(100 * time.Millisecond)
			if got := waitingPools(s.State()); len(got) == 1 {
				s.t.Fatalf("only %v has pending routes, want both pools or neither", got)
			}
		}
		s.wantWaiting()
	})
}

func TestMovedPathIsProbedInAPoolThatHasOthers(t *testing.T) {
	pools := func(ofA, ofB string) []string {
		return []string{routed("a", "paths: ["+ofA+"]", "desired: 1"), routed("b", "paths: ["+ofB+"]", "desired: 1")}
	}
	run(t, strings.Join(pools("/cart, /orders", "/b"), ""), func(s site) {
		s.script("b", "v1", failsAll)
		s.expect(4, s.applyPools(pools("/cart", "/b, /orders")...), "stay with pool a", "/orders: status 500")
	})
}
