package releases_test

import (
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
)

// These tests leave a pool failing, or only seem to. A command exits with 4 in the first case, and undoes nothing.

// expectFailing runs a command that leaves a pool failing.
func (s site) expectFailing(command string, parts ...string) {
	s.t.Helper()
	s.wantNone(s.expect(4, command, parts...), "Success")
}

func (s site) restoring(pool string) string { return "restore --yes -f " + s.file("pools:\n"+pool) }

//test:tier core
func TestNoCommandSucceedsOnANewPoolThatFailsEveryPage(t *testing.T) {
	for name, hasClients := range map[string]bool{"idle": false, "with clients": true} {
		t.Run(name, func(t *testing.T) {
			runEmpty(t, 1, failsAll, func(s site) {
				pool := withoutMigration(shop("min: 2"))
				s.script("shop", "v2", failsAll)
				if hasClients {
					defer s.startPatientClients(time.Second/2, "/")()
				}

				s.expectFailing(s.applying(pool), "is failing", "failed")
				s.expectFailing(s.restoring(pool), "is failing")
				s.expectFailing("scale shop 3", "is failing")
				s.expectFailing("deploy shop shop:v2")
				s.wantList("serving", s.serving(), "v2", "v2", "v2")
				s.expectFailing("deploy shop shop:v2 -o json", `"outcome":"failing"`)
				s.expect(0, "rollout history shop -o json", `"outcome": "failing"`)
				s.expectFailing("secret set shop -f " + s.file("DB=rotated\n"))
				s.expectFailing(s.restoring(pool))

				s.expect(0, "deploy shop shop:v3", "Success")
				s.expect(0, "scale shop 2", "Success")
			})
		})
	}
}

func TestStatusNamesAnIdlePoolThatIsKnownToFail(t *testing.T) {
	runEmpty(t, 1, failsAll, func(s site) {
		s.expectFailing(s.applying(withoutMigration(shop("min: 1"))))
		time.Sleep(time.Minute)
		s.expect(0, "status", "its release was failing", "status 500")
		s.expect(0, "events", "generation 1 is failing")

		s.expect(0, "deploy shop shop:v2")
		s.wantNone(s.status(), "its release was failing")
	})
}

func TestRestoreOfANewPoolThatFailsItsClients(t *testing.T) {
	for exit, b := range map[int]dosim.Behaviour{0: works, 4: failsAll} {
		runEmpty(t, 1, b, func(s site) {
			defer s.startPatientClients(time.Second/5, "/")()
			output := s.expect(exit, s.restoring(withoutMigration(shop("min: 2"))))
			if got := strings.Contains(output, "Success"); got != (exit == 0) {
				t.Errorf("got Success: %t with exit code %d", got, exit)
			}
		})
	}
}

func TestRestoreOfANewPoolWithoutAContainer(t *testing.T) {
	const pool = "- {name: shop, min: 1, backend: {hosts: [shop.test], health_path: /health, port: 8080}, " +
		"template: {region: nyc3, size: s-1vcpu-1gb, image: debian-13-x64, user_data: 'run shop'}}\n"
	for exit, b := range map[int]dosim.Behaviour{0: works, 4: failsAll} {
		runEmpty(t, 1, works, func(s site) {
			s.check(s.Cloud.SetBehaviour(s.Context(), dosim.Selector{UserData: "run shop"}, b))
			s.expect(exit, s.restoring(pool))
		})
	}
}

func TestRepeatedRestoreSeesThatAnIdlePoolIsRepaired(t *testing.T) {
	runEmpty(t, 1, failsAll, func(s site) {
		restore := s.restoring(withoutMigration(shop("min: 1")))
		s.expectFailing(restore, "status 500")
		s.expectFailing(restore, "status 500")

		s.script("shop", "v1", works)
		s.expect(0, restore)
	})
}

