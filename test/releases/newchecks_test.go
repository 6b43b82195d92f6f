package releases_test

import (
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/test/agenttest"
)

// checking returns the pool shop with a check of each path. With failsBesideHome, only that of / passes.
func checking(paths ...string) string {
	return checkedAtHome("min: 2, rollout: {checks: [{path: " + strings.Join(paths, "}, {path: ") + "}]}")
}

// runWithHomeOnly gives test a verified release without checks, which now fails every path but /.
func runWithHomeOnly(t *testing.T, test func(s site)) {
	t.Helper()
	run(t, checkedAtHome("min: 2"), func(s site) {
		s.script("shop", "v1", failsBesideHome)
		test(s)
	})
}

func TestNewCheckRunsWithoutARollout(t *testing.T) {
	for name, tc := range map[string]struct {
		nodes int
		v1    dosim.Behaviour
	}{"errors": {1, failsBesideHome}, "hangs": {1, dosim.Behaviour{HangsAt: "/orders"}}, "three nodes": {3, failsBesideHome}} {
		t.Run(name, func(t *testing.T) {
			runWith(t, agenttest.Options{Nodes: tc.nodes}, checkedAtHome("min: 2"), func(s site) {
				s.script("shop", "v1", tc.v1)
				before := s.servers()
				apply := s.applying(checking("/orders"))
				for range 2 {
					output := s.expect(4, apply, "fails a declared check", "/orders", "probes failed")
					s.wantNone(output, "Success")
					s.wantLines(output, `shop: waiting up to \w+ for the declared checks`, 1)
				}
				s.wantList("servers", s.servers(), before...)
				if got := s.Conditions(); len(got) > 0 {
					t.Errorf("got the conditions %v, want none", got)
				}

				s.script("shop", "v1", works)
				s.expect(0, apply+" --require-verified", "Success", "the declared checks passed")
				s.wantNone(s.expect(0, apply), "checks")
			})
		})
	}
}

func TestFailedCheckCanBeCorrectedOrRemoved(t *testing.T) {
	for name, tc := range map[string]struct{ pool, flag, want string }{
		"another path":     {checking("/?a=b"), "", "the declared checks passed"},
		"another status":   {checking("/orders, status: 500"), "", "the declared checks passed"},
		"no checks":        {checkedAtHome("min: 2"), "", ""},
		"only the good":    {checking("/"), "", ""},
		"skips the guard":  {checking("/", "/orders"), " --skip-guard", ""},
		"has no guard now": {strings.Replace(checking("/", "/orders"), "rollout: {", "rollout: {guard: none, ", 1), "", ""},
	} {
		t.Run(name, func(t *testing.T) {
			runWithHomeOnly(t, func(s site) {
				s.expect(4, s.applying(checking("/", "/orders")))
				s.wantNone(s.expect(0, s.applying(tc.pool)+tc.flag, tc.want), "warning", "unverified")
				s.expect(0, s.applying(tc.pool)+" --require-verified")
			})
		})
	}
}

//test:tier core
func TestFailedCheckOnlyWarnsLaterChanges(t *testing.T) {
	runWithHomeOnly(t, func(s site) {
		pool := checking("/orders")
		s.expect(4, s.applying(pool))

		const warning = "failed when it last ran"
		s.expect(0, s.applyPools(pool, routed("next", "hosts: [next.test]", "min: 1")), warning)
		s.expect(0, s.applying(strings.Replace(pool, "min: 2", "min: 3", 1)), warning, "/orders")
		s.expect(0, "scale shop=4")
		s.expect(0, "deploy shop shop:v1 --require-verified")
		s.expect(0, "rollout status shop --follow")
		s.expect(0, s.applying(checking("/orders", "/")), "the declared checks passed", "already failed before", "/orders")
		s.expect(0, s.applying(strings.Replace(checking("/orders", "/"), "DB: original", "DB: rotated", 1)), "already failed before")
	})
}

func TestFailedCheckLeavesTheWayBack(t *testing.T) {
	runWithHomeOnly(t, func(s site) {
		s.expect(4, s.applying(checking("/orders")))
		s.script("shop", "v2", failsBesideHome)
		s.expect(5, "deploy shop shop:v2", "rolled back")
		s.expect(0, "deploy shop shop:v3 --require-verified", "the declared checks passed")
	})
}

func TestNewCheckThatCannotRunFailsNothing(t *testing.T) {
	const checks = ", rollout: {checks: [{path: /orders}]}"
	for name, tc := range map[string]struct{ before, after, command, want string }{
		"at zero":      {shop("desired: 1"), shop("desired: 0" + checks), "apply", "have not run"},
		"guard: none":  {shop("min: 2"), shop("min: 2, rollout: {guard: none, checks: [{path: /orders}]}"), "apply", ""},
		"--skip-guard": {shop("min: 2"), shop(checksOrders), "apply --skip-guard", ""},
		"restore":      {shop("min: 2"), shop(checksOrders), "restore", ""},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, tc.before, func(s site) {
				s.script("shop", "v1", failsAll)
				s.expect(0, tc.command+" --yes -f "+s.file("pools:\n"+tc.after), tc.want)
				time.Sleep(2 * time.Minute)
				s.expect(0, s.applying(tc.after), tc.want)
			})
		})
	}
}

func TestNewCheckRunsAfterAChangeOfTheHealthCheck(t *testing.T) {
	runWithHomeOnly(t, func(s site) {
		s.expect(4, s.applying(strings.Replace(checking("/orders"), "backend: {", "backend: {health_status: '200', ", 1)), "/orders")
	})
}

func TestAskRepeatsFailedChecks(t *testing.T) {
	runEmpty(t, 1, failsAll, func(s site) {
		apply := s.applying(shop(checksOrders))
		s.expect(4, apply)
		s.expect(4, apply+" --ask", "Nothing to apply", "fails a declared check")

		s.script("shop", "v1", works)
		s.expect(0, apply+" --ask --require-verified", "the declared checks passed")
	})
}

func TestNewLeaderRunsANewCheck(t *testing.T) {
	runWith(t, agenttest.Options{Nodes: 3}, checkedAtHome("min: 2"), func(s site) {
		s.script("shop", "v1", failsBesideHome)
		leader := s.Leader()
		var restart sync.WaitGroup
		defer restart.Wait()
		restart.Go(func() {
			time.Sleep(10 * time.Second)
			leader.Stop()
			leader.Start()
		})
		s.expect(4, s.applying(checking("/orders")), "fails a declared check")
	})
}

func TestNewCheckRunsInAPausedPool(t *testing.T) {
	runWithHomeOnly(t, func(s site) {
		s.expect(0, "pause shop")
		for range 2 {
			s.expect(4, s.applying(checking("/orders")), "fails a declared check")
		}
	})
}
