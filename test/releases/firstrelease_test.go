package releases_test

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/test/agenttest"
)

// runEmpty gives test a cluster without pools, in which v1 of shop has a behaviour.
func runEmpty(t *testing.T, nodes int, v1 dosim.Behaviour, test func(s site)) {
	t.Helper()
	agenttest.Run(t, agenttest.Options{Nodes: nodes}, func(c *agenttest.Cluster) {
		s := site{c, c.T()}
		s.script("shop", "v1", v1)
		test(s)
	})
}

// applying returns the command that applies a pool.
func (s site) applying(pool string) string { return "apply -f " + s.file("pools:\n"+pool) }

func withVersion(pool, version string) string {
	return strings.Replace(pool, "shop:v1", "shop:"+version, 1)
}

func withoutMigration(pool string) string {
	return strings.Replace(pool, ", release_command: [migrate]", "", 1)
}

//test:tier core
func TestBrokenFirstReleaseIsFailing(t *testing.T) {
	for name, backend := range map[string]string{"plain": "backend: {", "https_only": "backend: {https_only: true, "} {
		t.Run(name, func(t *testing.T) {
			runEmpty(t, 1, failsAll, func(s site) {
				apply := s.applying(strings.Replace(shop("min: 2"), "backend: {", backend, 1))
				s.expectFailing(apply, "waiting up to", "for more requests", "is failing", "status 500")
				s.expect(4, apply+" --require-verified", "unverified", "status 500")
				s.expect(0, "rollout status shop", "was failing")
				s.wantList("serving", s.serving(), "v1", "v1")
			})
		})
	}
}

// overHTTPS makes a pool https_only, and appends the settings that turn on automatic HTTPS.
func overHTTPS(pool string) string {
	return strings.Replace(pool, "hosts: [shop.test]", "hosts: [shop.doproxy.dev], https_only: true", 1) + "ingress: {https: {}}\n"
}

func TestBrokenFirstReleaseIsSeenBehindHTTPS(t *testing.T) {
	for name, tc := range map[string]struct {
		keys string
		exit int
	}{"a probe": {"min: 1", 4}, "a check": {checksOrders, 4}} {
		t.Run(name, func(t *testing.T) {
			runEmpty(t, 1, failsAll, func(s site) {
				s.expect(tc.exit, s.applying(overHTTPS(shop(tc.keys))), "GET https://shop.doproxy.dev/", "status 500")
			})
		})
	}
}

func TestFailingClientsLeaveAFirstReleaseFailing(t *testing.T) {
	runEmpty(t, 1, failsBesideHome, func(s site) {
		defer s.startPatientClients(time.Second/10, "/orders")()
		s.expectFailing(s.applying(strings.Replace(shop("min: 2"), "/health", "/", 1)), "is failing", "requests failed")
	})
}

func TestRequireVerifiedPassesFirstReleasesThatFailNothing(t *testing.T) {
	const tcp = "- {name: shop, min: 1, backend: {tcp_port: 5432, access: [{allow: [0.0.0.0/0, '::/0']}]}, template: {tags: [is-shop], container: {image: 'shop:v1', port: 8080}}}\n"
	atMissingPage := strings.Replace(shop("min: 2"), "health_path: /health", "paths: [/health], health_path: /up", 1)
	for name, tc := range map[string]struct {
		pool, want string
		v1         dosim.Behaviour
	}{
		"probes":      {shop("min: 2"), "probes", works},
		"checks":      {shop(checksOrders), "declared checks", works},
		"4xx probes":  {atMissingPage, "rollout.checks", dosim.Behaviour{HealthPath: "/up"}},
		"guard: none": {shop("min: 2, rollout: {guard: none}"), "", failsAll},
		"TCP":         {tcp, "", works},
		"maintenance": {strings.Replace(shop("min: 2"), "backend: {", "backend: {maintenance: {enabled: true}, ", 1), "", failsAll},
		"at zero":     {withoutMigration(shop("min: 0")), "", failsAll},
		"worker":      {shop("min: 1") + jobs("min: 1"), "", works},
	} {
		t.Run(name, func(t *testing.T) {
			runEmpty(t, 1, tc.v1, func(s site) { s.expect(0, s.applying(tc.pool)+" --require-verified", "Success", tc.want) })
		})
	}
}