func TestCommandsOnAPoolThatBeganToFailLater(t *testing.T) {
	pool := withoutMigration(shop("min: 2"))
	run(t, pool, func(s site) {
		defer s.StartClients("shop").Stop()
		s.script("shop", "v1", failsAll)
		time.Sleep(30 * time.Second)

		s.expectFailing(s.restoring(pool), "of requests fail")
		s.expectFailing("scale shop 3", "of requests fail")
		s.wantList("serving", s.serving(), "v1", "v1", "v1")
		s.expect(0, "deploy shop shop:v1 --skip-guard")

		s.wantNone(s.expect(0, s.applying(pool), "already failing"), "Success")
		s.wantNone(s.expect(0, s.applying(withoutMigration(shop("min: 4"))), "already failing"), "Success")
		s.expect(0, s.applying(withoutMigration(shop("min: 4")))+" -o json", `"verdict": "failed"`)
		s.wantResult("operations/pools.shop.verdict", failing)

		s.expect(0, "maintenance on shop", "Success")
		s.expect(0, "scale shop 5", "Success")
		s.script("shop", "v1", works)
		s.expect(0, "maintenance off shop")
	})
}

func TestMaintenanceOffOfAPoolThatIsKnownToFail(t *testing.T) {
	runEmpty(t, 1, failsAll, func(s site) {
		s.expectFailing(s.applying(shop("min: 1")))
		s.expect(0, "maintenance on shop", "Success")
		s.expectFailing("maintenance off shop", "is failing")
		s.wantNone(s.status(), "maintenance page")
	})
}

func TestMaintenanceOffOfAPoolThatIsDown(t *testing.T) {
	run(t, shop("min: 1"), func(s site) {
		s.expect(0, "maintenance on shop")
		s.script("shop", "v1", dosim.Behaviour{NoApp: true})
		time.Sleep(20 * time.Second)
		s.expectFailing("maintenance off shop", "is failing")
	})
}

func TestSuccessfulRequestsEndAFailedVerdict(t *testing.T) {
	runEmpty(t, 1, failsAll, func(s site) {
		apply := s.applying(shop("min: 1"))
		s.expectFailing(apply)
		s.wantNone(s.expect(0, apply, "already failing"), "Success")

		s.script("shop", "v1", works) // as when its database is back
		s.wantGoodResponses()
		time.Sleep(time.Minute)
		s.expect(0, "scale shop 2", "Success")
		s.wantNone(s.expect(0, apply), "already failing")
	})
}

func TestScaleOfAPoolThatIsNotFailing(t *testing.T) {
	for name, tc := range map[string]struct {
		keys, size string
		v1         dosim.Behaviour
	}{
		"a fifth fails, as before": {"min: 2", "3", dosim.Behaviour{ErrorRate: 0.2}},
		"guard: none":              {"min: 2, rollout: {guard: none}", "3", failsAll},
		"to zero":                  {"min: 0, desired: 2", "0", failsAll},
		"from zero":                {"min: 0", "2", works},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, withoutMigration(shop(tc.keys)), func(s site) {
				defer s.StartClients("shop").Stop()
				s.script("shop", "v1", tc.v1)
				time.Sleep(time.Minute)
				s.expect(0, "scale shop "+tc.size, "Success")
			})
		})
	}
}

func TestScaleOfAHealthyPoolWaitsForNoEvidence(t *testing.T) {
	run(t, shop("min: 1"), func(s site) {
		defer s.StartClients("shop").Stop()
		s.wantNone(s.expect(0, "scale shop 2", "Success"), "still fails")
	})
}

func TestSettingOfWorkersThatAllFailTheirHealthCommand(t *testing.T) {
	run(t, checkedWorkers("v1", "min: 2"), func(s site) {
		s.script("jobs", "v1", takesNoJobs)
		time.Sleep(2 * time.Minute)

		set := "secret set jobs -f " + s.file("QUEUE=other\n")
		s.expectFailing(set, "is failing", exitedWith)
		s.expectFailing(set, exitedWith)
		if got := s.State().Rollouts.Get("jobs").Generation; got != 2 {
			t.Errorf("got generation %d, want 2, which has the new setting", got)
		}
		s.expect(0, "secret set jobs --skip-guard -f "+s.file("QUEUE=third\n"))
	})
}
