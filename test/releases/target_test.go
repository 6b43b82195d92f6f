package releases_test

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/doproxy/doproxy/cloud/dosim"
	"github.com/doproxy/doproxy/internal/model/lists"
	"github.com/doproxy/doproxy/test/agenttest"
)

// deployFailing completes a deploy of each version, although the guard measures that it fails many requests.
func (s site) deployFailing(versions ...string) {
	s.t.Helper()
	for i, version := range versions {
		s.script("shop", version, dosim.Behaviour{ErrorRate: 0.2 * float64(i+1)})
		s.expectFailing("deploy shop shop:"+version, "is failing", "requests failed")
	}
}

func (s site) wantWithout(output, part string) {
	s.t.Helper()
	if strings.Contains(output, part) {
		s.t.Errorf("want no %q in the output", part)
	}
}

//test:tier core
func TestRollbackSkipsReleaseThatFailedRequests(t *testing.T) {
	run(t, shop("min: 2, rollout: {max_error_rate: 60%}"), func(s site) {
		defer s.StartClients("shop").Stop()
		s.deployFailing("v2", "v3")

		s.expect(0, "rollback shop")
		s.wantList("serving", s.serving(), "v1", "v1")
		s.wantGoodResponses()
	})
}

func TestAdviceSkipsReleaseThatFailedRequests(t *testing.T) {
	run(t, shop("min: 2, rollout: {max_error_rate: 60%}"), func(s site) {
		defer s.StartClients("shop").Stop()
		s.deployFailing("v2", "v3")

		s.script("shop", "v2", failsAll)
		s.expect(4, "rollback shop --to 2", "doproxy rollback shop --to 1")
	})
}

func TestRollbackAfterRestartReturnsToPreviousRelease(t *testing.T) {
	run(t, shop("min: 2"), func(s site) {
		s.expect(0, "deploy shop shop:v2")
		s.expect(0, "rollout restart shop")

		s.expect(0, "rollback shop")
		s.wantList("serving", s.serving(), "v1", "v1")
	})
}

func TestRollbackOfLinkedPoolNamesItsSource(t *testing.T) {
	unlinked := strings.Replace(jobs("min: 1"), "from: shop", "image: 'shop:v0'", 1)
	run(t, shop("min: 2")+unlinked, func(s site) {
		s.expect(0, "apply -f "+s.file("pools:\n"+jobs("min: 1")))
		s.script("shop", "v2", crashes)
		s.expect(5, "deploy shop shop:v2", "rolled back")
		time.Sleep(time.Minute)

		s.wantWithout(s.expect(4, "rollback jobs", "run this command on shop"), "--to")
	})
}

func TestRollbackSkipsBrokenReleaseThatSkippedGuard(t *testing.T) {
	run(t, shop("min: 1"), func(s site) {
		defer s.StartClients("shop").Stop()
		s.script("shop", "v2", failsAll)
		s.expect(0, "deploy shop shop:v2 --skip-guard")
		time.Sleep(30 * time.Second)
		s.try(s.setSecret("rotated"))

		s.wantWithout(s.expect(0, "events --pool shop"), "brings back")
		s.wantList("buttons", s.rollbackButtons(), "1")
		s.expect(0, "rollback shop --to 2 --with-secrets --dry-run", "generation 2 failed", "requests failed")
		s.expect(0, "rollback shop")
		s.wantList("serving", s.serving(), "v1")
		s.wantSecret("rotated")

		s.wantList("buttons after the rollback", s.rollbackButtons())
		s.wantWithout(s.expect(4, "rollback shop", "already a rollback"), "--to N):")
	})
}

// rollbackButtons returns the generations that the pool's page offers.
func (s site) rollbackButtons() (targets []string) {
	page, err := agenttest.NewBrowser(s.Nodes[0].Connect()).Get("/pools/shop")
	s.check(err)
	for _, m := range regexp.MustCompile(`change/undo\?[^"]*to=(\d+)`).FindAllStringSubmatch(page, -1) {
		targets = append(targets, m[1])
	}
	return lists.Set(targets)
}

func TestRollbackReturnsToReleaseThatWasNotAtFault(t *testing.T) {
	for name, prepare := range map[string]func(site){
		"it recovered": func(s site) {
			s.deployFailing("v2")
			s.script("shop", "v2", works)
			time.Sleep(3 * time.Minute)
		},
		"it skipped the guard, served well, and met an outage": func(s site) {
			s.expect(0, "deploy shop shop:v2 --skip-guard")
			time.Sleep(3 * time.Minute)
			s.script("shop", "v2", failsAll)
			time.Sleep(time.Minute)
		},
		"it was deployed during an outage": func(s site) {
			s.script("shop", "v1", failsAll)
			s.script("shop", "v2", failsAll)
			time.Sleep(time.Minute)
			s.expect(4, "deploy shop shop:v2")
			time.Sleep(time.Minute)
		},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, shop("min: 2, rollout: {max_error_rate: 60%}"), func(s site) {
				defer s.StartClients("shop").Stop()
				prepare(s)
				s.expect(0, "deploy shop shop:v3")

				s.wantWithout(s.expect(0, "rollback shop --dry-run", "template of generation 2"), "failed")
			})
		})
	}
}

func TestRollbackNeverDefaultsToFailedRelease(t *testing.T) {
	run(t, shop("min: 0"), func(s site) {
		s.expect(0, "pool delete shop --yes")
		s.script("shop", "v1", failsAll)
		s.expect(4, s.applying(shop("min: 1")))
		s.expect(0, "deploy shop shop:v2")

		s.expect(4, "rollback shop", "generation 1 failed", "--to N")
		s.expect(0, "rollback shop --to 1 --dry-run", "generation 1 failed")
	})
}

func TestCanaryOfKeptReleaseNamesRollback(t *testing.T) {
	run(t, shop(withCanary), func(s site) {
		s.expect(0, "deploy shop shop:v2 --skip-guard")
		s.wantWithout(s.expect(0, "deploy shop shop:v3 --dry-run"), "doproxy rollback")
		s.expect(0, "deploy shop shop:v1 --no-wait", "`doproxy rollback shop --to 1`")

		s.expect(0, "rollback shop --to 1")
		s.wantList("serving", s.serving(), "v1", "v1")
	})
}

func TestRedeployOfBrokenReleaseDoesNotClearIt(t *testing.T) {
	run(t, shop("min: 1"), func(s site) {
		defer s.StartClients("shop").Stop()
		s.script("shop", "v2", failsAll)
		s.script("shop", "v3", crashes)
		s.expect(0, "deploy shop shop:v2 --skip-guard")
		s.expect(4, "deploy shop shop:v3")
		time.Sleep(time.Minute)
		s.wantWithout(s.expect(4, "deploy shop shop:v2"), "Success")
		s.expect(0, "deploy shop shop:v4")

		s.expect(0, "rollback shop")
		s.wantList("serving", s.serving(), "v1")
	})
}