func TestWorkingFirstReleaseIsBarelyDelayed(t *testing.T) {
	took := map[string]time.Duration{}
	for _, guard := range []string{"none", "rollback"} {
		runEmpty(t, 1, works, func(s site) {
			began := time.Now()
			s.expect(0, s.applying(shop("min: 2, rollout: {guard: "+guard+"}")))
			took[guard] = time.Since(began)
		})
	}
	if got, limit := took["rollback"]-took["none"], 3*time.Second; got >= limit {
		t.Errorf("the verdict added %s, want less than %s", got, limit)
	}
}

func TestFirstReleaseMayBecomeReadyAfterItsHealthCheck(t *testing.T) {
	runEmpty(t, 1, works, func(s site) {
		defer s.becomeReadyLate("shop", "v1", 20*time.Second)()
		defer s.startPatientClients(time.Second/10, "/")()
		s.expect(0, s.applying(shop(checksOrders))+" --require-verified", "Success")
	})
}

func TestFirstReleaseMustPassItsChecks(t *testing.T) {
	for name, v1 := range map[string]dosim.Behaviour{"errors": failsAll, "hangs": {HangsAt: "/orders"}} {
		t.Run(name, func(t *testing.T) {
			runEmpty(t, 1, v1, func(s site) {
				apply := s.applying(shop(checksOrders))
				for range 2 {
					if got := s.expect(4, apply, "fails a declared check", "/orders"); strings.Contains(got, "Success") {
						t.Error("got Success, want only the failure")
					}
				}
				s.wantList("serving", s.serving(), "v1", "v1")

				s.script("shop", "v1", works) // as when its database is back
				s.expect(0, apply+" --require-verified", "Success")
			})
		})
	}
}

func TestCorrectedFirstReleaseMustPassItsChecks(t *testing.T) {
	for name, v1 := range map[string]dosim.Behaviour{"after errors": failsAll, "after crashes": crashes} {
		t.Run(name, func(t *testing.T) {
			runEmpty(t, 1, v1, func(s site) {
				s.expect(4, s.applying(shop(checksOrders)))

				s.script("shop", "v2", failsAll)
				s.expect(4, s.applying(withVersion(shop(checksOrders), "v2")), "fails a declared check", "/orders")
				s.wantList("serving", s.serving(), "v2", "v2")

				s.expect(0, s.applying(withVersion(shop(checksOrders), "v3"))+" --require-verified", "Success")
				s.script("shop", "v4", failsAll)
				s.expect(5, "deploy shop shop:v4", "rolled back")
			})
		})
	}
}

func TestNewChecksJudgeAFirstReleaseAgain(t *testing.T) {
	runEmpty(t, 1, failsAll, func(s site) {
		s.expectFailing(s.applying(shop("min: 2")))
		s.expect(4, s.applying(shop(checksOrders)), "fails a declared check", "/orders")
		s.expect(0, s.applying(strings.Replace(shop(checksOrders), "/orders", "/health", 1))+" --require-verified", "declared checks")
	})
}

func TestNewLeaderJudgesAFirstRelease(t *testing.T) {
	runEmpty(t, 3, failsAll, func(s site) {
		apply := s.applying(shop(checksOrders))
		s.expect(0, apply+" --no-wait")
		s.Await("the leader waits for the checks", func() error {
			if first := s.State().Pools.Get("shop").FirstRelease; first.WaitsFor == "" {
				return fmt.Errorf("its record is %+v", first)
			}
			return nil
		})

		leader := s.Leader()
		var restart sync.WaitGroup
		defer restart.Wait()
		restart.Go(func() {
			time.Sleep(5 * time.Second)
			leader.Stop()
			leader.Start()
		})
		s.expect(4, apply, "fails a declared check")
	})
}

func TestRestoreJudgesAFirstRelease(t *testing.T) {
	runEmpty(t, 1, failsAll, func(s site) {
		s.expectFailing(s.restoring(withoutMigration(shop(checksOrders))), "fails a declared check")
		s.expectFailing("rollout status shop --follow", "fails a declared check")
	})
}

func TestRestoreJudgesTheFirstReleaseOfAPlainPool(t *testing.T) {
	const pool = "- {name: site, min: 1, backend: {hosts: [site.test], port: 8080}, rollout: {checks: [{path: /, status: '418'}]}, " +
		"template: {region: nyc3, size: s-1vcpu-1gb, image: debian-12-x64}}\n"
	runEmpty(t, 1, works, func(s site) {
		s.expectFailing(s.restoring(pool), "fails a declared check")
		s.expect(4, s.applying(pool), "fails a declared check")
	})
}
